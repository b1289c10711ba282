//! The rules of shared locks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{
    RESPONSE_TIMEOUT, Suite, TTL, acquire, assert_held, claim, extend, fresh_keys, release,
};
use crate::node::{Reply, Request};
use crate::protocol::fencing::FencingToken;
use crate::protocol::resource::{Claim, marks, new_lock_value};

const RELEASED: Reply = Reply::Released { listeners: 0 };

fn reader(keys: &Arc<[String]>) -> Arc<Claim> {
    Arc::new(Claim::new(Arc::clone(keys), new_lock_value("suite", rand::random())).shared())
}

fn heal(claim: &Arc<Claim>) -> Request {
    Request::Heal {
        claim: Arc::clone(claim),
        ttl: TTL,
        token: FencingToken::ZERO,
    }
}

impl Suite {
    pub(super) async fn shares_among_readers_only(&self) {
        let keys = fresh_keys(&["a", "b"]);
        let (one, other, writer) = (reader(&keys), reader(&keys), claim(&keys));
        let token = self
            .expect_granted(&one, TTL, "free keys are granted to a reader")
            .await;
        let next = self
            .expect_granted(&other, TTL, "a shared key is granted to another reader")
            .await;
        assert!(next > token, "readers raise the counters too");
        assert_held(
            &self.ask(acquire(&writer, TTL)).await,
            "readers keep a writer out",
        );
        self.expect(release(&one), RELEASED, "a reader leaves")
            .await;
        self.expect(release(&one), Reply::NotHeld, "a reader leaves only once")
            .await;
        self.expect(extend(&other, TTL), Reply::Done, "the other reader stays")
            .await;
        assert_held(
            &self.ask(acquire(&writer, TTL)).await,
            "the remaining reader keeps a writer out",
        );
        self.expect(release(&other), RELEASED, "the last reader leaves")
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
        assert_held(
            &self.ask(acquire(&one, TTL)).await,
            "a writer keeps readers out",
        );
        self.expect(
            heal(&one),
            Reply::NotHeld,
            "a writer also keeps out readers that had the lock before",
        )
        .await;
        self.expect(release(&writer), RELEASED, "the writer releases")
            .await;
    }

    pub(super) async fn ends_readers_one_by_one(&self) {
        let keys = fresh_keys(&["a"]);
        let (short, long) = (reader(&keys), reader(&keys));
        self.expect_granted(&long, TTL, "a free key is granted to a reader")
            .await;
        self.expect_granted(
            &short,
            Duration::from_millis(40),
            "a shared key is granted to another reader",
        )
        .await;
        let start = Instant::now();
        while self.ask(extend(&short, Duration::ZERO)).await != Ok(Reply::NotHeld) {
            assert!(
                start.elapsed() < RESPONSE_TIMEOUT,
                "a reader expires with its ttl, even if others stay"
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.expect(
            extend(&long, TTL),
            Reply::Done,
            "the other readers stay when one expires",
        )
        .await;
        self.expect(heal(&short), Reply::Done, "a reader gets its place back")
            .await;
        self.expect(release(&short), RELEASED, "a healed reader leaves")
            .await;
        self.expect(release(&long), RELEASED, "the remaining reader leaves")
            .await;
    }

    pub(super) async fn lets_waiting_writers_go_first(&self) {
        let keys = fresh_keys(&["a"]);
        let (present, new, mark) = (reader(&keys), reader(&keys), claim(&marks(&keys)));
        self.expect_granted(&present, TTL, "a free key is granted to a reader")
            .await;
        self.expect(heal(&mark), Reply::Done, "a waiting writer leaves its mark")
            .await;
        assert_held(
            &self.ask(acquire(&new, TTL)).await,
            "new readers wait behind a writer's mark",
        );
        self.expect(
            extend(&present, TTL),
            Reply::Done,
            "current readers stay despite a writer's mark",
        )
        .await;
        self.expect(
            release(&present),
            RELEASED,
            "a current reader leaves despite a writer's mark",
        )
        .await;
        assert_held(&self.ask(acquire(&new, TTL)).await, "the writer comes next");
        self.expect(release(&mark), RELEASED, "a writer removes its mark")
            .await;
        self.expect_granted(&new, TTL, "new readers get the lock once the mark is gone")
            .await;
        self.expect(release(&new), RELEASED, "a new reader leaves")
            .await;
    }
}
