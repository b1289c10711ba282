//! The client's part of a shard's restart guard: the arguments that `shard.lua` needs with a call.

pub(super) mod replies;

use std::sync::Arc;
use std::time::Duration;

use redis::{Cmd, Value};
use tokio::time::Instant;

use super::call::start_evalsha_command;
use super::cluster::{argument_at, key_slot};
use super::script::SHARD_SCRIPT;
use crate::mutex::Mutex;
use crate::node::marker::FACT_COMPARISON_INTERVAL;
use crate::node::shards::ShardGuard;
use crate::protocol::fencing::COUNTER_KEY_PREFIX;
use crate::protocol::limits::millis_rounded_up;

/// How many copies a marker has. With a single one, most reshardings would pause a shard.
const COPY_COUNT: usize = 8;

/// For how long after a comparison of the facts has passed, calls may skip it while the next one is
/// still in flight.
const PASSED_COMPARISON_TTL: Duration = Duration::from_millis(100);

/// Hash tags of slots that one shard owns. They are the lowest such integers, so that all clients
/// choose the same ones.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Tags {
    /// The tags of the marker's copies, separated by spaces.
    copies: String,
    /// A further tag.
    other: String,
}

impl Tags {
    /// Returns the tags of the shard that `owns` these slots. It must own at least one.
    pub(super) fn of_shard(owns: impl Fn(u16) -> bool) -> Arc<Self> {
        let integers = (0..u32::MAX).map(|number| number.to_string());
        let mut tags = integers.filter(|tag| owns(key_slot(tag)));
        let copies = Vec::from_iter(tags.by_ref().take(COPY_COUNT));
        Arc::new(Self {
            copies: copies.join(" "),
            other: tags.next().unwrap_or_default(),
        })
    }

    /// Returns a key of the shard in another slot than the copies. A check that declares it fails
    /// wherever a lock would, such as on a service that confines a script to one slot.
    pub(super) fn other_key(&self) -> String {
        format!("{COUNTER_KEY_PREFIX}{{{}}}", self.other)
    }
}

/// Returns a call that checks the shard of `key`. `known` is the server that the client has last
/// seen at its address, if it is the node's only one.
pub(super) fn check_command(key: &str, guard: ShardGuard, known: Option<&[u8]>) -> Cmd {
    let mut command = start_evalsha_command(&SHARD_SCRIPT, 0, 1);
    command.arg(key).arg("").arg("");
    command.arg(millis_rounded_up(guard.announced_length));
    command.arg(known.unwrap_or_default());
    command
}

/// How much of the marker the script looks at. `shard.lua` describes each level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Level {
    First,
    Refresh,
    Full,
    Quick,
    Uptime,
}

/// What a call of the shard's script is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Requests,
    Check,
}

impl Purpose {
    fn of(call: &Cmd) -> Self {
        // A check has one key, followed by no request codes. Other calls have a second key there.
        if argument_at(call, 4) == Some("") {
            Self::Check
        } else {
            Self::Requests
        }
    }
}

/// What a client remembers about its calls to one server with hash slots.
#[derive(Default)]
pub(super) struct Shard {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The tags of the last call that reached a marker. After slots have moved, only these may
    /// still lead to a current copy.
    tags: Option<Arc<Tags>>,
    /// When the last call that compares all facts was sent, and when the last one passed.
    compared_at: Option<Instant>,
    passed_at: Option<Instant>,
}

/// A call in flight, for [`Shard::note_response`].
pub(super) struct GuardedCall {
    level: Level,
    tags: Arc<Tags>,
}

impl Shard {
    /// Appends the arguments for the guard to `command`.
    pub(super) fn add_guard(
        &self,
        command: &mut Cmd,
        guard: ShardGuard,
        tags: Arc<Tags>,
    ) -> GuardedCall {
        let mut state = self.state.lock();
        let level = if guard.ignores_lost_keys {
            Level::Uptime
        } else {
            state.choose_level(Purpose::of(command), &tags, Instant::now())
        };
        match &state.tags {
            Some(last) if *last != tags => command.arg(format!("{} {}", tags.copies, last.copies)),
            _ => command.arg(&tags.copies),
        };
        command.arg(millis_rounded_up(guard.length));
        command.arg(match level {
            Level::First => "first",
            Level::Refresh => "refresh",
            Level::Full => "full",
            Level::Quick => "quick",
            Level::Uptime => "uptime",
        });
        GuardedCall { level, tags }
    }

    /// Notes the script's `response` to `call`, which is `None` if the call has failed.
    pub(super) fn note_response(&self, call: GuardedCall, response: Option<&Value>) {
        if response.is_none_or(replies::lacks_marker) {
            self.forget_comparison();
        } else if call.level != Level::Quick {
            let mut state = self.state.lock();
            state.tags = Some(call.tags);
            state.passed_at = Some(Instant::now());
        }
    }

    /// Whether a call has ever found or written the server's marker.
    pub(super) fn has_reached_marker(&self) -> bool {
        self.state.lock().tags.is_some()
    }

    /// Makes calls compare all facts until one passes, because the server may be another one now.
    pub(super) fn forget_comparison(&self) {
        self.state.lock().passed_at = None;
    }
}

impl State {
    fn choose_level(&mut self, purpose: Purpose, tags: &Arc<Tags>, now: Instant) -> Level {
        let is_within = |at: Option<Instant>, time| at.is_some_and(|at| now - at < time);
        let has_just_compared = is_within(self.compared_at, FACT_COMPARISON_INTERVAL)
            && is_within(self.passed_at, PASSED_COMPARISON_TTL);
        let level = match &self.tags {
            None => Level::First,
            Some(last) if purpose == Purpose::Check || last != tags => Level::Refresh,
            Some(_) if has_just_compared => return Level::Quick,
            Some(_) => Level::Full,
        };
        self.compared_at = Some(now);
        level
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shards_tags_are_the_lowest_integers_that_hash_to_its_slots() {
        let all = Tags::of_shard(|_| true);
        assert_eq!([all.copies.as_str(), &all.other], ["0 1 2 3 4 5 6 7", "8"]);
        let first_of_three = Tags::of_shard(|slot| slot <= 5460);
        assert!(
            first_of_three.copies.starts_with("3 7 "),
            "{first_of_three:?}"
        );
        let lone = Tags::of_shard(|slot| slot == 7365);
        assert_eq!(
            Vec::from_iter(lone.copies.split(' ').map(key_slot)),
            [7365; 8]
        );
    }

    #[test]
    fn a_call_skips_the_facts_only_right_after_a_comparison_and_while_comparisons_pass() {
        let (tags, start) = (Tags::of_shard(|_| true), Instant::now());
        let mut state = State::default();
        let level_at = |state: &mut State, millis| {
            state.choose_level(
                Purpose::Requests,
                &tags,
                start + Duration::from_millis(millis),
            )
        };
        assert_eq!(level_at(&mut state, 0), Level::First);
        (state.tags, state.passed_at) = (Some(Arc::clone(&tags)), Some(start));
        for (millis, expected) in [
            (4, Level::Quick),
            (5, Level::Full),
            (6, Level::Quick),
            // After a pause, the first comparison may fail, so the calls behind it must not skip.
            (1000, Level::Full),
            (1001, Level::Full),
        ] {
            assert_eq!(level_at(&mut state, millis), expected, "{millis} ms");
        }
    }
}
