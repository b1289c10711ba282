//! `redlock run`: runs a command for as long as a lock is held, and no longer.

mod acquire;
mod child;
mod family;
mod obstacles;
mod signals;
mod supervisor;
mod target;
mod terminal;
pub(crate) mod watchdog;

use std::convert::Infallible;
use std::time::Duration;

use nix::sys::signal::Signal;
use redlock::{Guard, LockError, Redlock, ReleaseError};
use serde_json::json;
use tokio::time::{sleep, timeout};

use self::acquire::{acquire, warn_of_duplicates};
use self::signals::Signals;
use self::supervisor::{Ending, Supervisor, Timing};
use self::target::Target;
use self::watchdog::Watchdog;
use crate::options::{IfHeld, Run, Wait, flag_value};
use crate::output::{self, Failure, Output, stderr};
use crate::settings::Urls;
use crate::status::{Exit, OK};

/// The default of `--remember-tokens`.
const REMEMBER_TOKENS: Duration = Duration::from_secs(24 * 60 * 60);
/// Longest wait for releases after the command has ended, so that a node that is down does not
/// delay the exit. Its key expires with the ttl.
const CLOSING: Duration = Duration::from_millis(500);
/// Longest wait for the eviction policies of the nodes.
const POLICIES: Duration = Duration::from_secs(1);
/// How often a run looks for new warnings of its nodes.
const WARNINGS: Duration = Duration::from_millis(500);
/// Longest wait for standard error before the command starts, so that our lines usually come first.
const FIRST_LINES: Duration = Duration::from_millis(100);
/// Longest wait for standard error at the end, after a signal.
const LAST_LINES: Duration = Duration::from_secs(1);

pub(crate) async fn run(options: &Run, output: Output) -> Result<u8, Failure> {
    let mut signals = Signals::listen()?;
    stderr::start_thread().map_err(|error| Failure::system("failed to start a thread", &error))?;
    let result = lock_and_run(options, &mut signals, output).await;
    let exit = result.unwrap_or_else(|failure| Exit::Status(output.failure(&failure)));
    // Wait until standard error is written, but only briefly after a signal to end. The lock is
    // already released, so a slow reader of our output delays only the exit.
    tokio::select! {
        () = stderr::flush() => {}
        () = signals.asked_to_end() => drop(timeout(LAST_LINES, stderr::flush()).await),
    }
    if let Exit::Signal(signal) = exit
        && let Ok(signal) = Signal::try_from(signal)
    {
        signals::die_of(signal);
    }
    Ok(exit.status())
}

/// Builds the lock manager, and warns of options that do not fit together.
fn manager(options: &Run, output: Output) -> Result<Redlock, Failure> {
    let urls = Urls::read(&options.nodes)?;
    let redlock = urls.manager(&options.nodes, |builder| {
        // Keep long counters. A job has few names, and other hosts may run an earlier version.
        let remember = options.nodes.remember_tokens.unwrap_or(REMEMBER_TOKENS);
        let builder = builder.ttl(options.ttl).remember_tokens(remember);
        match &options.owner {
            Some(owner) => builder.owner(owner),
            None => builder,
        }
    })?;
    if options.max_hold == Some(Duration::ZERO) {
        return Err(LockError::InvalidMaxHold.into());
    }
    let grace = Timing::of(options).warning(options.nodes.longest_lease());
    let warnings = [urls.warning(), options.grace.and(grace), late_host(options)];
    for warning in warnings.iter().flatten() {
        output.warn(warning);
    }
    Ok(redlock)
}

/// Returns a warning if a host that reaches the nodes late could run the job a second time.
fn late_host(options: &Run) -> Option<String> {
    let wait = match options.wait? {
        Wait::Once => return None,
        Wait::For(wait) => wait,
        Wait::Forever => Duration::MAX,
    };
    let runs_once = options.if_held == IfHeld::Skip && !options.shared;
    (runs_once && !options.at_least.is_zero() && wait > options.at_least).then(|| {
        format!(
            "--wait is longer than the --at-least of {}, so a host that reaches the nodes late may \
             run the command again; make --at-least longer than --wait",
            flag_value(options.at_least)
        )
    })
}

/// How the wait for the lock has ended.
enum Start {
    Locked(Guard),
    Skipped,
    Interrupted(Signal),
}

async fn lock_and_run(
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, Failure> {
    let redlock = manager(options, output)?;
    let target = Target::of(options)?;
    if options.if_held == IfHeld::Skip {
        // If a held lock makes hosts skip the job, check that the command can start before taking
        // the lock. Otherwise this host would hold the lock for a moment without running the job,
        // and other hosts would skip it. A run that waits for the lock needs no check now, because
        // the present holder may still create the program.
        child::check(&options.command)?;
    }
    let mut printed_warnings = Vec::new();
    let acquired = tokio::select! {
        biased;
        // Cancel the acquisition if a signal arrives. That is safe, because a dropped attempt
        // releases what it has acquired.
        signal = signals.next_ending() => Ok(Start::Interrupted(signal)),
        acquired = acquire(&redlock, &target, options, output) => {
            acquired.map(|guard| guard.map_or(Start::Skipped, Start::Locked))
        }
        never = warn_of_other_holders(&redlock, &mut printed_warnings, output) => match never {},
    };
    let was_held = matches!(acquired, Ok(Start::Locked(_)));
    let result = match acquired {
        Ok(Start::Locked(guard)) => tokio::select! {
            biased;
            never = warn_of_other_holders(&redlock, &mut printed_warnings, output) => match never {},
            result = run_job(guard, &target, options, signals, output) => result,
        },
        Ok(Start::Skipped) => {
            if options.nodes.json {
                let held = obstacles::held(&redlock, &target).await;
                let resources = options.resources();
                output.event("skipped", json!({ "resources": resources, "held": held }));
            }
            Ok(Exit::Status(OK))
        }
        Ok(Start::Interrupted(signal)) => Ok(Exit::Signal(signal as i32)),
        Err(failure) => Err(failure),
    };
    redlock.close(CLOSING).await;
    if was_held && result.is_ok() && !redlock.are_releases_confirmed() {
        let most = output::shown(options.ttl.max(options.at_least));
        output.warn(&format!(
            "no quorum of nodes confirmed the release; the lock expires in {most} at the latest"
        ));
    }
    warn_of_duplicates(&redlock, output);
    if was_held {
        // A move to another cluster may have ended the job before its warning was printed.
        print_new_warnings(&redlock, &mut printed_warnings, output);
        warn_of_eviction(&redlock, options, result.as_ref().err(), output).await;
    }
    result
}

/// Warns whenever a node's Sentinels or its cluster give a new reason to fear a second holder.
async fn warn_of_other_holders(
    redlock: &Redlock,
    printed: &mut Vec<String>,
    output: Output,
) -> Infallible {
    loop {
        print_new_warnings(redlock, printed, output);
        sleep(WARNINGS).await;
    }
}

/// Prints the current warnings that are not among the `printed` ones, which they then replace.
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

/// Names the nodes that evict keys, if that can explain a lost lock, or can end `--at-least`
/// unnoticed.
async fn warn_of_eviction(
    redlock: &Redlock,
    options: &Run,
    failure: Option<&Failure>,
    output: Output,
) {
    let consequence = if failure.is_some_and(Failure::is_unplanned_loss) {
        "the lock may have been evicted"
    } else if options.at_least > options.ttl {
        "a full node may evict the lock before --at-least is over"
    } else {
        return;
    };
    for warning in redlock.eviction_warnings(POLICIES).await {
        output.warn(&format!("{consequence}: {warning}"));
    }
}

async fn run_job(
    guard: Guard,
    target: &Target<'_>,
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, Failure> {
    let names = target.locked(&guard);
    let mut acquired = json!({ "resources": names, "fence": guard.fence().get() });
    if let Some(slot) = target.slot(&guard) {
        acquired["slot"] = json!(slot);
    }
    output.event("acquired", acquired);
    let mut watchdog = match Watchdog::start(&options.command, &environment(target, &guard)).await {
        Ok(watchdog) => watchdog,
        Err(error) => {
            guard.abandon();
            return Err(Failure::system("failed to start the watchdog", &error));
        }
    };
    let _ = timeout(FIRST_LINES.min(guard.validity() / 8), stderr::flush()).await;
    let supervisor = Supervisor::new(&guard, signals, &mut watchdog, options, output);
    let result = supervisor.run().await.and_then(|ending| match ending {
        Ending::Exited(exit) => Ok(exit),
        Ending::Lost { reason, remains } => {
            let what = remains.to_string();
            Err(Failure::lost(&names.join(", "), reason, &what))
        }
    });
    let exit = if watchdog.may_have_started() {
        spread(&guard, signals).await;
        let exit = result?;
        release(guard, &names, exit.status(), output).await?;
        exit
    } else {
        guard.abandon();
        result?
    };
    output.event("released", json!({ "command_status": exit.status() }));
    Ok(exit)
}

/// Waits until every reachable node keeps the lock for `--at-least`. A signal ends the wait.
async fn spread(guard: &Guard, signals: &mut Signals) {
    tokio::select! {
        biased;
        () = guard.spread() => {}
        () = signals.asked_to_end() => {}
    }
}

/// Returns the variables of the command. `None` removes one that an outer run has set.
fn environment(target: &Target<'_>, guard: &Guard) -> [(&'static str, Option<String>); 4] {
    [
        ("REDLOCK_FENCE", Some(guard.fence().to_string())),
        (obstacles::RESOURCE, Some(target.locked(guard).join("\n"))),
        (obstacles::OUTER, obstacles::outer_names()),
        ("REDLOCK_SLOT", target.slot(guard).map(|it| it.to_string())),
    ]
}

/// Releases the lock. Fails if it was lost before the command ended with `status`.
async fn release(
    guard: Guard,
    names: &[String],
    status: u8,
    output: Output,
) -> Result<(), Failure> {
    match guard.release().await {
        Ok(()) => {}
        Err(ReleaseError::Expired(reason)) => {
            let what = format!("the command had already exited with status {status}");
            let failure = Failure::lost(&names.join(", "), reason, &what);
            return Err(failure.with("command_status", json!(status)));
        }
        Err(error) => output.warn(&format!("failed to release the lock: {error}")),
    }
    Ok(())
}
