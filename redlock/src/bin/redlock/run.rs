//! `redlock run`: runs a command for as long as a lock is held, and no longer.

mod acquire;
mod child;
mod family;
mod signals;
mod supervisor;
mod target;
mod terminal;
pub(crate) mod watchdog;

use std::time::Duration;

use nix::sys::signal::Signal;
use redlock::{Guard, LockError, Redlock, ReleaseError};
use serde_json::json;

use self::acquire::{acquire, warn_of_duplicates};
use self::signals::{self, Signals};
use self::supervisor::{Outcome, Supervisor, Timing};
use self::target::Target;
use self::watchdog::Watchdog;
use crate::options::Run;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::status::{Exit, OK};

/// Longest wait for releases after the command has ended, so that a node that is down does not delay the exit. Its key
/// expires with the ttl.
const CLOSING: Duration = Duration::from_millis(500);

pub(crate) async fn run(options: &Run, output: Output) -> Result<u8, Failure> {
    let mut signals = Signals::listen()?;
    let exit = with_manager(options, &mut signals, output).await?;
    if let Exit::Signal(signal) = exit
        && let Ok(signal) = Signal::try_from(signal)
    {
        signals::die_of(signal);
    }
    Ok(exit.status())
}

async fn with_manager(
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, Failure> {
    let urls = Urls::read(&options.nodes)?;
    let redlock = urls.manager(&options.nodes, |builder| {
        let builder = builder.ttl(options.ttl);
        match &options.owner {
            Some(owner) => builder.owner(owner),
            None => builder,
        }
    })?;
    urls.warning().inspect(|warning| output.warn(warning));
    if options.max_hold == Some(Duration::ZERO) {
        return Err(LockError::InvalidMaxHold.into());
    }
    if let Some(warning) = options.grace.and(Timing::of(options).warning()) {
        output.warn(&warning);
    }
    let outcome = under_the_lock(&redlock, options, signals, output).await;
    if !redlock.close(CLOSING).await && outcome.is_ok() {
        let most = output::shown(options.ttl.max(options.at_least));
        output.warn(&format!(
            "no quorum of nodes confirmed the release; the lock ends in {most} at the latest"
        ));
    }
    warn_of_duplicates(&redlock, output);
    outcome
}

async fn under_the_lock(
    redlock: &Redlock,
    options: &Run,
    signals: &mut Signals,
    output: Output,
) -> Result<Exit, Failure> {
    let target = Target::of(options)?;
    let guard = tokio::select! {
        biased;
        // A dropped attempt releases what it has acquired.
        signal = signals.next_ending() => return Ok(Exit::Signal(signal as i32)),
        acquired = acquire(redlock, &target, options, output) => acquired?,
    };
    let Some(guard) = guard else {
        output.event("skipped", json!({ "resources": options.resources() }));
        return Ok(Exit::Status(OK));
    };
    let names = target.locked(&guard);
    let mut acquired = json!({ "resources": names, "fence": guard.fence().get() });
    if let Some(slot) = target.slot(&guard) {
        acquired["slot"] = json!(slot);
    }
    output.event("acquired", acquired);
    let watchdog = Watchdog::start(&options.command, &environment(&target, &guard))
        .await
        .map_err(|error| Failure::system("the command cannot be watched", &error))?;
    let supervisor = Supervisor::new(&guard, signals, watchdog, Timing::of(options), output);
    match supervisor.run().await? {
        Outcome::Ended(exit) => {
            release(guard, &names, exit.status(), output).await?;
            Ok(exit)
        }
        Outcome::Lost { reason, is_gone } => {
            let what = if is_gone {
                "the command was ended"
            } else {
                "the command was killed and is not gone yet"
            };
            Err(Failure::lost(&names.join(", "), reason, what))
        }
    }
}

fn environment(target: &Target<'_>, guard: &Guard) -> Vec<(&'static str, String)> {
    let mut variables = vec![
        ("REDLOCK_FENCE", guard.fence().to_string()),
        ("REDLOCK_RESOURCE", target.locked(guard).join("\n")),
    ];
    if let Some(slot) = target.slot(guard) {
        variables.push(("REDLOCK_SLOT", slot.to_string()));
    }
    variables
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
            let what = format!("the command had ended by itself, with status {status}");
            let failure = Failure::lost(&names.join(", "), reason, &what);
            return Err(failure.with("command_status", json!(status)));
        }
        Err(error) => output.warn(&format!("the release failed: {error}")),
    }
    output.event("released", json!({ "command_status": status }));
    Ok(())
}
