use redlock::{Redlock, SimNode};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let redlock = match std::env::var("REDLOCK_NODES") {
        Ok(urls) => Redlock::builder().nodes([urls]), // your servers, for example redis://localhost
        Err(_) => Redlock::builder().node(SimNode::new("a")).node(SimNode::new("b")).node(SimNode::new("c")),
    }
    .build()?;

    let guard = redlock.lock("order:42").await?; // waits for its turn; the lock is renewed while the guard lives
    println!("locked, with the fencing token {}", guard.fence());
    guard.release().await?; // dropping the guard releases the lock too
    Ok(())
}
