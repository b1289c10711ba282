//! Holds a shared lock until its standard input ends: `reader NAME URL…`.
//!
//! The command `redlock` takes no shared locks. So this file is also built against each release
//! that has them, and may use only what the first of those offers.

use std::io::Read as _;
use std::time::Duration;

use redlock::{Redlock, RestartGuard};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments.next().ok_or("usage: reader NAME URL…")?;
    let redlock = Redlock::builder()
        .nodes(arguments)
        .restart_guard(RestartGuard::Off)
        .build()?;
    let wait = Duration::from_secs(60);
    let guard = redlock.lock_shared(name).wait(wait).await?;
    println!("{}", guard.fence());
    std::io::stdin().read_to_end(&mut Vec::new())?;
    Ok(guard.release().await?)
}
