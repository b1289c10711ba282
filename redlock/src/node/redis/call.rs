//! Encodes requests as one call of the script.

use std::time::Duration;

use redis::Cmd;

use super::script::{ACQUIRE_ALONE, EXTEND_ALONE, RELEASE_ALONE, SCRIPT};
use crate::node::Request;
use crate::node::connection::Pending;
use crate::node::request::Reading;
use crate::protocol::limits::{REMEMBER_TOKENS, millis, told_for};
use crate::protocol::resource::MAX_TTL_KEY;

/// Returns the command that carries out `requests`, in order.
pub(super) fn call(requests: &[Pending]) -> Cmd {
    let requests = || requests.iter().map(|pending| &pending.request);
    let keys = requests()
        .map(|request| request.lock_keys().len() + counters(request).len() + marks(request).len());
    let mut command = Cmd::new();
    command
        .arg("EVALSHA")
        .arg(SCRIPT.get_hash())
        .arg(keys.sum::<usize>());
    for request in requests() {
        command
            .arg(request.lock_keys())
            .arg(counters(request))
            .arg(marks(request));
    }
    match requests().next() {
        Some(request) if requests().len() == 1 && is_alone(request) => {
            add_alone(&mut command, request);
        }
        _ => {
            let mut registers = Registers::new();
            requests().for_each(|request| registers.add(&mut command, request));
        }
    }
    command
}

/// Returns the command that tells the server the longest lease of this client.
pub(super) fn tell(max_ttl: Duration) -> Cmd {
    let mut command = Cmd::new();
    command
        .arg("EVALSHA")
        .arg(SCRIPT.get_hash())
        .arg(1)
        .arg(MAX_TTL_KEY);
    command
        .arg("max_ttl")
        .arg(millis(max_ttl))
        .arg(millis(told_for(max_ttl)));
    command
}

/// Whether `request` has a fast path if it is alone in its call. The answer is then its bare reply.
pub(super) fn is_alone(request: &Request) -> bool {
    let is_quick = match request {
        Request::Acquire { span, .. } => *span == 1,
        Request::Release { keep, .. } => keep.is_zero(),
        Request::Extend { .. } => true,
        _ => false,
    };
    is_quick && request.lock_keys().len() == 1 && request.reading().is_none()
}

fn add_alone(command: &mut Cmd, request: &Request) {
    match request {
        Request::Acquire {
            claim,
            ttl,
            proposal,
            ..
        } => {
            command
                .arg(ACQUIRE_ALONE)
                .arg(claim.value())
                .arg(proposal.get())
                .arg(millis(*ttl));
        }
        Request::Extend { claim, ttl, token } => {
            command
                .arg(EXTEND_ALONE)
                .arg(claim.value())
                .arg(token.get())
                .arg(millis(*ttl));
        }
        Request::Release { claim, notify, .. } => {
            command
                .arg(RELEASE_ALONE)
                .arg(claim.value())
                .arg(u8::from(*notify));
            return;
        }
        _ => unreachable!("`is_alone` admits no others"),
    }
    let remember = request
        .claim()
        .map(|claim| claim.remember())
        .filter(|time| *time != REMEMBER_TOKENS);
    command.arg(remember.map(millis));
}

/// The names of the script's registers, and the values that they have at this point of the call.
struct Registers([(&'static str, u64); 5]);

impl Registers {
    /// The values at the beginning of a call.
    fn new() -> Self {
        Self([
            ("n", 1),
            ("ttl", 0),
            ("span", 1),
            ("notify", 1),
            ("remember", millis(REMEMBER_TOKENS)),
        ])
    }

    /// Adds an instruction that sets register `name`, unless it has this `value` already.
    fn set(&mut self, command: &mut Cmd, name: &str, value: u64) {
        let changed = self
            .0
            .iter_mut()
            .find(|(other, old)| *other == name && *old != value);
        if let Some((name, old)) = changed {
            command.arg(*name).arg(value);
            *old = value;
        }
    }

    /// Adds `request`, after instructions for the registers that it reads.
    fn add(&mut self, command: &mut Cmd, request: &Request) {
        self.set(command, "n", request.lock_keys().len() as u64);
        if let Some(claim) = request.claim().filter(|_| !counters(request).is_empty()) {
            self.set(command, "remember", millis(claim.remember()));
        }
        if let Some(Reading {
            claim,
            verb,
            token,
            time,
        }) = request.reading()
        {
            self.set(
                command,
                "notify",
                u64::from(matches!(request, Request::Release { notify: true, .. })),
            );
            command
                .arg("shared")
                .arg(verb)
                .arg(claim.value())
                .arg(token.get())
                .arg(millis(time));
            return;
        }
        match request {
            Request::Acquire {
                claim,
                ttl,
                proposal,
                span,
            } => {
                self.set(command, "ttl", millis(*ttl));
                self.set(command, "span", u64::from(*span));
                command
                    .arg("acquire")
                    .arg(claim.value())
                    .arg(proposal.get());
            }
            Request::Raise { claim, token } => {
                command.arg("raise").arg(claim.value()).arg(token.get());
            }
            Request::Extend { claim, ttl, token } => {
                self.set(command, "ttl", millis(*ttl));
                command.arg("extend").arg(claim.value()).arg(token.get());
            }
            Request::Heal { claim, ttl, token } => {
                self.set(command, "ttl", millis(*ttl));
                command.arg("heal").arg(claim.value()).arg(token.get());
            }
            Request::Release {
                claim,
                notify,
                keep: Duration::ZERO,
                ..
            } => {
                self.set(command, "notify", u64::from(*notify));
                command.arg("release").arg(claim.value());
            }
            Request::Release { claim, keep, .. } => {
                command.arg("keep").arg(claim.value()).arg(millis(*keep));
            }
            Request::Inspect { .. } => {
                command.arg("inspect");
            }
            Request::Info { .. } => {}
        }
    }
}

fn counters(request: &Request) -> &[String] {
    match request {
        Request::Release { claim, .. } if !claim.is_shared() => &[],
        request => request.claim().map_or(&[], |claim| claim.counters()),
    }
}

/// Returns the marks of waiting writers, if a reader makes the request.
fn marks(request: &Request) -> &[String] {
    request.claim().map_or(&[], |claim| claim.marks())
}
