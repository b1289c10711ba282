//! `redlock run`: runs a command for as long as a lock is held, and no longer.

use std::thread::JoinHandle;
use std::time::Duration;

use redlock::{Guard, LossReason, Redlock, ReleaseError};
use serde_json::json;

use crate::acquire::{acquire, warn_of_duplicates};
use crate::child::Child;
use crate::options::Run;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::signals::{self, Signals};
use crate::status::{OK, by_signal};

/// Longest wait for releases after the command has ended, so that a node that is down does not delay the exit. Its key
/// expires with the ttl.
const CLOSING: Duration = Duration::from_millis(500);

pub(crate) async fn run(options: &Run, output: Output) -> Result<u8, Failure> {
    let urls = Urls::read(&options.nodes)?;
    let redlock = urls.manager(&options.nodes, |builder| {
        let builder = builder.ttl(options.ttl);
        match &options.owner {
            Some(owner) => builder.owner(owner),
            None => builder,
        }
    })?;
    urls.warning().inspect(|warning| output.warn(warning));
    let outcome = under_the_lock(&redlock, options, output).await;
    if !redlock.close(CLOSING).await && outcome.is_ok() {
        let most = output::shown(options.ttl.max(options.at_least));
        output.warn(&format!(
            "no quorum of nodes confirmed the release; the lock ends in {most} at the latest"
        ));
    }
    warn_of_duplicates(&redlock, output);
    outcome
}

async fn under_the_lock(redlock: &Redlock, options: &Run, output: Output) -> Result<u8, Failure> {
    let in_foreground = signals::in_foreground();
    let mut signals = Signals::ending()?;
    let guard = tokio::select! {
        biased;
        // A dropped attempt releases what it has acquired.
        signal = signals.next() => return Ok(by_signal(signal.as_raw())),
        acquired = acquire(redlock, options, output) => acquired?,
    };
    let Some(guard) = guard else {
        output.event("skipped", json!({ "resources": options.resources() }));
        return Ok(OK);
    };
    output.event(
        "acquired",
        json!({ "resources": options.resources(), "fence": guard.fence().get() }),
    );
    signals.pass_on_more(in_foreground)?;
    let mut child = Child::start(
        &options.command,
        &environment(options, &guard),
        in_foreground,
    )?;
    let ended = tokio::select! {
        biased;
        // Polled first: if the command ends and the lock is lost at the same moment, the lock counts as lost.
        reason = guard.lost() => Err(reason),
        status = child.attended(&mut signals, in_foreground) => Ok(status),
    };
    match ended {
        Err(reason) => Err(lost(options, reason, &mut child, output).await),
        Ok(Ok(status)) => release(guard, options, status, output).await,
        // The lock is about to be released, so the command must end.
        Ok(Err(failure)) => {
            child.end(options.grace).await;
            Err(failure)
        }
    }
}

fn environment(options: &Run, guard: &Guard) -> [(&'static str, String); 2] {
    [
        ("REDLOCK_FENCE", guard.fence().to_string()),
        ("REDLOCK_RESOURCE", options.resources().join("\n")),
    ]
}

/// Ends the command and its descendants, because the lock was lost.
async fn lost(options: &Run, reason: LossReason, child: &mut Child, output: Output) -> Failure {
    let message = format!("the lock was lost ({reason}); ending the command");
    // On another thread, because standard error may be a full pipe. The signals must not wait for it.
    let warning = std::thread::Builder::new().spawn(move || output.warn(&message));
    let has_ended = child.end(options.grace).await;
    // If no thread could be started, only the warning is missing.
    let _ = warning.map(JoinHandle::join);
    let what = if has_ended {
        "the command was ended"
    } else {
        "the command was killed and is not gone yet"
    };
    Failure::lost(&options.resources().join(", "), reason, what)
}

/// Releases the lock. Returns the command's status, unless the lock was lost before the command ended.
async fn release(guard: Guard, options: &Run, status: u8, output: Output) -> Result<u8, Failure> {
    match guard.release().await {
        Ok(()) => {}
        Err(ReleaseError::Expired(reason)) => {
            let what = format!("the command had ended by itself, with status {status}");
            let failure = Failure::lost(&options.resources().join(", "), reason, &what);
            return Err(failure.with("command_status", json!(status)));
        }
        Err(error) => output.warn(&format!("the release failed: {error}")),
    }
    output.event("released", json!({ "command_status": status }));
    Ok(status)
}
