//! The program of the comparison, with `rslock`.

use std::error::Error;
use std::time::Duration;

pub(crate) async fn import(
    urls: Vec<String>,
    write: impl AsyncFn(u32),
) -> Result<(), Box<dyn Error>> {
    let manager = rslock::LockManager::new(urls);
    let ttl = Duration::from_mins(1);
    let mut lock = manager.acquire_no_guard("import", ttl).await?;
    for page in 0..3 {
        // Each page must take less than the ttl. This is the only place that notices a lost lock.
        lock = manager.extend(&lock, ttl).await?;
        write(page).await;
    }
    manager.unlock(&lock).await;
    Ok(())
}
