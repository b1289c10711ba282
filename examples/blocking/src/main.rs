//! A program that uses no async code. It takes a lock, tries one without waiting, shares one, and
//! releases them. It depends on nothing but `redlock`.
//!
//! Set `REDLOCK_NODES` to your Redis servers, and start `cargo run -p blocking-locks`.

use std::time::Duration;

use anyhow::Context as _;
use redlock::{LockError, Redlock};

fn main() -> anyhow::Result<()> {
    let nodes = std::env::var("REDLOCK_NODES").context("REDLOCK_NODES is not set")?;
    let redlock = Redlock::builder()
        .nodes([nodes])
        // `try_lock` fails if the nodes take longer than this, so allow for a busy machine.
        .node_timeout(Duration::from_secs(2))
        .build()?;

    // A request takes the usual options, but ends with `.blocking()` instead of `.await`.
    let writer = redlock
        .lock("catalog")
        .wait(Duration::from_mins(1))
        .blocking()?;
    println!("one writer: {}", try_to_write(&redlock)?);
    // This fails if the lock was lost meanwhile.
    writer.blocking_release()?;

    let first = redlock.lock_shared("catalog").blocking()?;
    let second = redlock.lock_shared("catalog").blocking()?;
    println!("two readers: {}", try_to_write(&redlock)?);
    first.blocking_release()?;
    second.blocking_release()?;

    println!("no holder: {}", try_to_write(&redlock)?);
    Ok(())
}

/// Makes one attempt, without waiting for a holder.
fn try_to_write(redlock: &Redlock) -> Result<&'static str, LockError> {
    match redlock.try_lock("catalog").blocking() {
        // Dropping the guard releases the lock too.
        Ok(_guard) => Ok("the catalog is free"),
        Err(error) if error.is_contended() => Ok("the catalog is busy"),
        Err(outage) => Err(outage),
    }
}
