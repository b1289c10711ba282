//! The program of the comparison, with this crate.

use std::error::Error;

pub(crate) async fn import(
    urls: Vec<String>,
    write: impl AsyncFn(u32, i64),
) -> Result<(), Box<dyn Error>> {
    let redlock = redlock::Redlock::builder().nodes(urls).build()?;
    // The lock renews itself, and losing it cancels the work immediately.
    let importing = redlock.lock("import").wait(None).run(async |lease| {
        for page in 0..3 {
            // With the token, the database can reject a write from a holder that was paused.
            write(page, lease.fence().into()).await;
        }
    });
    Ok(importing.await?)
}
