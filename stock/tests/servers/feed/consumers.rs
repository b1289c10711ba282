//! New and waiting consumers of the change feed.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::json;
use stock::{Change, Operation, Quantity, RepositoryKind, StockKey};
use testkit::{Mode, PATIENCE, SqlServer};

use crate::support::backends::Backend;
use crate::support::changes::{after, changes};
use crate::support::followed::{Followed, versions};
use crate::support::service::Running;

/// The database is far away, so each read of the log finds new changes.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_feed_consumer_gets_its_cursor_during_continuous_writes() {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let running = Running::with(|settings| {
        settings.database_url = Some(url.into());
        settings.repository = RepositoryKind::RowLock;
    });
    let running = running.await;
    running.client.make(1, 5).await;
    proxy.set(Mode::Delay(Duration::from_millis(50)));
    let sale = async {
        let change = Change::new(
            StockKey::new(1, 0).unwrap(),
            Operation::Add,
            Quantity::new(1).unwrap(),
        );
        loop {
            backend.row_lock().change(change.clone()).await.unwrap();
        }
    };
    tokio::select! {
        () = sale => {}
        answer = tokio::time::timeout(PATIENCE, running.client.get("/v1/changes")) => {
            assert_eq!(changes(&answer.expect("the answer does not wait for the end of the sale").ok()), []);
        }
    }
}

/// Many waiting consumers cost the database as much as one.
#[tokio::test(flavor = "multi_thread")]
async fn long_polling_feed_consumers_share_their_database_reads() {
    let server = SqlServer::start().await.unwrap();
    let url = server.url("test");
    let running = Running::with(|settings| {
        settings.database_url = Some(url.into());
        settings.repository = RepositoryKind::RowLock;
    });
    let running = running.await;
    running.client.make(1, 5).await;
    let path = format!(
        "{}&wait=2",
        after(&running.client.get("/v1/changes").await.ok())
    );
    let statements = async || {
        let rows = server
            .query("", "SHOW GLOBAL STATUS LIKE 'Com_stmt_execute'")
            .await
            .unwrap();
        rows[0][1].as_ref().unwrap().parse::<u64>().unwrap()
    };
    let began = Instant::now();
    let before = statements().await;
    let waiting = (0..50).map(|_| running.client.get(&path));
    for answer in join_all(waiting).await {
        assert_eq!(changes(&answer.ok()), []);
    }
    let read = statements().await - before;
    println!("50 consumers have waited for 2 s: {read} statements");
    // Without sharing, each consumer would cause twenty a second.
    let most = 60 * began.elapsed().as_secs();
    assert!((2..most).contains(&read), "{read} statements");
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_sent_twice_do_not_stop_the_feed() {
    let mut shop = Followed::open(Backend::mariadb().await).await;
    for number in 0..300 {
        let body = json!({"quantity": 1, "request_id": format!("order-{number}")});
        for _ in 0..2 {
            let client = &shop.running.client;
            client.change(1, "add", body.clone()).await.ok();
        }
    }
    assert_eq!(shop.next().await, versions(1, 1..=300));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_feed_consumers_that_run_a_query_count_as_reads() {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let running = Running::with(|settings| {
        settings.database_url = Some(url.into());
        settings.queue = 4;
    });
    let running = running.await;
    for variant in 1..=20 {
        running.client.make(variant, 5).await;
    }
    proxy.set(Mode::Delay(Duration::from_millis(50)));
    let count_rejected = async |query: fn(u64) -> String| {
        let paths = Vec::from_iter((0..20).map(|number| format!("/v1/changes?{}", query(number))));
        let answers = join_all(paths.iter().map(|path| running.client.get(path))).await;
        answers.iter().filter(|answer| answer.status == 503).count()
    };
    assert_eq!(count_rejected(|_| "after=0".to_owned()).await, 0);
    assert!(count_rejected(|number| format!("after={number}&wait=5")).await > 0);
}
