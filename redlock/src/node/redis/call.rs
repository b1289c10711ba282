//! Encodes requests as one call of the script. The head of `lock.lua` describes the encoding.

use std::fmt;
use std::time::Duration;

use redis::{Cmd, RedisWrite as _};

use super::script::SCRIPT;
use crate::node::connection::PendingRequest;
use crate::node::request::Request;
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::{millis_rounded_up, reported_max_ttl_lifetime};
use crate::protocol::resource::MAX_TTL_KEY;

/// Estimates of a request's size, used to preallocate a command so that it rarely has to grow.
const ESTIMATED_ARGUMENTS_PER_REQUEST: usize = 5;
const ESTIMATED_BYTES_PER_REQUEST: usize = 192;

/// The letters of the plan. Each tells the script that a request's terms follow in the arguments,
/// repeat the last ones given, or are [`RequestTerms::RELEASE`] or [`RequestTerms::QUIET_RELEASE`].
const PLAN_NEW_TERMS: u8 = b't';
const PLAN_SAME_TERMS: u8 = b's';
const PLAN_RELEASE: u8 = b'r';
const PLAN_QUIET_RELEASE: u8 = b'q';

/// The keys of the floor and of its timer. No counter has these names, because they lack a hash
/// tag.
///
/// NOTE: they must be in two slots, so that even a cluster of one shard rejects them.
const FLOOR_KEYS: [&str; 2] = ["redlock:fence:floor", "redlock:fence:timer"];

/// What a call does with the server's floor.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FloorMode {
    Ignored,
    /// The call grants only tokens above the floor, and uses long counters.
    Obeyed,
    /// The call obeys the floor, raises the high-water mark to this time of day, and uses short
    /// counters.
    Raised(u64),
}

impl fmt::Display for FloorMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ignored => Ok(()),
            Self::Obeyed => f.write_str("-"),
            Self::Raised(time) => write!(f, "{time:016}"),
        }
    }
}

/// Whether the releases of a call publish the notices that they ask for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NoticeMode {
    Published,
    Omitted,
}

/// Returns the command that runs `requests`, in order. It leaves out the `floor` if no request
/// needs it.
pub(super) fn encode_script_call(
    requests: &[PendingRequest],
    floor: FloorMode,
    notices: NoticeMode,
) -> Cmd {
    let count = requests.len();
    let requests = || requests.iter().map(|pending| &pending.request);
    let needs_floor = floor != FloorMode::Ignored && requests().any(Request::uses_counters);
    let (floor, floor_keys) = if needs_floor {
        (floor, &FLOOR_KEYS[..])
    } else {
        (FloorMode::Ignored, &[][..])
    };
    let keys = || requests().flat_map(keys_of);
    let key_count: usize = keys().map(<[String]>::len).sum();
    let mut command = start_evalsha_command(count, key_count + floor_keys.len());
    for key in keys().flatten() {
        command.write_arg(key.as_bytes());
    }
    command.arg(floor_keys);
    let plan = encode_plan(requests().map(|request| RequestTerms::of(request, notices)));
    command.write_arg(&plan);
    command.write_arg_fmt(floor);
    for (request, letter) in requests().zip(plan) {
        if letter == PLAN_NEW_TERMS {
            command.write_arg_fmt(RequestTerms::of(request, notices));
        }
        command.arg(request.claim().map(|claim| claim.value()));
        command.arg(token_of(request).map(FencingToken::get));
    }
    command
}

/// Returns the command that reports this client's longest lease to the server. If `max_ttl` is
/// zero, the command only reads what other clients have reported.
pub(super) fn report_max_ttl_command(max_ttl: Duration) -> Cmd {
    let mut command = start_evalsha_command(1, 1);
    command.arg(MAX_TTL_KEY);
    command.write_arg(&[PLAN_NEW_TERMS]);
    command.write_arg_fmt(FloorMode::Ignored);
    command.write_arg_fmt(RequestTerms {
        ttl: reported_max_ttl_lifetime(max_ttl),
        ..RequestTerms::new("max_ttl")
    });
    command.arg(millis_rounded_up(max_ttl));
    command
}

/// Returns a call that names the floor's keys but has no requests, so it changes nothing.
pub(super) fn floor_probe_command() -> Cmd {
    let mut command = start_evalsha_command(0, FLOOR_KEYS.len());
    command.arg(&FLOOR_KEYS[..]).arg("");
    command.write_arg_fmt(FloorMode::Ignored);
    command
}

fn start_evalsha_command(requests: usize, keys: usize) -> Cmd {
    let mut command = Cmd::with_capacity(
        (requests + 1) * ESTIMATED_ARGUMENTS_PER_REQUEST,
        (requests + 1) * ESTIMATED_BYTES_PER_REQUEST,
    );
    command.arg("EVALSHA").arg(SCRIPT.get_hash()).arg(keys);
    command
}

/// Returns the plan: one letter for each request, which tells the script where to find its terms.
fn encode_plan(terms: impl Iterator<Item = RequestTerms>) -> Vec<u8> {
    let mut last_given = None;
    let letter = |terms| {
        if terms == RequestTerms::RELEASE {
            PLAN_RELEASE
        } else if terms == RequestTerms::QUIET_RELEASE {
            PLAN_QUIET_RELEASE
        } else if last_given.as_ref() == Some(&terms) {
            PLAN_SAME_TERMS
        } else {
            last_given = Some(terms);
            PLAN_NEW_TERMS
        }
    };
    terms.map(letter).collect()
}

/// Returns the lock keys of a request, and the counters and marks that its operation needs.
fn keys_of(request: &Request) -> [&[String]; 3] {
    match (request, request.claim()) {
        (Request::Release { .. }, Some(claim)) => [claim.keys(), &[], &[]],
        (Request::Acquire { .. }, Some(claim)) => [claim.keys(), claim.counters(), claim.marks()],
        // Only an acquire needs the marks, the keys that waiting writers set. Leave them out here,
        // because they seldom exist, and a cluster that is moving a slot rejects a call with a
        // missing key.
        (_, Some(claim)) => [claim.keys(), claim.counters(), &[]],
        (_, None) => [request.lock_keys(), &[], &[]],
    }
}

/// Returns the token of a request, if its operation has one.
fn token_of(request: &Request) -> Option<FencingToken> {
    match request {
        Request::Acquire { proposal, .. } => Some(*proposal),
        Request::Raise { token, .. }
        | Request::Extend { token, .. }
        | Request::Heal { token, .. } => Some(*token),
        Request::Release { .. } | Request::Inspect { .. } | Request::Info { .. } => None,
    }
}

/// The part of a request that most requests of a call have in common.
#[derive(PartialEq, Eq)]
struct RequestTerms {
    operation: &'static str,
    /// The number of lock keys.
    count: usize,
    ttl: Duration,
    /// How many tokens to reserve.
    span: u32,
    /// How long a long counter lives.
    remember: Duration,
    notify: bool,
}

impl RequestTerms {
    /// The usual release, with and without a notice. NOTE: `lock.lua` has the same terms, as
    /// `RELEASE_TERMS` and `QUIET_TERMS`.
    const RELEASE: Self = Self {
        notify: true,
        ..Self::QUIET_RELEASE
    };
    const QUIET_RELEASE: Self = Self::new("release");

    const fn new(operation: &'static str) -> Self {
        Self {
            operation,
            count: 1,
            ttl: Duration::ZERO,
            span: 0,
            remember: Duration::ZERO,
            notify: false,
        }
    }

    fn of(request: &Request, notices: NoticeMode) -> Self {
        let mut terms = Self::new(operation_name(request));
        terms.count = request.lock_keys().len();
        // Set `remember`, the lifetime of the fencing counters, only if the request uses counters.
        // The usual release uses none, and must equal `RequestTerms::RELEASE`, where `remember` is
        // zero.
        if let (Some(claim), [_, [_, ..], _]) = (request.claim(), keys_of(request)) {
            terms.remember = claim.remember();
        }
        match request {
            Request::Acquire {
                claim, ttl, span, ..
            } => {
                terms.ttl = *ttl;
                terms.span = if claim.is_shared() { 1 } else { *span };
            }
            Request::Extend { ttl, .. } | Request::Heal { ttl, .. } => terms.ttl = *ttl,
            Request::Release { keep, notify, .. } => {
                terms.ttl = *keep;
                terms.notify = *notify && notices == NoticeMode::Published;
            }
            Request::Raise { .. } | Request::Inspect { .. } | Request::Info { .. } => {}
        }
        terms
    }
}

impl fmt::Display for RequestTerms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {} {} {} {} {}",
            self.operation,
            self.count,
            millis_rounded_up(self.ttl),
            self.span,
            millis_rounded_up(self.remember),
            u8::from(self.notify)
        )
    }
}

/// Returns the name of the operation that applies `request`.
fn operation_name(request: &Request) -> &'static str {
    let is_reader = request.claim().is_some_and(|claim| claim.is_shared());
    match request {
        Request::Acquire { .. } if is_reader => "join",
        Request::Raise { .. } | Request::Extend { .. } if is_reader => "renew",
        Request::Heal { .. } if is_reader => "rejoin",
        Request::Release { .. } if is_reader => "leave",
        Request::Acquire { .. } => "acquire",
        Request::Raise { .. } => "raise",
        Request::Extend { .. } => "extend",
        Request::Heal { .. } => "heal",
        Request::Release { keep, .. } if keep.is_zero() => "release",
        Request::Release { .. } => "shorten",
        // `Info` only completes the match: it is sent as a command of its own, and never in a call.
        Request::Inspect { .. } | Request::Info { .. } => "inspect",
    }
}
