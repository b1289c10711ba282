//! Tells a connection whether the Sentinels still confirm its server, or else whether a replica
//! follows it.

use std::sync::Arc;

use futures_util::future::OptionFuture;
use redis::Value;
use tokio::sync::watch;
use tokio::time::timeout;

use super::board::{Board, INTERVAL, Report};
use super::discovery::Choice;
use super::replicas::{FEWEST_SENTINELS, Replicas};
use super::tally::Tally;
use super::warnings::{self, Support};
use crate::clock::{Clock, Moment};
use crate::failpoint::planted;
use crate::node::connection::{Call, CallError};
use crate::node::primary::{CONFIRMATION, Primary, Standing};
use crate::node::redis::introspect;
use crate::node::redis::patience::{LONGEST_GAP, TICK};
use crate::node::redis::session::{Sender, is_never_allowed};

/// Follows the votes on the server of one connection.
pub(super) struct Follower {
    board: Arc<Board>,
    choice: Choice,
    standing: Standing,
    /// Whether the client has connected without a majority, and none has agreed since.
    awaits_agreement: bool,
    /// Whether rule 5 applies: the URL has enough Sentinels, and `INFO` has not been forbidden.
    checks_replicas: bool,
    /// Sends a command over the locks' connection.
    send: Sender,
    replicas: Replicas,
    /// The open question about the replicas.
    question: Option<Call<Value>>,
}

impl Follower {
    /// Returns the chosen server, and the task that keeps its standing up to date.
    pub(super) fn start(
        board: Arc<Board>,
        choice: Choice,
        send: Sender,
    ) -> (Primary, impl Future<Output = ()>) {
        let mut reports = board.reports.subscribe();
        let replicas = Replicas::new(&board.standing.lock(), Clock::System.now());
        let mut follower = Self {
            checks_replicas: board.url.sentinels.len() >= FEWEST_SENTINELS,
            board,
            choice,
            standing: Standing::default(),
            awaits_agreement: false,
            send,
            replicas,
            question: None,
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
            short_down_after: warnings::short_down_after(&reports.borrow()),
            standing,
        };
        let following = async move {
            while follower.standing.successor.is_none() {
                tokio::select! {
                    biased;
                    Some(answer) = OptionFuture::from(follower.question.as_mut()) => {
                        follower.note_replicas(&answer, Clock::System.now());
                    }
                    _ = timeout(TICK, reports.changed()) => {}
                }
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
            let until = asked_at.after(CONFIRMATION);
            standing.confirm_until(until);
            if now <= until {
                self.replicas.forget();
            }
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
        let support = if choice.patience.is_over(now) && standing.successor.is_none() {
            self.go_on_without_majority(now)
        } else {
            Support::Majority
        };
        self.standing.is_cut_off = support == Support::CutOff;
        self.board.standing.lock().clone_from(&self.standing);
        warnings::update(&self.board, reports, &self.choice.addresses, support);
        confirmed_at.is_some()
    }

    fn go_on_without_majority(&mut self, now: Moment) -> Support {
        if !self.checks_replicas || planted("replicas-not-checked") {
            // Responses count unconfirmed. But that ends with a pause of the client, during which
            // the Sentinels may have switched.
            self.standing.confirmed_until = Some(now.after(LONGEST_GAP));
            return Support::Unchecked;
        }
        if self.replicas.ask(self.standing.confirmed_until, now) {
            self.question = Some((self.send)(introspect::replicas_question()));
        }
        if self.replicas.are_missing(now) {
            Support::CutOff
        } else {
            Support::Replica
        }
    }

    fn note_replicas(&mut self, answer: &Result<Value, CallError>, now: Moment) {
        self.question = None;
        self.checks_replicas = !is_never_allowed(answer);
        let is_good = answer.as_ref().is_ok_and(introspect::is_followed);
        match self.replicas.answer(is_good, now) {
            Some(until) => self.standing.confirm_until(until),
            // After a cut, new connections reach the Sentinels sooner than the old ones do.
            None => self.board.connecting.send_replace(()),
        }
    }
}
