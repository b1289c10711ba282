//! The conformance suite: the rules that every [`Node`] must follow.
//!
//! Run it in a test against your own node implementation, and it panics at the first broken rule.
//! Each run uses fresh keys, so it can share a server with other tests.

mod sharing;

use std::assert_matches;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use crate::error::{Cause, NodeError};
use crate::node::{KeyState, Node, Reply, Request, Responder, Role};
use crate::protocol::fencing::FencingToken;
use crate::protocol::lock_value::new_lock_value;
use crate::protocol::resource::Claim;

const TTL: Duration = Duration::from_secs(30);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// A token far ahead of the time of day. A smaller one may be below the floor of a server that
/// other clients use.
const FUTURE_TOKEN: FencingToken = FencingToken::new(1 << 52).unwrap();

/// Checks every rule of the [`Node`] contract that can be observed from a single process.
///
/// # Panics
///
/// Panics if a rule is broken, with a message that names the rule.
pub async fn conformance(node: impl Node) {
    let suite = Suite {
        node: Box::new(node),
    };
    suite.grants_only_what_is_free().await;
    suite.takes_several_keys_or_none().await;
    suite.extends_only_what_is_held().await;
    suite.never_shortens_a_lease().await;
    suite.releases_only_its_own().await;
    suite.keeps_released_keys_for_a_time().await;
    suite.tells_who_holds().await;
    suite.grants_ever_larger_tokens().await;
    suite.records_tokens_only_for_holders().await;
    suite.heals_only_free_keys().await;
    suite.reports_run_id_and_role().await;
    suite.keeps_the_order_of_requests().await;
    suite.applies_abandoned_requests().await;
    suite.lets_keys_expire().await;
    suite.shares_among_readers_only().await;
    suite.ends_readers_one_by_one().await;
    suite.lets_waiting_writers_go_first().await;
}

/// Sends a request immediately, and returns a future that waits for the response. This is meant for
/// tests that examine a single node.
///
/// # Errors
///
/// Returns any error that the node responds with.
pub fn ask<N: Node + ?Sized>(
    node: &N,
    request: Request,
) -> impl Future<Output = Result<Reply, NodeError>> + use<N> {
    let (sender, receiver) = oneshot::channel();
    // Ignore a closed channel in the callback, because the test may have stopped waiting.
    node.send(
        request,
        Responder::new(move |response| drop(sender.send(response))),
    );
    async move {
        let forgotten = || {
            Err(NodeError::new(
                Cause::Refused,
                "the node dropped the request without responding",
            ))
        };
        receiver.await.unwrap_or_else(|_| forgotten())
    }
}

/// Returns `token` increased by `by`.
fn token_above(token: FencingToken, by: u64) -> FencingToken {
    token.checked_add(by).unwrap_or(token)
}

struct Suite {
    node: Box<dyn Node>,
}

fn fresh_keys(names: &[&str]) -> Arc<[String]> {
    let fresh = new_lock_value("suite", rand::random());
    names.iter().map(|name| format!("{fresh}:{name}")).collect()
}

fn new_writer_claim(keys: &Arc<[String]>) -> Arc<Claim> {
    Arc::new(Claim::new(
        Arc::clone(keys),
        new_lock_value("suite", rand::random()),
    ))
}

fn acquire_request(claim: &Arc<Claim>, ttl: Duration) -> Request {
    Request::Acquire {
        claim: Arc::clone(claim),
        ttl,
        proposal: FencingToken::ZERO,
        span: 1,
    }
}

fn extend_request(claim: &Arc<Claim>, ttl: Duration) -> Request {
    Request::Extend {
        claim: Arc::clone(claim),
        ttl,
        token: FencingToken::ZERO,
    }
}

fn release_request(claim: &Arc<Claim>) -> Request {
    Request::Release {
        claim: Arc::clone(claim),
        notify: false,
        keep: Duration::ZERO,
        ttl: TTL,
    }
}

fn assert_rejected_as_held(reply: &Result<Reply, NodeError>, rule: &str) {
    match reply {
        Ok(Reply::Held {
            value,
            remaining: Some(left),
        }) if !value.is_empty() && *left <= TTL => {}
        other => panic!("{rule}: {other:?}"),
    }
}

impl Suite {
    async fn ask(&self, request: Request) -> Result<Reply, NodeError> {
        Self::with_timeout(ask(&*self.node, request)).await
    }

    async fn with_timeout(
        response: impl Future<Output = Result<Reply, NodeError>>,
    ) -> Result<Reply, NodeError> {
        match tokio::time::timeout(RESPONSE_TIMEOUT, response).await {
            Ok(response) => response,
            Err(_) => panic!("no response within {RESPONSE_TIMEOUT:?}"),
        }
    }

    async fn expect_reply(&self, request: Request, reply: Reply, rule: &str) {
        assert_eq!(self.ask(request).await, Ok(reply), "{rule}");
    }

    async fn expect_granted(&self, claim: &Arc<Claim>, ttl: Duration, rule: &str) -> FencingToken {
        match self.ask(acquire_request(claim, ttl)).await {
            Ok(Reply::Granted { token }) => token,
            other => panic!("{rule}: {other:?}"),
        }
    }

    /// Checks that free keys are granted with `token` if `proposal` is proposed.
    async fn expect_token(
        &self,
        keys: &Arc<[String]>,
        proposal: FencingToken,
        token: FencingToken,
        rule: &str,
    ) {
        let claim = new_writer_claim(keys);
        let request = Request::Acquire {
            claim: Arc::clone(&claim),
            ttl: TTL,
            proposal,
            span: 1,
        };
        self.expect_reply(request, Reply::Granted { token }, rule)
            .await;
        self.expect_reply(
            release_request(&claim),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn grants_only_what_is_free(&self) {
        let keys = fresh_keys(&["a"]);
        let (first, second) = (new_writer_claim(&keys), new_writer_claim(&keys));
        self.expect_granted(&first, TTL, "a free key is granted")
            .await;
        let again = self.ask(acquire_request(&second, TTL)).await;
        assert_rejected_as_held(
            &again,
            "a held key is rejected, with the time it has to live",
        );
        self.expect_reply(
            release_request(&first),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        self.expect_granted(&second, TTL, "a released key is free")
            .await;
        self.expect_reply(
            release_request(&second),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn takes_several_keys_or_none(&self) {
        let all = fresh_keys(&["a", "b", "c"]);
        let middle: Arc<[String]> = Arc::from([all[1].clone()]);
        let (holder, wanting) = (new_writer_claim(&middle), new_writer_claim(&all));
        self.expect_granted(&holder, TTL, "a free key is granted")
            .await;
        let rejected = self.ask(acquire_request(&wanting, TTL)).await;
        assert_rejected_as_held(&rejected, "several keys with one held are rejected");
        let states = self
            .ask(Request::Inspect {
                keys: Arc::clone(&all),
            })
            .await;
        let Ok(Reply::Keys(states)) = states else {
            panic!("inspect returns keys: {states:?}")
        };
        assert_eq!(
            states[0],
            KeyState::Free,
            "a rejected acquire leaves no key behind"
        );
        assert_eq!(
            states[2],
            KeyState::Free,
            "a rejected acquire leaves no key behind"
        );
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        self.expect_granted(&wanting, TTL, "all free keys are granted")
            .await;
        self.expect_reply(
            extend_request(&wanting, TTL),
            Reply::Done,
            "all held keys are extended",
        )
        .await;
        self.expect_reply(
            release_request(&wanting),
            Reply::RELEASED,
            "all held keys are released",
        )
        .await;
    }

    async fn extends_only_what_is_held(&self) {
        let keys = fresh_keys(&["a"]);
        let (holder, other) = (new_writer_claim(&keys), new_writer_claim(&keys));
        self.expect_reply(
            extend_request(&holder, TTL),
            Reply::NotHeld,
            "a free key is not extended",
        )
        .await;
        self.expect_granted(&holder, TTL, "an extend does not create a missing key")
            .await;
        self.expect_reply(
            extend_request(&other, TTL),
            Reply::NotHeld,
            "another's key is not extended",
        )
        .await;
        self.expect_reply(
            extend_request(&holder, TTL),
            Reply::Done,
            "one's own key is extended",
        )
        .await;
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn never_shortens_a_lease(&self) {
        let keys = fresh_keys(&["a"]);
        let holder = new_writer_claim(&keys);
        self.expect_granted(&holder, TTL, "a free key is granted")
            .await;
        let short = Duration::from_secs(1);
        self.expect_reply(
            extend_request(&holder, short),
            Reply::Done,
            "a held key is extended",
        )
        .await;
        let Some(left) = self.remaining_ttl(&keys).await else {
            panic!("the key is held")
        };
        assert!(left > short, "an extend never shortens: {left:?}");
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn releases_only_its_own(&self) {
        let keys = fresh_keys(&["a"]);
        let (holder, other) = (new_writer_claim(&keys), new_writer_claim(&keys));
        self.expect_reply(
            release_request(&holder),
            Reply::NotHeld,
            "a free key is not released",
        )
        .await;
        self.expect_granted(&holder, TTL, "a free key is granted")
            .await;
        self.expect_reply(
            release_request(&other),
            Reply::NotHeld,
            "another's key is not released",
        )
        .await;
        self.expect_reply(
            extend_request(&holder, TTL),
            Reply::Done,
            "a key stays held after another client's release",
        )
        .await;
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        self.expect_reply(
            release_request(&holder),
            Reply::NotHeld,
            "a key is released only once",
        )
        .await;
    }

    async fn keeps_released_keys_for_a_time(&self) {
        let keys = fresh_keys(&["a"]);
        let (holder, other) = (new_writer_claim(&keys), new_writer_claim(&keys));
        let keep = |claim, keep| Request::Release {
            claim: Arc::clone(claim),
            notify: true,
            keep,
            ttl: TTL,
        };
        self.expect_granted(&holder, TTL, "a free key is granted")
            .await;
        self.expect_reply(
            keep(&other, TTL / 3),
            Reply::NotHeld,
            "another's key is not released",
        )
        .await;
        for time in [TTL / 3, TTL] {
            self.expect_reply(keep(&holder, time), Reply::RELEASED, "the holder releases")
                .await;
            let left = self.remaining_ttl(&keys).await;
            assert!(
                left.is_some_and(|left| left <= TTL / 3),
                "a kept key expires after the shortest requested time: {left:?}"
            );
        }
        assert_rejected_as_held(
            &self.ask(acquire_request(&other, TTL)).await,
            "a key that is kept is rejected",
        );
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn tells_who_holds(&self) {
        let keys = fresh_keys(&["a"]);
        let holder = new_writer_claim(&keys);
        let inspect = || Request::Inspect {
            keys: Arc::clone(&keys),
        };
        let free = Reply::Keys(vec![KeyState::Free]);
        self.expect_reply(inspect(), free.clone(), "a free key is free")
            .await;
        self.expect_granted(&holder, TTL, "inspecting does not acquire")
            .await;
        match self.ask(inspect()).await {
            Ok(Reply::Keys(states)) => match states.as_slice() {
                [
                    KeyState::Held {
                        value,
                        remaining: Some(left),
                    },
                ] => {
                    assert_eq!(
                        value,
                        holder.value().as_bytes(),
                        "inspect reports the holder's value"
                    );
                    assert!(
                        *left <= TTL && *left > TTL / 2,
                        "inspect reports the key's remaining time: {left:?}"
                    );
                }
                other => panic!("a held key is held: {other:?}"),
            },
            other => panic!("inspect returns keys: {other:?}"),
        }
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "inspecting does not release",
        )
        .await;
        self.expect_reply(inspect(), free, "a released key is free")
            .await;
    }

    async fn grants_ever_larger_tokens(&self) {
        let (one, both) = (fresh_keys(&["a"]), fresh_keys(&["b", "c"]));
        let low = fresh_keys(&["d"]);
        let both: Arc<[String]> = [&one[..], &both[..]].concat().into();
        // Propose numbers with fewer and with more digits than the counter has. A node that
        // compares them as text gets the order wrong.
        let shorter = token_above(FencingToken::ZERO, 999);
        self.expect_token(
            &one,
            FUTURE_TOKEN,
            FUTURE_TOKEN,
            "a new counter starts at the proposal",
        )
        .await;
        for token in [token_above(FUTURE_TOKEN, 1), token_above(FUTURE_TOKEN, 2)] {
            self.expect_token(
                &one,
                FUTURE_TOKEN,
                token,
                "a repeated proposal gets the next token",
            )
            .await;
        }
        let rule = "a smaller proposal gets the next token";
        self.expect_token(&one, shorter, token_above(FUTURE_TOKEN, 3), rule)
            .await;
        let (holder, rule) = (new_writer_claim(&low), "the holder records its token");
        self.expect_granted(&holder, TTL, "a free key is granted")
            .await;
        let raise = Request::Raise {
            claim: Arc::clone(&holder),
            token: shorter,
        };
        self.expect_reply(raise, Reply::Done, rule).await;
        let released = Reply::RELEASED;
        self.expect_reply(release_request(&holder), released, "the holder releases")
            .await;
        let mut last = token_above(FUTURE_TOKEN, 10_000);
        for keys in [&low, &one] {
            self.expect_token(keys, last, last, "a larger proposal is granted")
                .await;
        }
        for keys in [&one, &both, &one, &both] {
            let claim = new_writer_claim(keys);
            let token = self
                .expect_granted(&claim, TTL, "a free key is granted")
                .await;
            assert_eq!(
                token,
                token_above(last, 1),
                "one token above all counters of the claim"
            );
            self.expect_reply(
                release_request(&claim),
                Reply::RELEASED,
                "the holder releases",
            )
            .await;
            last = token;
        }
    }

    async fn records_tokens_only_for_holders(&self) {
        let keys = fresh_keys(&["a"]);
        let (holder, other) = (new_writer_claim(&keys), new_writer_claim(&keys));
        let token = self
            .expect_granted(&holder, TTL, "a free key is granted")
            .await;
        let (high, higher) = (
            token_above(FUTURE_TOKEN, 100),
            token_above(FUTURE_TOKEN, 200),
        );
        let raise = |claim: &Arc<Claim>, token| Request::Raise {
            claim: Arc::clone(claim),
            token,
        };
        self.expect_reply(
            raise(&other, higher),
            Reply::NotHeld,
            "a client without the lock records nothing",
        )
        .await;
        self.expect_reply(
            raise(&holder, high),
            Reply::Done,
            "the holder records its token",
        )
        .await;
        self.expect_reply(
            raise(&holder, token),
            Reply::Done,
            "recording a smaller token changes nothing",
        )
        .await;
        self.expect_reply(
            release_request(&holder),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        self.expect_reply(
            raise(&holder, higher),
            Reply::NotHeld,
            "a former holder records nothing",
        )
        .await;
        let next = self
            .expect_granted(&other, TTL, "a free key is granted")
            .await;
        assert_eq!(
            next,
            token_above(high, 1),
            "a recorded token is never granted again"
        );
        self.expect_reply(
            release_request(&other),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn heals_only_free_keys(&self) {
        let keys = fresh_keys(&["a", "b"]);
        let second: Arc<[String]> = Arc::from([keys[1].clone()]);
        let (healed, other) = (new_writer_claim(&keys), new_writer_claim(&second));
        let token = token_above(FUTURE_TOKEN, 5_000);
        let heal = Request::Heal {
            claim: Arc::clone(&healed),
            ttl: TTL,
            token,
        };
        self.expect_granted(&other, TTL, "a free key is granted")
            .await;
        self.expect_reply(
            heal.clone(),
            Reply::NotHeld,
            "a key in the way stops a heal",
        )
        .await;
        self.expect_reply(
            extend_request(&healed, TTL),
            Reply::NotHeld,
            "a stopped heal sets none of its keys",
        )
        .await;
        self.expect_reply(
            release_request(&other),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        self.expect_reply(heal.clone(), Reply::Done, "a heal restores free keys")
            .await;
        self.expect_reply(heal, Reply::Done, "a second heal changes nothing")
            .await;
        self.expect_reply(
            extend_request(&healed, TTL),
            Reply::Done,
            "healed keys are held",
        )
        .await;
        self.expect_reply(
            release_request(&healed),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
        let next = self
            .expect_granted(&other, TTL, "a free key is granted")
            .await;
        assert_eq!(
            next,
            token_above(token, 1),
            "a heal records the lease's token"
        );
        self.expect_reply(
            release_request(&other),
            Reply::RELEASED,
            "the holder releases",
        )
        .await;
    }

    async fn reports_run_id_and_role(&self) {
        match self.ask(Request::Info { max_ttl: None }).await {
            Ok(Reply::Info(info)) => {
                assert_ne!(
                    info.run_id.as_deref(),
                    Some(""),
                    "a node reports its run id"
                );
                assert_eq!(info.role, Role::Primary, "a lock node is a primary");
            }
            other => panic!("info returns info: {other:?}"),
        }
    }

    /// Requests sent without waiting take effect in the order sent.
    async fn keeps_the_order_of_requests(&self) {
        let keys = fresh_keys(&["a"]);
        for _ in 0..100 {
            let claim = new_writer_claim(&keys);
            let granted = ask(&*self.node, acquire_request(&claim, TTL));
            let released = ask(&*self.node, release_request(&claim));
            let granted = Self::with_timeout(granted).await;
            assert_matches!(
                granted,
                Ok(Reply::Granted { .. }),
                "requests keep their order: {granted:?}"
            );
            let released = Self::with_timeout(released).await;
            assert_eq!(released, Ok(Reply::RELEASED), "requests keep their order");
        }
    }

    /// Dropping a future cancels neither its request nor the release that follows it.
    async fn applies_abandoned_requests(&self) {
        let keys = fresh_keys(&["a"]);
        let kept = new_writer_claim(&keys);
        drop(ask(&*self.node, acquire_request(&kept, TTL)));
        self.expect_reply(
            extend_request(&kept, TTL),
            Reply::Done,
            "an abandoned acquire counts",
        )
        .await;
        drop(ask(&*self.node, release_request(&kept)));
        self.expect_reply(
            extend_request(&kept, TTL),
            Reply::NotHeld,
            "an abandoned release counts",
        )
        .await;
    }

    async fn lets_keys_expire(&self) {
        let keys = fresh_keys(&["a"]);
        let (first, second) = (new_writer_claim(&keys), new_writer_claim(&keys));
        let ttl = Duration::from_millis(40);
        let start = Instant::now();
        self.expect_granted(&first, ttl, "a free key is granted")
            .await;
        while self.remaining_ttl(&keys).await.is_some() {
            assert!(
                start.elapsed() < RESPONSE_TIMEOUT,
                "a key ends with its ttl"
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.expect_reply(
            extend_request(&first, TTL),
            Reply::NotHeld,
            "an expired key is not revived",
        )
        .await;
        self.expect_granted(&second, TTL, "an expired key is free")
            .await;
        self.expect_reply(
            release_request(&first),
            Reply::NotHeld,
            "the old holder of an expired key cannot release it",
        )
        .await;
        self.expect_reply(
            release_request(&second),
            Reply::RELEASED,
            "the new holder of an expired key can release it",
        )
        .await;
    }

    async fn remaining_ttl(&self, keys: &Arc<[String]>) -> Option<Duration> {
        match self
            .ask(Request::Inspect {
                keys: Arc::clone(keys),
            })
            .await
        {
            Ok(Reply::Keys(states)) => match states.into_iter().next() {
                Some(KeyState::Held { remaining, .. }) => remaining,
                _ => None,
            },
            other => panic!("inspect returns keys: {other:?}"),
        }
    }
}
