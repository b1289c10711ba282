//! Acquires the lock for `redlock run`, waiting or skipping according to the options.

use std::mem::{Discriminant, discriminant};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use redlock::internals::{hint_for_tests, holder_in_words, join_failures};
use redlock::{Cause, Guard, Inspection, LockError, LockRequest, NodeFailure, Redlock};
use serde_json::json;
use tokio::time::sleep;

use crate::options::{IfHeld, Run, Wait};
use crate::output::{self, FatalError, Output, RESTART_GUARD_OFF_FLAG};
use crate::run::conflicts::{blocking_names, find_holder, outer_run_hint};
use crate::run::restart_guard::{has_restart_guard, wait_for_lost_keys};
use crate::run::target::LockTarget;

/// After waiting this long for the lock, we print the reason, and then check it again at this
/// interval.
const EXPLAIN_WAIT_INTERVAL: Duration = Duration::from_secs(1);
/// How often a run that does not wait for a holder looks for one during a restart guard.
const HOLDER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The cause of a wait.
#[derive(PartialEq)]
enum WaitReason {
    /// Another client holds the lock. Holders are not told apart, because a busy lock would flood
    /// the log if each one were reported.
    Holder,
    /// Too few nodes vote, because of these kinds of failure.
    Nodes(Vec<Discriminant<Cause>>),
}

/// Acquires the lock, and prints the reason if that takes long. Returns `None` if another client
/// holds the lock and the command should be skipped.
pub(crate) async fn acquire_or_skip(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
    output: Output,
) -> Result<Option<Guard>, FatalError> {
    let guard = tokio::select! {
        biased;
        acquired = acquire_despite_lost_keys(redlock, target, options, output) => acquired?,
        error = keep_explaining_wait(redlock, target, options, output) => return Err(error),
    };
    if let Some(guard) = &guard {
        // Renew the lease more often than usual. If renewals fail, the job gets SIGTERM well before
        // the lease ends, so the lease should be almost full when an outage begins.
        guard.renew_fast();
    }
    Ok(guard)
}

/// Acquires the lock as asked, but waits beyond `--wait` for a node that may have lost keys.
///
/// That node's restart guard starts when a client notices the loss, which may be hours after it. A
/// lone nightly job with a short `--wait` would otherwise fail after each day with a flush.
async fn acquire_despite_lost_keys(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
    output: Output,
) -> Result<Option<Guard>, FatalError> {
    let started = Instant::now();
    let mut has_warned = false;
    loop {
        let error = match acquire_as_asked(redlock, target, options).await {
            Err(error) if has_restart_guard(&error.failed_nodes) => error,
            acquired => return acquired,
        };
        // Nodes that do not vote still show a holder. After the wait, it may have finished.
        match find_holder(redlock, target).await {
            Some(_) if options.if_held == IfHeld::Skip => return Ok(None),
            Some(holder) => return Err(holder.into_error(redlock, target).await),
            None => {}
        }
        let Some(left) = wait_for_lost_keys(redlock, &error.failed_nodes, started.elapsed()) else {
            return Err(error);
        };
        if !std::mem::replace(&mut has_warned, true) {
            output.warn(&format!(
                "a node may have lost keys, so this run waits {} for the restart guard, despite \
                 --wait",
                output::format_seconds(left)
            ));
        }
        let gives_way = options.if_held == IfHeld::Skip || options.wait == Some(Wait::TryOnce);
        let pause = if gives_way { Duration::ZERO } else { left };
        sleep(pause.max(HOLDER_POLL_INTERVAL)).await;
    }
}

/// Acquires the lock, waiting or skipping as `--wait` and `--if-held` say.
async fn acquire_as_asked(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
) -> Result<Option<Guard>, FatalError> {
    let acquired = match options.wait {
        _ if options.if_held == IfHeld::Skip => {
            return acquire_unless_held(redlock, target, options).await;
        }
        None => with_min_hold(target.waiting_request(redlock), options).await,
        Some(Wait::TryOnce) => with_min_hold(target.non_waiting_request(redlock), options).await,
        Some(Wait::For(wait)) => acquire_within(wait, redlock, target, options).await,
        Some(Wait::Forever) => {
            with_min_hold(target.waiting_request(redlock).wait(None), options).await
        }
    };
    match acquired {
        Ok(guard) => Ok(Some(guard)),
        Err(error) => Err(error_with_held_names(redlock, target, error).await),
    }
}

/// Waits up to `wait` for the lock. If the time runs out and no holder is known, this makes a final
/// `try_lock`, which gets its own time to connect and to resolve ties. That way, a short wait never
/// fails where `--wait 0` would succeed.
async fn acquire_within(
    wait: Duration,
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
) -> Result<Guard, LockError> {
    let started = Instant::now();
    let mut acquired = with_min_hold(target.waiting_request(redlock).wait(wait), options).await;
    if let Err(LockError::TimedOut { last, waited, .. }) = &mut acquired
        && !matches!(
            **last,
            LockError::Contended {
                holder: Some(_),
                ..
            }
        )
    {
        **last = match with_min_hold(target.non_waiting_request(redlock), options).await {
            Ok(guard) => return Ok(guard),
            Err(error) => error,
        };
        *waited = started.elapsed();
    }
    acquired
}

/// Converts `error` into a fatal error. If the run locks several names, the message shows the first
/// one that is held, and the JSON lists all that are held.
async fn error_with_held_names(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    mut error: LockError,
) -> FatalError {
    let LockError::Contended {
        resource,
        has_several_names,
        ..
    } = output::last_error_if_timeout(&mut error)
    else {
        return error.into();
    };
    let held = blocking_names(redlock, target).await;
    // Show the first held name, because the holder in the error belongs to that name.
    if *has_several_names && let Some(first) = held.first() {
        resource.clone_from(first);
        *has_several_names = false;
    }
    let mut error = FatalError::from(error).with_detail("held", json!(held));
    error.message += &outer_run_hint(target).unwrap_or_default();
    error
}

/// Returns the first held name that the run is waiting for, or else the target's label.
async fn first_held_name(redlock: &Redlock, target: &LockTarget<'_>) -> String {
    let first = blocking_names(redlock, target).await.into_iter().next();
    first.unwrap_or_else(|| target.label())
}

/// Prints why the run is still waiting, and prints it again whenever the reason changes. Returns
/// only if the lock can never become free.
async fn keep_explaining_wait(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
    output: Output,
) -> FatalError {
    let mut explained = None;
    loop {
        sleep(EXPLAIN_WAIT_INTERVAL).await;
        let failures = redlock.node_failures();
        // A holder is the better reason, because the guard may be on another shard of a cluster.
        let is_held = has_restart_guard(&failures) && find_holder(redlock, target).await.is_some();
        if !failures.is_empty() && !redlock.votes().has_quorum() && !is_held {
            let causes = failures.iter().map(|failure| discriminant(&failure.cause));
            let reason = Some(WaitReason::Nodes(causes.collect()));
            if explained != reason {
                output.warn(&too_few_nodes_warning(&failures));
                explained = reason;
            }
        } else if explained != Some(WaitReason::Holder) {
            let inspections = match inspect_if_all_held(redlock, target).await {
                Err(error) => return error,
                Ok(inspections) => inspections.filter(|_| options.if_held == IfHeld::Wait),
            };
            if let Some(inspections) = inspections {
                if !options.quiet {
                    let label = first_held_name(redlock, target).await;
                    let holders = describe_holders(&inspections);
                    let hint = outer_run_hint(target).unwrap_or_default();
                    output.warn(&format!("waiting for `{label}`, held by {holders}{hint}"));
                }
                explained = Some(WaitReason::Holder);
            }
        }
    }
}

/// Returns the inspection of the lock, or one for each slot. Returns `None` if the lock or one
/// of the slots may be free. Fails if every choice is blocked by a key that never expires.
async fn inspect_if_all_held(
    redlock: &Redlock,
    target: &LockTarget<'_>,
) -> Result<Option<Vec<Inspection>>, FatalError> {
    let choices = target.alternative_resources();
    let mut inspections = join_all(choices.iter().map(|resource| redlock.inspect(resource))).await;
    inspections.retain(|inspection| !inspection.is_blocked_forever());
    if inspections.is_empty() {
        let held = blocking_names(redlock, target).await;
        let names = if held.is_empty() {
            choices[0].names()
        } else {
            &held
        };
        return Err(
            FatalError::key_may_be_data(&names.join(", "), true).with_detail("held", json!(held))
        );
    }
    let is_held = |inspection: &Inspection| inspection.value().is_some();
    Ok(inspections.iter().all(is_held).then_some(inspections))
}

fn describe_holders(inspections: &[Inspection]) -> String {
    let owners = inspections.iter().filter_map(Inspection::holder);
    let holders: Vec<_> = owners
        .map(|owner| holder_in_words(&owner).to_owned())
        .collect();
    holders.join(", ")
}

/// Warns if two URLs point to the same server. We only find out once both are connected, which may
/// be after the lock was acquired.
pub(crate) fn warn_of_duplicate_servers(redlock: &Redlock, output: Output) {
    let mut failures = redlock.node_failures().into_iter();
    if let Some(failure) =
        failures.find(|failure| matches!(failure.cause, Cause::SameServer { .. }))
    {
        output.warn(&format!("{failure}; list each server once"));
    }
}

fn with_min_hold(request: LockRequest, options: &Run) -> LockRequest {
    // Pass only `--at-least` to the library, and not `--max-hold`. The library would end the lease
    // at that limit, while the job may still be exiting. The supervisor enforces the limit instead,
    // and keeps the lease until the job is gone.
    request.hold_at_least(options.at_least)
}

/// Acquires the lock unless another client holds it. This waits for nodes to become available, but
/// never for the holder, because a short command would then run again on each host.
async fn acquire_unless_held(
    redlock: &Redlock,
    target: &LockTarget<'_>,
    options: &Run,
) -> Result<Option<Guard>, FatalError> {
    let limit = match options.wait {
        None => Duration::from_secs(15),
        // Retry for a second even with `--wait 0`, because the job runs on no host if all of them
        // give up after a tie.
        Some(Wait::TryOnce) => Duration::from_secs(1),
        Some(Wait::For(wait)) => wait.max(Duration::from_secs(1)),
        Some(Wait::Forever) => Duration::MAX,
    };
    let started = Instant::now();
    let mut contended_since = None;
    loop {
        let error = match with_min_hold(target.non_waiting_request(redlock), options).await {
            Ok(guard) => return Ok(Some(guard)),
            Err(error) => error,
        };
        match &error {
            // Retry instead of skipping if the lock has reached its limit of readers, because the
            // other readers do not run this reader's job.
            LockError::Contended {
                too_many_readers: true,
                ..
            } => {
                if started.elapsed() >= limit {
                    return Err(error.into());
                }
            }
            LockError::Contended {
                holder,
                may_be_data: false,
                ..
            } => {
                // Count the time limit from the first attempt that found the lock contended. If it
                // counted from the start, slow nodes could use it up. Hosts that then split the
                // votes would all give up without a retry, and none would run the job.
                let is_over = contended_since.get_or_insert_with(Instant::now).elapsed() >= limit;
                if holder.is_some() {
                    return Ok(None);
                }
                // The attempt has named no holder, so inspect the nodes, and skip the job if they
                // show one. With an even number of nodes, an attempt can fail before it has seen
                // the holder on a quorum.
                if let Some(inspections) = inspect_if_all_held(redlock, target).await?
                    && !inspections.iter().any(Inspection::is_blocked_by_data)
                {
                    return Ok(None);
                }
                if is_over {
                    return Err(unknown_holder_error(redlock, target).await);
                }
            }
            LockError::Unavailable {
                is_lasting: true, ..
            } => return Err(error.into()),
            LockError::Unavailable { nodes, .. }
                if has_restart_guard(nodes) && find_holder(redlock, target).await.is_some() =>
            {
                return Ok(None);
            }
            // Retry while no quorum is available, because nodes that have just started will vote
            // soon. Without `--wait`, wait for such nodes even past the limit, but not for one that
            // has lost keys, because it may keep losing them.
            LockError::Unavailable { .. } if started.elapsed() < limit => {}
            LockError::Unavailable { nodes, .. }
                if options.wait.is_none()
                    && error.retry_after().is_some()
                    && !nodes.iter().any(NodeFailure::may_have_lost_keys) => {}
            _ => return Err(error_with_held_names(redlock, target, error).await),
        }
        sleep(Duration::from_millis(rand::random_range(10..50))).await;
    }
}

/// Returns the error for a lock that has no known holder, although it cannot be acquired. Every
/// host may be in the same position, so skipping could hide that none has run the command.
async fn unknown_holder_error(redlock: &Redlock, target: &LockTarget<'_>) -> FatalError {
    let mut failures = redlock.node_failures();
    // A node that is connected but too slow shows up only in a request.
    let inspection = redlock.inspect(&target.alternative_resources()[0]).await;
    for failure in inspection.failures() {
        if failures.iter().all(|known| known.node != failure.node) {
            failures.push(failure);
        }
    }
    let label = target.label();
    let mut message = format!(
        "cannot tell whether `{label}` is held: no client has a majority of the nodes, so the \
         command might not run on any host; `redlock inspect` shows the keys"
    );
    if !failures.is_empty() {
        message = format!("{message}. {}", join_failures(&failures));
    }
    FatalError::contended(message).with_failed_nodes(&failures)
}

/// Returns the warning for waiting because too few nodes vote to form a quorum.
fn too_few_nodes_warning(failures: &[NodeFailure]) -> String {
    let hint = hint_for_tests(failures, RESTART_GUARD_OFF_FLAG);
    format!("waiting for lock nodes: {}{hint}", join_failures(failures))
}
