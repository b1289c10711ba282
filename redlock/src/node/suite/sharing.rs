//! The rules of shared locks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{
    RESPONSE_TIMEOUT, Suite, TTL, acquire_request, assert_rejected_as_held, extend_request,
    fresh_keys, new_writer_claim, release_request,
};
use crate::node::{Reply, Request};
use crate::protocol::fencing::FencingToken;
use crate::protocol::lock_value::new_lock_value;
use crate::protocol::resource::{Claim, waiting_writer_keys};

fn new_reader_claim(keys: &Arc<[String]>) -> Arc<Claim> {
    Arc::new(Claim::new(Arc::clone(keys), new_lock_value("suite", rand::random())).shared())
}

fn heal_request(claim: &Arc<Claim>) -> Request {
    Request::Heal {
        claim: Arc::clone(claim),
        ttl: TTL,
        token: FencingToken::ZERO,
    }
}

impl Suite {
    pub(super) async fn shares_among_readers_only(&self) {
        let keys = fresh_keys(&["a", "b"]);
        let (one, other, writer) = (
            new_reader_claim(&keys),
            new_reader_claim(&keys),
            new_writer_claim(&keys),
        );
        let token = self
            .expect_granted(&one, TTL, "free keys are granted to a reader")
            .await;
        let next = self
            .expect_granted(&other, TTL, "a shared key is granted to another reader")
            .await;
        assert!(next > token, "readers raise the counters too");
        assert_rejected_as_held(
            &self.ask(acquire_request(&writer, TTL)).await,
            "readers keep a writer out",
        );
        self.expect_reply(release_request(&one), Reply::RELEASED, "a reader leaves")
            .await;
        self.expect_reply(
            release_request(&one),
            Reply::NotHeld,
            "a reader leaves only once",
        )
        .await;
        self.expect_reply(
            extend_request(&other, TTL),
            Reply::Done,
            "the other reader stays",
        )
        .await;
        assert_rejected_as_held(
            &self.ask(acquire_request(&writer, TTL)).await,
            "the remaining reader keeps a writer out",
        );
        self.expect_reply(
            release_request(&other),
            Reply::RELEASED,
            "the last reader leaves",
        )
        .await;
        let larger = self
            .expect_granted(
                &writer,
                TTL,
                "the keys are free once the last reader has left",
            )
            .await;
        assert!(
            larger > next,
            "a writer gets a larger token than the readers before it"
        );
        assert_rejected_as_held(
            &self.ask(acquire_request(&one, TTL)).await,
            "a writer keeps readers out",
        );
        self.expect_reply(
            heal_request(&one),
            Reply::NotHeld,
            "a writer also keeps out readers that had the lock before",
        )
        .await;
        self.expect_reply(
            release_request(&writer),
            Reply::RELEASED,
            "the writer releases",
        )
        .await;
    }

    pub(super) async fn ends_readers_one_by_one(&self) {
        let keys = fresh_keys(&["a"]);
        let (short, long) = (new_reader_claim(&keys), new_reader_claim(&keys));
        self.expect_granted(&long, TTL, "a free key is granted to a reader")
            .await;
        self.expect_granted(
            &short,
            Duration::from_millis(40),
            "a shared key is granted to another reader",
        )
        .await;
        let start = Instant::now();
        while self.ask(extend_request(&short, Duration::ZERO)).await != Ok(Reply::NotHeld) {
            assert!(
                start.elapsed() < RESPONSE_TIMEOUT,
                "a reader expires with its ttl, even if others stay"
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.expect_reply(
            extend_request(&long, TTL),
            Reply::Done,
            "the other readers stay when one expires",
        )
        .await;
        self.expect_reply(
            heal_request(&short),
            Reply::Done,
            "a reader gets its place back",
        )
        .await;
        self.expect_reply(
            release_request(&short),
            Reply::RELEASED,
            "a healed reader leaves",
        )
        .await;
        self.expect_reply(
            release_request(&long),
            Reply::RELEASED,
            "the remaining reader leaves",
        )
        .await;
    }

    pub(super) async fn lets_waiting_writers_go_first(&self) {
        let keys = fresh_keys(&["a"]);
        let (present, new, mark) = (
            new_reader_claim(&keys),
            new_reader_claim(&keys),
            new_writer_claim(&waiting_writer_keys(&keys)),
        );
        self.expect_granted(&present, TTL, "a free key is granted to a reader")
            .await;
        self.expect_reply(
            heal_request(&mark),
            Reply::Done,
            "a waiting writer leaves its mark",
        )
        .await;
        assert_rejected_as_held(
            &self.ask(acquire_request(&new, TTL)).await,
            "new readers wait behind a writer's mark",
        );
        self.expect_reply(
            extend_request(&present, TTL),
            Reply::Done,
            "current readers stay despite a writer's mark",
        )
        .await;
        self.expect_reply(
            release_request(&present),
            Reply::RELEASED,
            "a current reader leaves despite a writer's mark",
        )
        .await;
        assert_rejected_as_held(
            &self.ask(acquire_request(&new, TTL)).await,
            "the writer comes next",
        );
        self.expect_reply(
            release_request(&mark),
            Reply::RELEASED,
            "a writer removes its mark",
        )
        .await;
        self.expect_granted(&new, TTL, "new readers get the lock once the mark is gone")
            .await;
        self.expect_reply(
            release_request(&new),
            Reply::RELEASED,
            "a new reader leaves",
        )
        .await;
    }
}
