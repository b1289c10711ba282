//! Leader election: one of several processes leads. When it dies, another one takes over, and all
//! processes learn its name.
//!
//! Set `REDLOCK_NODES` to three Redis servers. Start `cargo run -p election -- ada` in one
//! terminal, and the same with other names in others. Ctrl-C kills the leader.

use std::time::Duration;

use anyhow::Context as _;
use redlock::{LockState, Redlock, RunError};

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
    loop {
        // Waits until there is no other leader. If the lock is lost, the work stops.
        let campaign = redlock.lock("leader").wait(None);
        match campaign
            .run(async |lease| lead(&name, lease.fence().get()).await)
            .await
        {
            Err(RunError::Lost(reason)) => {
                println!("I have lost the lock, and will campaign again: {reason}")
            }
            ended => return Ok(ended?),
        }
    }
}

/// Does what only one process may do. Each leader has a larger token than those before it.
async fn lead(name: &str, token: u64) {
    println!("I am {name}, and lead with the token {token}");
    std::future::pending().await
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
