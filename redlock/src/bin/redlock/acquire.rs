//! Acquires the lock of `redlock run`, as its options say.

use std::future::pending;
use std::time::{Duration, Instant};

use redlock::{Cause, Guard, LockError, LockRequest, Redlock};
use tokio::time::sleep;

use crate::options::{IfHeld, Patience, Run};
use crate::output::Output;

/// A longer wait for the lock is explained.
const MOMENT: Duration = Duration::from_secs(1);

/// Acquires the lock, and explains a long wait. `None` if another client holds it and the command is to be skipped.
pub(crate) async fn acquire(
    redlock: &Redlock,
    options: &Run,
    output: Output,
) -> Result<Option<Guard>, LockError> {
    let acquiring = async {
        let names = options.resources();
        let request = match options.wait {
            _ if options.if_held == IfHeld::Skip => {
                return acquire_unless_held(redlock, options).await;
            }
            None => redlock.lock(names),
            Some(Patience::Once) => redlock.try_lock(names),
            Some(Patience::For(wait)) => redlock.lock(names).wait(wait),
            Some(Patience::Forever) => redlock.lock(names).wait(None),
        };
        with_limits(request, options).await.map(Some)
    };
    let explaining = async {
        sleep(MOMENT).await;
        if let Some(reason) = obstacle(redlock, options).await {
            output.warn(&reason);
        }
        pending().await
    };
    tokio::select! {
        biased;
        acquired = acquiring => acquired,
        never = explaining => never,
    }
}

fn with_limits(request: LockRequest, options: &Run) -> LockRequest {
    let request = request.hold_at_least(options.at_least);
    match options.max_hold {
        Some(max_hold) => request.max_hold(max_hold),
        None => request,
    }
}

/// Acquires the lock unless another client holds it. Waits for nodes, but not for the holder: a short command would
/// then run again on each host.
async fn acquire_unless_held(redlock: &Redlock, options: &Run) -> Result<Option<Guard>, LockError> {
    let limit = match options.wait {
        None => Duration::from_secs(15),
        // Clients that ask at the same moment may take the nodes from each other. One of them wins soon.
        Some(Patience::Once) => Duration::from_secs(1),
        Some(Patience::For(wait)) => wait.max(Duration::from_secs(1)),
        Some(Patience::Forever) => Duration::MAX,
    };
    let (started, mut contended_since) = (Instant::now(), None);
    loop {
        let error = match with_limits(redlock.try_lock(options.resources()), options).await {
            Ok(guard) => return Ok(Some(guard)),
            Err(error) => error,
        };
        match &error {
            LockError::Contended { holder, .. } => {
                // Counted from the first refusal. If slow nodes used up the time before, all hosts could skip.
                let is_over = contended_since.get_or_insert_with(Instant::now).elapsed() >= limit;
                // With an even number of nodes a failed attempt does not tell.
                if is_over
                    || holder.is_some()
                    || redlock
                        .inspect(options.resources())
                        .await
                        .holder()
                        .is_some()
                {
                    return Ok(None);
                }
            }
            // Nodes that have just started vote soon.
            LockError::Unavailable { .. } if started.elapsed() < limit => {}
            LockError::Unavailable { .. }
                if options.wait.is_none() && error.retry_after().is_some() => {}
            _ => return Err(error),
        }
        sleep(Duration::from_millis(rand::random_range(10..50))).await;
    }
}

/// Returns why the lock cannot be acquired now: nodes that do not vote, or its holder.
async fn obstacle(redlock: &Redlock, options: &Run) -> Option<String> {
    let nodes = redlock.node_status();
    let ineligible = nodes
        .iter()
        .filter_map(|(node, cause)| Some(format!("{node}: {}", cause.as_ref()?)));
    let ineligible: Vec<_> = ineligible.collect();
    if nodes.len() - ineligible.len() <= nodes.len() / 2 {
        let is_fresh = nodes
            .iter()
            .any(|(_, cause)| matches!(cause, Some(Cause::Quarantined { .. })));
        let hint = if is_fresh {
            " (in tests, `--restart-guard off` skips this wait)"
        } else {
            ""
        };
        return Some(format!(
            "waiting for lock nodes: {}{hint}",
            ineligible.join("; ")
        ));
    }
    if options.if_held == IfHeld::Skip {
        return None;
    }
    let holder = redlock.inspect(options.resources()).await.holder()?;
    Some(format!(
        "waiting for `{}`, held by {holder}",
        options.resources().join(", ")
    ))
}
