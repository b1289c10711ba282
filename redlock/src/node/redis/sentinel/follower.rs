//! Tells a connection whether the Sentinels still confirm its server.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::timeout;

use super::board::{Board, INTERVAL, Report};
use super::discovery::Choice;
use super::patience::{LONGEST_GAP, TICK};
use super::tally::Tally;
use super::warnings;
use crate::clock::{Clock, Moment};
use crate::failpoint::planted;
use crate::node::primary::{CONFIRMATION, Primary, Standing};

/// Follows the votes on the server of one connection.
pub(super) struct Follower {
    board: Arc<Board>,
    choice: Choice,
    standing: Standing,
    /// Whether the client has connected without a majority, and none has agreed since.
    awaits_agreement: bool,
}

impl Follower {
    /// Returns the chosen server, and the task that keeps its standing up to date.
    pub(super) fn start(board: Arc<Board>, choice: Choice) -> (Primary, impl Future<Output = ()>) {
        let mut reports = board.reports.subscribe();
        let mut follower = Self {
            board,
            choice,
            standing: Standing::default(),
            awaits_agreement: false,
        };
        let has_majority = follower.update(&reports.borrow_and_update(), Clock::System.now());
        follower.awaits_agreement = !has_majority;
        let (sender, standing) = watch::channel(follower.standing.clone());
        let primary = Primary {
            addresses: follower
                .choice
                .addresses
                .iter()
                .map(ToString::to_string)
                .collect(),
            age: follower.choice.age,
            standing,
        };
        let following = async move {
            while follower.standing.successor.is_none() {
                let _ = timeout(TICK, reports.changed()).await;
                follower.update(&reports.borrow_and_update(), Clock::System.now());
                if *sender.borrow() != follower.standing {
                    sender.send_replace(follower.standing.clone());
                }
            }
        };
        (primary, following)
    }

    /// Updates the standing and the warnings. Returns whether a majority names the server.
    fn update(&mut self, reports: &[Report], now: Moment) -> bool {
        let Self {
            choice, standing, ..
        } = self;
        let tally = Tally::new(reports, |vote| vote.asked_at >= choice.since);
        let confirmed_at = tally.confirmed_at(&choice.addresses);
        let confirmed_at = confirmed_at.or(planted("sentinels-asked-once").then_some(now));
        if let Some(asked_at) = confirmed_at {
            let until = Some(asked_at.after(CONFIRMATION));
            standing.confirmed_until = standing.confirmed_until.max(until);
            // The wait for a majority begins with the next question.
            choice.patience.not_before(asked_at.after(INTERVAL));
            if std::mem::take(&mut self.awaits_agreement) {
                standing.agreed_at = Some(now);
            }
        } else if self.awaits_agreement {
            // The Sentinels were divided when the client connected. Another connection helps only
            // if they agree now.
            standing.successor = tally.winner().map(ToString::to_string);
        } else {
            let other = tally.majority_against(&choice.addresses);
            standing.successor = other.map(ToString::to_string);
        }
        standing.is_disputed = confirmed_at.is_none() && tally.disputes(&choice.addresses);
        let goes_on_alone = choice.patience.is_over(now) && standing.successor.is_none();
        if goes_on_alone {
            // Without a majority, responses count unconfirmed. But that ends with a pause of the
            // client, during which the Sentinels may have switched.
            standing.confirmed_until = Some(now.after(LONGEST_GAP));
        }
        warnings::update(&self.board, reports, &choice.addresses, goes_on_alone);
        confirmed_at.is_some()
    }
}
