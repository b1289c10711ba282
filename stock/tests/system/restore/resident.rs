//! A shop with `resident` is restored while orders wait in Redis.

use rustix::process::Signal;
use serde_json::json;
use testkit::documents::root;
use testkit::{RedisServer, SqlServer};

use super::manual::{MANUAL, Operator, block, steps};

/// Runs the commands for the lock nodes and Redis in the manual's order, even if one fails.
async fn take_the_steps_for_redis(operator: &Operator) {
    let manual = std::fs::read_to_string(root().join(MANUAL)).unwrap();
    let mut commands =
        ["stock locks adopt", "stock reconcile", &block("FLUSHDB")].map(String::from);
    commands.sort_by_key(|command| manual.find(command).unwrap());
    operator.try_run(&commands.join("\n")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_the_waiting_orders_after_the_lock_nodes_have_changed() {
    let server = SqlServer::start().await.unwrap();
    let cache = RedisServer::start().await.unwrap();
    let old_node = RedisServer::start().await.unwrap();
    let new_node = RedisServer::start().await.unwrap();
    let settings = |node: &RedisServer| {
        vec![
            ("STOCK_REPOSITORY", "resident".to_owned()),
            ("STOCK_RESIDENT_LAG", "600".to_owned()),
            ("REDIS_HOST", "127.0.0.1".to_owned()),
            ("REDIS_PORT", cache.port().to_string()),
            ("REDIS_DB", "3".to_owned()),
            ("REDLOCK_NODES", node.url()),
            ("REDLOCK_RESTART_GUARD", "off".to_owned()),
        ]
    };
    cache
        .command(&["SET", "another-program", "1"])
        .await
        .unwrap();
    let mut operator = Operator::of_new(&server).await;
    operator.settings = settings(&old_node);
    let program = operator.serve().await;
    let buy = async |order: &str| {
        let body = json!({"quantity": 1, "order_id": order, "request_id": order});
        program.client.change(1, "lock", body).await.ok();
    };
    program.client.make(1, 50).await;
    buy("in-the-backup").await;
    operator.run("stock reconcile").await;
    operator.run(&operator.backup).await;
    // Without a replay these orders are lost, so Redis and the database will never agree.
    buy("lost-1").await;
    buy("lost-2").await;
    operator.run("stock reconcile").await;
    buy("waiting").await;
    let kills = steps()[0].contains("SIGKILL");
    program.signal(if kills { Signal::KILL } else { Signal::TERM });
    program.ended().await;

    operator.settings = settings(&new_node);
    operator.run(&operator.restore).await;
    take_the_steps_for_redis(&operator).await;
    operator.check().await;

    let program = operator.serve().await;
    program.client.get("/v1/requests/waiting").await.ok();
    let record = program.client.get("/v1/stocks/1/0").await.ok();
    assert_eq!(record["locked_stock"], 2);
    operator.run("stock reconcile").await;
    assert_eq!(cache.keys("*").await, ["another-program"]);
}
