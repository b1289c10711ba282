//! Leader election: one of several processes leads. When it stops or dies, the one that has waited
//! longest takes over, and all processes learn its name.
//!
//! Set `REDLOCK_NODES` to three Redis servers. Start `cargo run -p election -- ada` in one
//! terminal, and the same with other names in others. Ctrl-C stops the leader gracefully, and
//! `kill -9` lets it crash.

use std::time::Duration;

use anyhow::Context as _;
use redlock::{Assignment, LockState, Redlock};

/// When a leader dies, it takes this long until another process can take over.
const LEADER_TTL: Duration = Duration::from_secs(2);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let name = std::env::args()
        .nth(1)
        .context("expected the candidate's name, as in `cargo run -p election -- ada`")?;
    let nodes = std::env::var("REDLOCK_NODES").context("REDLOCK_NODES is not set")?;
    // Other processes can see the owner. A real service would use its address here, so that they
    // can send it requests.
    let redlock = Redlock::builder()
        .nodes([nodes])
        .owner(&name)
        .ttl(LEADER_TTL)
        .max_ttl(LEADER_TTL)
        .build()?;

    tokio::spawn(print_leader_changes(redlock.clone()));
    // With a single name, one process runs the task, and the others stand by.
    redlock
        .distribute(["leader"])
        .until(tokio::signal::ctrl_c())
        .run(async |term| lead(&name, term).await)
        .await?
}

/// Does what only one process may do. Each leader has a larger token than those before it.
async fn lead(name: &str, term: &Assignment) -> anyhow::Result<()> {
    let _leading = Leading;
    println!("I am {name}, and lead with the token {}", term.fence());
    term.stopping().await;
    println!("I finish my work while I still lead");
    Ok(())
}

/// A task that loses its lock is cancelled, so only a destructor sees every end of a term.
struct Leading;

impl Drop for Leading {
    fn drop(&mut self) {
        println!("I no longer lead");
    }
}

/// Prints the leader whenever it changes. This is only a hint: holding the lock is the only proof
/// of leadership.
async fn print_leader_changes(redlock: Redlock) {
    let mut leader = redlock.watch("leader");
    loop {
        match leader.changed().await {
            LockState::Held { owner, .. } => println!("{owner} leads"),
            LockState::Free => println!("there is no leader"),
            unknown => println!("the leader is {unknown}"),
        }
    }
}
