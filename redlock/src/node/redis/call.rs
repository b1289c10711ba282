//! Encodes requests as one call of the script. The head of `lock.lua` describes the encoding.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use redis::{Cmd, RedisWrite as _, Value};

use super::script::{PLAIN_SCRIPT, Script};
use crate::node::connection::{Call, PendingRequest};
use crate::node::marker::{Comparison, ExpectedMarker};
use crate::node::request::Request;
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::{millis_rounded_up, reported_max_ttl_lifetime};
use crate::protocol::resource::MAX_TTL_KEY;
use crate::protocol::waiters::Place;

/// Sends one command over a connection.
pub(super) type CommandSender = Arc<dyn Fn(Cmd) -> Call<Value> + Send + Sync>;

/// Estimates of a request's size, used to preallocate a command so that it rarely has to grow.
const ESTIMATED_ARGUMENTS_PER_REQUEST: usize = 5;
const ESTIMATED_BYTES_PER_REQUEST: usize = 192;

/// The request codes. Each tells the script that a request's parameters follow in the arguments,
/// repeat the last ones given, or are [`RequestParams::RELEASE`] or
/// [`RequestParams::QUIET_RELEASE`].
const CODE_NEW_PARAMS: u8 = b't';
const CODE_SAME_PARAMS: u8 = b's';
const CODE_RELEASE: u8 = b'r';
const CODE_QUIET_RELEASE: u8 = b'q';

/// The keys of the floor and of its timer. No counter has these names, because they lack a hash
/// tag.
///
/// NOTE: they must be in two slots, so that even a cluster of one shard rejects them.
const FLOOR_KEYS: [&str; 2] = ["redlock:fence:floor", "redlock:fence:timer"];

/// A key that never exists, because no lock name has it as its counter.
pub(super) const PROBE_KEY: &str = "redlock:fence:";

/// Returns the key of the marker in `database`. The number is part of the name, so that `SWAPDB`
/// leaves the database without its marker.
pub(super) fn marker_key(database: i64) -> String {
    format!("redlock:fence:marker:{database}")
}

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
    /// They do, and requests with a place use the lists of waiters.
    WithLists,
    /// They do, but this connection cannot receive notices, and so would miss its turn in a list.
    WithoutLists,
    Omitted,
}

/// Which servers accept a report of `max_ttl`.
#[derive(Clone, Copy)]
pub(super) enum ReportTo {
    AnyServer,
    /// A server with hash slots rejects the report. Its `SET` would make that server a used one,
    /// before the client knows how to check the marker there.
    ServerWithPlainMarker,
}

/// Returns the command that runs `requests`, in order. It leaves out the `floor` if no request
/// needs it. With a `marker` and its key, nothing runs unless the node still has that marker.
pub(super) fn encode_script_call(
    script: &Script,
    requests: &[PendingRequest],
    floor: FloorMode,
    notices: NoticeMode,
    marker: Option<(&str, ExpectedMarker)>,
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
    let own_key_count = floor_keys.len() + usize::from(marker.is_some());
    let mut command = start_evalsha_command(script, count, key_count + own_key_count);
    for key in keys().flatten() {
        command.write_arg(key.as_bytes());
    }
    command.arg(marker.as_ref().map(|(key, _)| key));
    command.arg(floor_keys);
    let request_codes =
        encode_request_codes(requests().map(|request| RequestParams::of(request, notices)));
    command.write_arg(&request_codes);
    command.write_arg_fmt(floor);
    for (request, code) in requests().zip(request_codes) {
        if code == CODE_NEW_PARAMS {
            command.write_arg_fmt(RequestParams::of(request, notices));
        }
        command.arg(request.claim().map(|claim| claim.value()));
        command.arg(token_of(request).map(FencingToken::get));
    }
    if let Some((_, marker)) = marker {
        command.write_arg(&marker.value);
        command.arg(match marker.comparison {
            Comparison::Value => "marker",
            Comparison::Evictions => "evictions",
            Comparison::Facts => "facts",
        });
    }
    command
}

/// Returns the command that checks the marker at `key`.
///
/// It also names a key in another slot. A server with hash slots therefore rejects the check, just
/// as it would reject a lock that carries the marker.
pub(super) fn check_marker_command(key: &str, known: Option<&[u8]>) -> Cmd {
    let mut command = start_evalsha_command(&PLAIN_SCRIPT, 1, 2);
    command.arg(key).arg(PROBE_KEY);
    command.write_arg(&[CODE_NEW_PARAMS]);
    command.write_arg_fmt(FloorMode::Ignored);
    command.write_arg_fmt(RequestParams::new("marker"));
    command.arg(rand::random::<u64>());
    command.write_arg(known.unwrap_or_default());
    command
}

/// Returns the command that reports this client's longest lease to the server. If `max_ttl` is
/// zero, the command only reads what other clients have reported.
pub(super) fn report_max_ttl_command(max_ttl: Duration, servers: ReportTo) -> Cmd {
    let keys = match servers {
        ReportTo::AnyServer => &[MAX_TTL_KEY][..],
        ReportTo::ServerWithPlainMarker => &[MAX_TTL_KEY, PROBE_KEY],
    };
    let mut command = start_evalsha_command(&PLAIN_SCRIPT, 1, keys.len());
    command.arg(keys);
    command.write_arg(&[CODE_NEW_PARAMS]);
    command.write_arg_fmt(FloorMode::Ignored);
    command.write_arg_fmt(RequestParams {
        ttl: reported_max_ttl_lifetime(max_ttl),
        ..RequestParams::new("max_ttl")
    });
    command.arg(millis_rounded_up(max_ttl));
    command
}

/// Returns a call that names the floor's keys but has no requests, so it changes nothing.
pub(super) fn floor_probe_command() -> Cmd {
    let mut command = start_evalsha_command(&PLAIN_SCRIPT, 0, FLOOR_KEYS.len());
    command.arg(&FLOOR_KEYS[..]).arg("");
    command.write_arg_fmt(FloorMode::Ignored);
    command
}

pub(super) fn start_evalsha_command(script: &Script, requests: usize, keys: usize) -> Cmd {
    let mut command = Cmd::with_capacity(
        (requests + 2) * ESTIMATED_ARGUMENTS_PER_REQUEST,
        (requests + 2) * ESTIMATED_BYTES_PER_REQUEST,
    );
    command.arg("EVALSHA").arg(&script.hash).arg(keys);
    command
}

/// Returns a one-letter code for each request, which tells the script where to find its parameters.
fn encode_request_codes(params: impl Iterator<Item = RequestParams>) -> Vec<u8> {
    let mut last_given = None;
    let code = |params| {
        if params == RequestParams::RELEASE {
            CODE_RELEASE
        } else if params == RequestParams::QUIET_RELEASE {
            CODE_QUIET_RELEASE
        } else if last_given.as_ref() == Some(&params) {
            CODE_SAME_PARAMS
        } else {
            last_given = Some(params);
            CODE_NEW_PARAMS
        }
    };
    params.map(code).collect()
}

/// Returns the lock keys of a request, and the counters and waiting-writer keys that it needs.
fn keys_of(request: &Request) -> [&[String]; 3] {
    match (request, request.claim()) {
        (Request::Release { .. }, Some(claim)) => [claim.keys(), &[], &[]],
        (Request::Acquire { .. }, Some(claim)) => [claim.keys(), claim.counters(), claim.marks()],
        // Only an acquire needs the waiting-writer keys (`marks`). Leave them out here, because
        // they seldom exist, and a cluster that is moving a slot rejects a call with a missing key.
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
        Request::Release { .. }
        | Request::Inspect { .. }
        | Request::Info { .. }
        | Request::CheckMarker { .. } => None,
    }
}

/// The part of a request that most requests of a call have in common.
#[derive(PartialEq, Eq)]
struct RequestParams {
    operation: &'static str,
    place: Option<Place>,
    /// The number of lock keys.
    count: usize,
    ttl: Duration,
    /// How many tokens to reserve.
    span: u32,
    /// How long a long counter lives.
    remember: Duration,
    notify: bool,
}

impl RequestParams {
    /// The release of one key, with and without a notice. NOTE: `lock.lua` has the same parameters,
    /// as `RELEASE_PARAMS` and `QUIET_PARAMS`.
    const RELEASE: Self = Self {
        notify: true,
        ..Self::QUIET_RELEASE
    };
    const QUIET_RELEASE: Self = Self::new("release");

    const fn new(operation: &'static str) -> Self {
        Self {
            operation,
            place: None,
            count: 1,
            ttl: Duration::ZERO,
            span: 0,
            remember: Duration::ZERO,
            notify: false,
        }
    }

    fn of(request: &Request, notices: NoticeMode) -> Self {
        let mut params = Self::new(operation_name(request));
        params.place = request.place().filter(|_| notices == NoticeMode::WithLists);
        params.count = request.lock_keys().len();
        // Set `remember`, the lifetime of the fencing counters, only if the request uses counters.
        // A release uses none, and gets the code `r` or `q` only if its `remember` is zero.
        if let (Some(claim), [_, [_, ..], _]) = (request.claim(), keys_of(request)) {
            params.remember = claim.remember();
        }
        match request {
            Request::Acquire {
                claim, ttl, span, ..
            } => {
                params.ttl = *ttl;
                params.span = if claim.is_shared() { 1 } else { *span };
            }
            Request::Extend { ttl, .. } | Request::Heal { ttl, .. } => params.ttl = *ttl,
            Request::Release { keep, notify, .. } => {
                params.ttl = *keep;
                params.notify = *notify && notices != NoticeMode::Omitted;
            }
            Request::Raise { .. }
            | Request::Inspect { .. }
            | Request::Info { .. }
            | Request::CheckMarker { .. } => {}
        }
        params
    }
}

impl fmt::Display for RequestParams {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(place) = self.place {
            write!(f, "{place}@")?;
        }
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
        // The last two only complete the match, because they have commands of their own.
        Request::Inspect { .. } | Request::Info { .. } | Request::CheckMarker { .. } => "inspect",
    }
}
