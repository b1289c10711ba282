use redlock::Redlock;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().init(); // shows it if Redis is down or has only just started

    // One node is enough to try it. In production, list three or five.
    let redlock = Redlock::builder().nodes([nodes()]).build()?;

    let guard = redlock.lock("order:42").await?; // the lock is renewed while the guard lives
    println!("locked, with the fencing token {}", guard.fence());
    guard.release().await?;
    Ok(())
}

fn nodes() -> String {
    std::env::var("REDLOCK_NODES").unwrap_or_else(|_| "redis://localhost".to_owned())
}
