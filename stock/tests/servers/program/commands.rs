//! Commands of the program that need Redis.

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{RedisServer, Reply, Restart};

use crate::support::backends::Backend;
use crate::support::command::run;
use crate::support::program::Service;
use crate::support::service::READY;

#[tokio::test(flavor = "multi_thread")]
async fn resident_orders_survive_a_shutdown_and_reconcile_reports_differences() {
    let folder = TempDir::new().unwrap();
    let redis = RedisServer::start().await.unwrap();
    let (port, database) = (redis.port().to_string(), "sqlite:stock.db");
    let variables = [
        ("STOCK_REPOSITORY", "resident"),
        ("STOCK_RESIDENT_LAG", "600"),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &*port),
        ("DATABASE_URL", database),
    ];
    let program = Service::start_in(&folder, &variables).await;
    program.client.make(1, 50).await;
    for _ in 0..20 {
        program
            .client
            .change(1, "lock", json!({"quantity": 1, "order_id": "o"}))
            .await
            .ok();
    }
    assert_eq!(
        program.client.get("/v1/stocks/1/0").await.ok()["locked_stock"],
        20
    );
    for _ in 0..20 {
        program.client.until_readyz_contains(READY).await.ok();
    }
    let count_orders = ["XLEN", "product_stock:resident:orders"];
    let waiting = redis.command(&count_orders).await.unwrap();
    assert_eq!(waiting, Reply::Int(20), "a look at it writes nothing");
    let checked = run(&folder, &["check"], &variables).await;
    assert!(checked.status.success(), "while orders wait: {checked:?}");
    program.signal(Signal::TERM);
    assert_eq!(program.ended().await, Some(0));
    let waiting = redis.command(&count_orders).await.unwrap();
    assert_eq!(waiting, Reply::Int(0), "the shutdown writes all orders");

    let reconciled = run(&folder, &["reconcile"], &variables).await;
    let said = String::from_utf8_lossy(&reconciled.stdout).into_owned();
    assert_eq!(
        (reconciled.status.code(), said.lines().next()),
        (Some(0), Some("1 resident records agree, 0 do not")),
        "{reconciled:?}"
    );
    assert!(said.contains("`stock check`"), "{said}");
    let checked = run(&folder, &["check"], &variables).await;
    assert!(checked.status.success(), "{checked:?}");
    redis
        .command(&[
            "HSET",
            "product_stock:resident:1:0",
            "available_stock",
            "31",
        ])
        .await
        .unwrap();
    let reconciled = run(&folder, &["reconcile"], &variables).await;
    assert_eq!(reconciled.status.code(), Some(1), "{reconciled:?}");
    redis
        .command(&[
            "HSET",
            "product_stock:resident:1:0",
            "available_stock",
            "30",
        ])
        .await
        .unwrap();
    redis
        .command(&["RENAME", "product_stock:resident:1:0", "elsewhere"])
        .await
        .unwrap();
    let reconciled = run(&folder, &["reconcile"], &variables).await;
    let said = String::from_utf8_lossy(&reconciled.stdout).into_owned();
    assert!(
        reconciled.status.code() == Some(1) && said.contains("Redis does not have this record"),
        "{reconciled:?}"
    );
    redis
        .command(&["RENAME", "elsewhere", "product_stock:resident:1:0"])
        .await
        .unwrap();

    let refused = [
        "XADD",
        "product_stock:resident:refused",
        "*",
        "request",
        "r-1",
        "order",
        "[]",
        "reason",
        "planted",
    ];
    redis.command(&refused).await.unwrap();
    let reconciled = run(&folder, &["reconcile"], &variables).await;
    let said = String::from_utf8_lossy(&reconciled.stdout).into_owned();
    assert!(
        reconciled.status.code() == Some(1) && said.contains("request r-1, []: planted"),
        "{reconciled:?}"
    );
    redis
        .command(&["DEL", "product_stock:resident:refused"])
        .await
        .unwrap();

    let program = Service::start_in(&folder, &variables).await;
    program
        .client
        .change(1, "add", json!({"quantity": 1}))
        .await
        .ok();
    program.signal(Signal::TERM);
    assert_eq!(program.ended().await, Some(0));
    let released = run(&folder, &["residents", "release", "1/0"], &variables).await;
    assert_eq!(
        String::from_utf8_lossy(&released.stdout).trim(),
        "1 records released",
        "{released:?}"
    );
    let program = Service::start_in(&folder, &[("STOCK_REPOSITORY", "row-lock")]).await;
    assert_eq!(
        program
            .client
            .change(1, "unlock", json!({"quantity": 20, "order_id": "o"}))
            .await
            .ok()["locked_stock"],
        0
    );
}

/// `stock health` finds the instance with the same settings.
#[tokio::test]
async fn the_health_command_reports_the_state_of_the_instance_at_the_bind_address() {
    let folder = TempDir::new().unwrap();
    let nodes = RedisServer::fleet(1).await.unwrap();
    let url = nodes[0].url();
    let variables = [
        ("REDLOCK_NODES", &*url),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_API_TOKEN", "hush"),
        ("STOCK_DRAIN", "5"),
    ];
    nodes[0].kill().await.unwrap();
    let program = Service::start_in(&folder, &variables).await;
    let (_, port) = program.client.url().rsplit_once(':').unwrap();
    let ask = async |bind: &str, flags: &[&str]| {
        let output = run(&folder, &[&["health", "--bind", bind], flags].concat(), &[]).await;
        let said = [&output.stdout, &output.stderr]
            .map(|said| String::from_utf8_lossy(said).trim().to_owned());
        (output.status.code(), said)
    };
    let here = format!("127.0.0.1:{port}");
    let (status, [out, err]) = ask(&here, &[]).await;
    assert!(
        status == Some(0) && out.contains("degraded"),
        "no lock node has voted yet: {out} {err}"
    );
    nodes[0].restart(Restart::Empty).await.unwrap();
    // In a container, the service listens on every address.
    for bind in [&*format!("127.0.0.1:{port}"), &*format!("0.0.0.0:{port}")] {
        let is_ready = async || {
            let (status, [out, _]) = ask(bind, &[]).await;
            status == Some(0) && serde_json::from_str::<Value>(&out).unwrap()["status"] == "ready"
        };
        testkit::eventually(is_ready).await;
    }
    nodes[0].kill().await.unwrap();
    let is_degraded = async || {
        let (status, [out, _]) = ask(&here, &[]).await;
        status == Some(0) && out.contains("degraded")
    };
    testkit::eventually(is_degraded).await;
    let (status, [out, _]) = ask(&here, &["--live", "--timeout", "60"]).await;
    assert_eq!((status, &*out), (Some(0), "{\"status\":\"ok\"}"));
    program.signal(Signal::STOP);
    let (status, [_, err]) = ask(&here, &["--live", "--timeout", "1"]).await;
    assert!(
        status == Some(1) && err.contains("did not respond within 1 s"),
        "{err}"
    );
    program.signal(Signal::CONT);
    program.signal(Signal::TERM);
    let is_not_ready = async || {
        let (status, [out, err]) = ask(&here, &[]).await;
        status == Some(1) && out.is_empty() && err.contains("not_ready")
    };
    testkit::eventually(is_not_ready).await;
    assert_eq!(program.ended().await, Some(0));
    let (status, [_, err]) = ask(&here, &[]).await;
    assert!(
        status == Some(1) && err.contains(&here) && err.contains("refused"),
        "{err}"
    );
}

#[tokio::test]
async fn serve_rejects_changed_lock_nodes_until_locks_adopt_is_run() {
    let folder = TempDir::new().unwrap();
    let nodes = RedisServer::fleet(1).await.unwrap();
    let url = nodes[0].url();
    let program = Service::start_in(&folder, &[]).await;
    program.signal(Signal::TERM);
    assert_eq!(program.ended().await, Some(0));
    let variables = [("REDLOCK_NODES", &*url), ("REDLOCK_RESTART_GUARD", "off")];
    let refused = run(&folder, &["serve", "--bind", "127.0.0.1:0"], &variables).await;
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    let adopted = run(&folder, &["locks", "adopt"], &variables).await;
    assert!(adopted.status.success(), "{adopted:?}");
    let unset = run(&folder, &["serve", "--bind", "127.0.0.1:0"], &[]).await;
    assert!(
        String::from_utf8_lossy(&unset.stderr).contains("REDLOCK_NODES is not set"),
        "{unset:?}"
    );
    let program = Service::start_in(&folder, &variables).await;
    program.client.make(1, 1).await;
    program
        .client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
}

#[tokio::test]
async fn locks_adopt_accepts_an_explicitly_empty_list_and_ends_the_warning() {
    let (folder, backend) = (TempDir::new().unwrap(), Backend::mariadb().await);
    let database = ("DATABASE_URL", &*backend.url);
    let adopt = async |flags: &[&str], variables: &[(&str, &str)]| {
        let arguments = [&["locks", "adopt"], flags].concat();
        let output = run(&folder, &arguments, &[&[database], variables].concat()).await;
        let is_empty = String::from_utf8_lossy(&output.stdout).contains("now has no lock nodes");
        (output.status.code(), is_empty)
    };
    let warns = async || {
        let service = Service::start_in(&folder, &[database]).await;
        service.client.until_readyz_contains(READY).await;
        service.log().contains("has been used with lock nodes")
    };
    for (flags, variables) in [
        (&[][..], &[("REDLOCK_NODES", "")][..]),
        (&["--redlock-nodes="], &[]),
    ] {
        assert_eq!(
            adopt(&["--redlock-nodes=redis://127.0.0.1:1"], &[]).await,
            (Some(0), false)
        );
        assert_eq!(adopt(&[], &[]).await, (Some(2), false));
        assert!(warns().await);
        assert_eq!(adopt(flags, variables).await, (Some(0), true));
        assert!(!warns().await);
    }
}

#[tokio::test]
async fn instances_keep_selling_while_the_list_of_lock_nodes_changes() {
    let folder = TempDir::new().unwrap();
    let nodes = RedisServer::fleet(2).await.unwrap();
    let urls = [nodes[0].url(), nodes[1].url()];
    let [old, new] = urls
        .each_ref()
        .map(|url| [("REDLOCK_NODES", &**url), ("REDLOCK_RESTART_GUARD", "off")]);
    let first = Service::start_in(&folder, &old).await;
    first.client.make(1, 6).await;
    let adopted = run(&folder, &["locks", "adopt"], &new).await;
    assert!(adopted.status.success(), "{adopted:?}");
    let second = Service::start_in(&folder, &new).await;

    let one = || json!({"quantity": 1});
    for program in [&first, &second].repeat(3) {
        program.client.until_readyz_contains(READY).await;
        program.client.change(1, "lock", one()).await.ok();
    }
    for program in [&first, &second] {
        let late = program.client.change(1, "lock", one()).await;
        late.is_problem(409, "insufficient_stock");
    }
}

#[tokio::test]
async fn another_spelling_or_password_is_the_same_lock_node() {
    let serve = async |folder: &TempDir, nodes: &str| {
        Service::start_in(folder, &[("REDLOCK_NODES", nodes)])
            .await
            .kill();
    };
    for (first, second, other) in [
        (
            "unix:///nowhere.sock?pass=a",
            "redis+unix:///nowhere.sock?pass=b",
            "unix:///nowhere.sock?db=1",
        ),
        (
            "redis://127.0.0.1:1",
            "redis://127.0.0.1:1/0",
            "redis://127.0.0.1:1/1",
        ),
        (
            "redis://127.0.0.1:1/0",
            "redis://:pw@127.0.0.1:1",
            "redis://127.0.0.1:2",
        ),
    ] {
        let backend = Backend::sqlite().await;
        let folder = TempDir::new().unwrap();
        std::os::unix::fs::symlink(
            backend.url.trim_start_matches("sqlite:"),
            folder.path().join("stock.db"),
        )
        .unwrap();
        serve(&folder, first).await;
        // An earlier release has stored only the list. The new password can then no longer match.
        if !first.contains("pass=") {
            backend
                .run_sql("DELETE FROM stock_facts WHERE name = 'lock_nodes'")
                .await;
        }
        serve(&folder, second).await;
        serve(&folder, first).await;
        let refused = run(
            &folder,
            &["serve", "--bind", "127.0.0.1:0"],
            &[("REDLOCK_NODES", other)],
        )
        .await;
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    }
}
