//! `redlock run`: runs a command for as long as a lock is held, and no longer.

mod acquire;
mod child;
mod conflicts;
mod environment;
mod process_tree;
mod restart_guard;
mod signals;
mod supervisor;
mod target;
mod terminal;
pub(crate) mod watchdog;

use std::time::Duration;

use nix::sys::signal::Signal;
use redlock::internals::{DEFAULT_REMEMBER_TOKENS, format_duration};
use redlock::{Guard, Redlock, ReleaseError};
use serde_json::json;
use tokio::time::{sleep, timeout};

use self::acquire::{acquire_or_skip, warn_of_duplicate_servers};
use self::signals::Signals;
use self::supervisor::{JobEnd, JobTiming, Supervisor};
use self::target::LockTarget;
use self::watchdog::Watchdog;
use crate::options::{IfHeld, Run, Wait};
use crate::output::{self, FatalError, Output, stderr};
use crate::settings::NodeUrls;
use crate::status::{Exit, OK};

/// How long to wait for releases after the command has exited. The limit keeps a node that is down
/// from delaying our exit; its key expires after the ttl.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long to wait for the nodes to report their eviction policies.
const EVICTION_POLICY_QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// How often to check for new warnings about the nodes.
const NODE_WARNING_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait for standard error to be flushed before starting the command, so that our lines
/// usually appear before its output.
const STARTUP_FLUSH_TIMEOUT: Duration = Duration::from_millis(100);
/// How long to wait for standard error to be flushed on exit, once a signal has asked us to
/// terminate.
const EXIT_FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn run(options: &Run, output: Output) -> Result<u8, FatalError> {
    let mut signals = Signals::listen()?;
    stderr::start_thread()
        .map_err(|error| FatalError::system_call_failed("failed to start a thread", &error))?;
    let result = lock_and_run(options, &mut signals, output).await;
    let exit = result.unwrap_or_else(|error| Exit::Status(output.print_error(&error)));
    // Flush standard error, but wait only briefly if a signal has asked us to terminate. The lock
    // is already released, so a slow reader of our output delays only the exit.
    tokio::select! {
        () = stderr::flush() => {}
        () = signals.wait_until_asked_to_end() => drop(timeout(EXIT_FLUSH_TIMEOUT, stderr::flush()).await),
    }
    if let Exit::Signal(signal) = exit
        && let Ok(signal) = Signal::try_from(signal)
    {
        signals::die_by_signal(signal);
    }
    Ok(exit.status())
}

/// Builds the lock manager, and warns of options that do not fit together.
fn build_manager(options: &Run, output: Output) -> Result<Redlock, FatalError> {
    let urls = NodeUrls::read(&options.nodes)?;
    let redlock = urls.build_manager(&options.nodes, |builder| {
        // Keep token counters for a long time. A job uses few names, so that takes little memory.
        let remember = options
            .nodes
            .remember_tokens
            .unwrap_or(DEFAULT_REMEMBER_TOKENS);
        let builder = builder.ttl(options.ttl).remember_tokens(remember);
        match &options.owner {
            Some(owner) => builder.owner(owner),
            None => builder,
        }
    })?;
    if options.max_hold == Some(Duration::ZERO) {
        return Err(FatalError::zero_time("--max-hold"));
    }
    let grace = JobTiming::of(options).grace_too_long_warning(options.nodes.max_ttl_or_default());
    let warnings = [
        urls.even_count_warning(),
        options.grace.and(grace),
        late_host_rerun_warning(options),
    ];
    for warning in warnings.iter().flatten() {
        output.warn(warning);
    }
    Ok(redlock)
}

/// Returns a warning if a host that reaches the nodes late could run the job a second time.
fn late_host_rerun_warning(options: &Run) -> Option<String> {
    let wait = match options.wait? {
        Wait::TryOnce => return None,
        Wait::For(wait) => wait,
        Wait::Forever => Duration::MAX,
    };
    let runs_once = options.if_held == IfHeld::Skip && !options.shared;
    (runs_once && !options.at_least.is_zero() && wait > options.at_least).then(|| {
        format!(
            "--wait is longer than the --at-least of {}, so a host that reaches the nodes late may \
             run the command again; make --at-least longer than --wait",
            format_duration(options.at_least)
        )
    })
}

/// How the wait for the lock has ended.
enum LockWaitOutcome {
    Locked(Guard),
    Skipped,
    Interrupted(Signal),
}

async fn lock_and_run(
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, FatalError> {
    let redlock = build_manager(options, output)?;
    let target = LockTarget::of(options)?;
    environment::check_names_fit(&options.resources())?;
    if options.if_held == IfHeld::Skip {
        // If a held lock makes hosts skip the job, check that the command can start before taking
        // the lock. Otherwise this host would hold the lock for a moment without running the job,
        // and other hosts would skip it. A run that waits for the lock needs no check now, because
        // the present holder may still create the program.
        child::check_startable(&options.command)?;
    }
    let mut printed_warnings = Vec::new();
    let acquired = tokio::select! {
        biased;
        // Cancel the acquisition if a signal arrives. That is safe, because a dropped attempt
        // releases what it has acquired.
        signal = signals.next_terminating() => Ok(LockWaitOutcome::Interrupted(signal)),
        acquired = acquire_or_skip(&redlock, &target, options, output) => {
            acquired.map(|guard| guard.map_or(LockWaitOutcome::Skipped, LockWaitOutcome::Locked))
        }
        never = keep_warning_of_second_holder_risk(&redlock, &mut printed_warnings, output) => match never {},
    };
    let was_held = matches!(acquired, Ok(LockWaitOutcome::Locked(_)));
    let result = match acquired {
        Ok(LockWaitOutcome::Locked(guard)) => tokio::select! {
            biased;
            never = keep_warning_of_second_holder_risk(&redlock, &mut printed_warnings, output) => match never {},
            result = run_job(guard, &target, options, signals, output) => result,
        },
        Ok(LockWaitOutcome::Skipped) => {
            if let Some(hint) = conflicts::outer_run_hint(&target) {
                output.warn(&format!("skipping `{}`{hint}", target.label()));
            }
            if options.nodes.json {
                let held = conflicts::blocking_names(&redlock, &target).await;
                let resources = options.resources();
                output.print_event_if_json(
                    "skipped",
                    json!({ "resources": resources, "held": held }),
                );
            }
            Ok(Exit::Status(OK))
        }
        Ok(LockWaitOutcome::Interrupted(signal)) => Ok(Exit::Signal(signal as i32)),
        Err(error) => Err(error),
    };
    redlock.close(CLOSE_TIMEOUT).await;
    if was_held && result.is_ok() && !redlock.are_releases_confirmed() {
        let max_remaining = output::format_seconds(options.ttl.max(options.at_least));
        output.warn(&format!(
            "no quorum of nodes confirmed the release; the lock expires in {max_remaining} at \
             the latest"
        ));
    }
    warn_of_duplicate_servers(&redlock, output);
    if was_held {
        // A move to another cluster may have ended the job before its warning was printed.
        print_new_warnings(&redlock, &mut printed_warnings, output);
        warn_of_eviction(&redlock, options, result.as_ref().err(), output).await;
    }
    result
}

/// Prints a warning whenever a node's Sentinels or cluster reveal a new risk that two clients hold
/// the lock at once.
async fn keep_warning_of_second_holder_risk(
    redlock: &Redlock,
    printed: &mut Vec<String>,
    output: Output,
) -> ! {
    loop {
        print_new_warnings(redlock, printed, output);
        sleep(NODE_WARNING_POLL_INTERVAL).await;
    }
}

/// Prints the current warnings that are not yet in `printed`, and then replaces `printed` with the
/// current ones.
fn print_new_warnings(redlock: &Redlock, printed: &mut Vec<String>, output: Output) {
    let warnings = redlock.exclusion_warnings();
    for warning in warnings
        .iter()
        .filter(|warning| !printed.contains(*warning))
    {
        output.warn(warning);
    }
    *printed = warnings;
}

/// Warns about nodes that evict keys, if eviction could explain a lost lock, or could silently cut
/// `--at-least` short.
async fn warn_of_eviction(
    redlock: &Redlock,
    options: &Run,
    error: Option<&FatalError>,
    output: Output,
) {
    let consequence = if error.is_some_and(FatalError::is_loss_other_than_max_hold) {
        "the lock may have been evicted"
    } else if options.at_least > options.ttl {
        "a full node may evict the lock before --at-least is over"
    } else {
        return;
    };
    for warning in redlock
        .eviction_warnings(EVICTION_POLICY_QUERY_TIMEOUT)
        .await
    {
        output.warn(&format!("{consequence}: {warning}"));
    }
}

async fn run_job(
    guard: Guard,
    target: &LockTarget<'_>,
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, FatalError> {
    let names = target.locked_names(&guard);
    let mut acquired = json!({ "resources": names, "fence": guard.fence().get() });
    if let Some(slot) = target.held_slot_number(&guard) {
        acquired["slot"] = json!(slot);
    }
    output.print_event_if_json("acquired", acquired);
    let mut watchdog =
        match Watchdog::start(&options.command, &environment::of_job(target, &guard)).await {
            Ok(watchdog) => watchdog,
            Err(error) => {
                guard.abandon();
                return Err(FatalError::system_call_failed(
                    "failed to start the watchdog",
                    &error,
                ));
            }
        };
    let _ = timeout(
        STARTUP_FLUSH_TIMEOUT.min(guard.validity() / 8),
        stderr::flush(),
    )
    .await;
    let supervisor = Supervisor::new(&guard, signals, &mut watchdog, options, output);
    let result = supervisor.run().await.and_then(|job_end| match job_end {
        JobEnd::Exited(exit) => Ok(exit),
        JobEnd::Lost { reason, survivors } => {
            let what = survivors.to_string();
            Err(FatalError::lock_lost(&names.join(", "), reason, &what))
        }
    });
    let exit = if watchdog.command_may_have_started() {
        wait_for_lease_to_spread(&guard, signals).await;
        let exit = result?;
        release(guard, &names, exit.status(), output).await?;
        exit
    } else {
        guard.abandon();
        result?
    };
    output.print_event_if_json("released", json!({ "command_status": exit.status() }));
    Ok(exit)
}

/// Waits until every reachable node has stored the lock for the duration of `--at-least`. A signal
/// ends the wait early.
async fn wait_for_lease_to_spread(guard: &Guard, signals: &mut Signals) {
    tokio::select! {
        biased;
        () = guard.spread() => {}
        () = signals.wait_until_asked_to_end() => {}
    }
}

/// Releases the lock. Fails if it was lost before the command ended with `status`.
async fn release(
    guard: Guard,
    names: &[String],
    status: u8,
    output: Output,
) -> Result<(), FatalError> {
    match guard.release().await {
        Ok(()) => {}
        Err(ReleaseError::Expired(reason)) => {
            let what = format!("the command had already exited with status {status}");
            let error = FatalError::lock_lost(&names.join(", "), reason, &what);
            return Err(error.with_detail("command_status", json!(status)));
        }
        Err(error) => output.warn(&format!("failed to release the lock: {error}")),
    }
    Ok(())
}
