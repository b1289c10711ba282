//! The pauses between the attempts of a waiting task.

use std::time::Duration;

use super::pauses::max_waiter_poll_interval;
use crate::clock::Moment;
use crate::failpoint::planted;
use crate::rng::Rng;
use crate::round::tie::Tie;

/// Longest pause between attempts without release notices.
const MAX_UNSUBSCRIBED_PAUSE: Duration = Duration::from_millis(100);
/// Longest pause while a quorum of nodes sends release notices. The task still polls, because
/// other Redlock clients do not publish their releases.
const MAX_SUBSCRIBED_PAUSE: Duration = Duration::from_secs(1);
/// Shortest pause: about the round trip that another client needs to finish its attempt.
pub(super) const MIN_PAUSE: Duration = Duration::from_millis(2);

/// Whether the nodes notify a waiting task when the lock is released.
#[derive(Clone, Copy)]
pub(super) enum NoticeStatus {
    /// A quorum of nodes has confirmed the subscription.
    Subscribed,
    /// The nodes send notices, but the task has no subscription yet.
    Expected,
    /// The nodes send no notices.
    Missing,
}

/// What a failed attempt learned from the nodes, which decides when to retry.
#[derive(Default)]
pub(crate) struct RetryHints {
    /// The time left on the holder's lease, if the lock is held.
    pub(crate) free_in: Option<Duration>,
    /// The tie, if rivals may have split the nodes.
    pub(crate) tie: Option<Tie>,
    /// Whether the holder's release will wake the task. Other Redlock clients send no notice, and
    /// neither does a client that has won only a minority of the nodes.
    pub(crate) expects_notice: bool,
    /// The value that holds the lock, on the first node that reports one.
    pub(crate) holder: Option<Vec<u8>>,
}

/// Exponential backoff with jitter, so that clients which collided once do not collide again
/// (<https://aws.amazon.com/blogs/architecture/exponential-backoff-and-jitter/>, "equal jitter").
pub(super) struct Backoff {
    /// The upper bound of the latest pause.
    max_pause: Duration,
    /// The value that held the lock at the last attempt, and when it was first seen.
    holder: Option<(Vec<u8>, Moment)>,
    /// How many attempts in a row have ended in a tie.
    ties: u32,
    /// How many attempts have answered a call that no release has caused.
    pub(super) answered_calls: u32,
}

impl Default for Backoff {
    fn default() -> Self {
        Self {
            max_pause: MIN_PAUSE,
            holder: None,
            ties: 0,
            answered_calls: 0,
        }
    }
}

impl Backoff {
    /// Returns how long to pause after an attempt that failed with these `retry_hints`.
    pub(super) fn pause_after_failed_attempt(
        &mut self,
        retry_hints: RetryHints,
        notices: NoticeStatus,
        now: Moment,
        rng: &Rng,
    ) -> Duration {
        if let Some(tie) = retry_hints.tie {
            if planted("ties-in-step") {
                return rng.duration_between(MIN_PAUSE, 3 * MIN_PAUSE);
            }
            let pause = tie.pause_before_retry(self.ties, rng);
            *self = Self {
                ties: self.ties.saturating_add(1),
                answered_calls: self.answered_calls,
                ..Self::default()
            };
            return pause;
        }
        self.ties = 0;
        if retry_hints.expects_notice && matches!(notices, NoticeStatus::Subscribed) {
            // Skip the short pauses. A release notice will wake the task, so quick polls would only
            // load the nodes.
            self.max_pause = self.max_pause.max(MAX_UNSUBSCRIBED_PAUSE);
        }
        self.record_holder(retry_hints.holder, now);
        self.next_pause(retry_hints.free_in, notices, now, rng)
    }

    /// Goes back to the shortest pauses, because a rival has had the lock since. Otherwise a task
    /// that keeps losing a busy lock would end up pausing for a second, and as a writer keep
    /// readers out meanwhile.
    pub(super) fn start_over(&mut self) {
        *self = Self::default();
    }

    /// Returns how long to pause after a call that no release has caused. Failed attempts send such
    /// calls, so without a pause that grows, rivals could keep waking each other into collisions.
    pub(super) fn pause_after_call(&self, round_trip: Duration, rng: &Rng) -> Duration {
        let round_trips = 2_u32.saturating_pow(self.answered_calls) - 1;
        let longest = round_trip.saturating_mul(round_trips);
        let longest = longest.min(MAX_SUBSCRIBED_PAUSE);
        rng.duration_between(longest / 2, longest)
    }

    /// Records the holder's value that an attempt found, and when that value was first seen.
    fn record_holder(&mut self, holder: Option<Vec<u8>>, now: Moment) {
        if self.holder.as_ref().map(|(value, _)| value) != holder.as_ref() {
            self.holder = holder.map(|value| (value, now));
        }
    }

    /// Returns the next pause, cutting it short so that it ends just after the holder's lease
    /// expires in `free_in`.
    fn next_pause(
        &mut self,
        free_in: Option<Duration>,
        notices: NoticeStatus,
        now: Moment,
        rng: &Rng,
    ) -> Duration {
        let longest = match (notices, &self.holder) {
            (NoticeStatus::Subscribed, _) => MAX_SUBSCRIBED_PAUSE,
            (NoticeStatus::Missing, Some((_, since))) => {
                max_waiter_poll_interval(now.since(*since))
            }
            (NoticeStatus::Missing | NoticeStatus::Expected, _) => MAX_UNSUBSCRIBED_PAUSE,
        };
        self.max_pause = (self.max_pause * 3).min(longest);
        let pause = rng.duration_between(self.max_pause / 2, self.max_pause);
        free_in.map_or(pause, |free_in| {
            pause.min(free_in.saturating_add(MIN_PAUSE))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    #[test]
    fn retry_backoff_grows_with_jitter_and_stays_within_its_bounds() {
        let now = Clock::System.now();
        for (notices, longest) in [
            (NoticeStatus::Expected, MAX_UNSUBSCRIBED_PAUSE),
            (NoticeStatus::Subscribed, MAX_SUBSCRIBED_PAUSE),
        ] {
            let mut backoff = Backoff::default();
            let pauses: Vec<_> = (0..200)
                .map(|_| backoff.next_pause(None, notices, now, &Rng::System))
                .collect();
            assert!(
                pauses
                    .iter()
                    .all(|pause| (MIN_PAUSE..=longest).contains(pause))
            );
            assert!(pauses.iter().any(|pause| *pause > longest / 3), "they grow");
            assert!(
                pauses.windows(2).any(|pair| pair[0] != pair[1]),
                "they have jitter"
            );
        }
    }

    #[test]
    fn retry_backoff_is_cut_short_when_the_holders_lease_is_about_to_expire() {
        let (mut backoff, now) = (Backoff::default(), Clock::System.now());
        let free_in = Some(Duration::from_millis(1));
        for _ in 0..50 {
            let pause = backoff.next_pause(free_in, NoticeStatus::Subscribed, now, &Rng::System);
            assert!(pause <= Duration::from_millis(3));
        }
    }
}
