//! `stock demo` as a process: its output, its exit status, and its table.

use serde_json::{Value, json};

use crate::support::demo::{
    Playing, assert_only_the_first_oversold, assert_says, demo, figure, sale_items,
    stdout_and_stderr,
};
use crate::support::http::http_client;

async fn get(url: &str) -> Value {
    let response = http_client().get(url).send().await.unwrap();
    response.json().await.unwrap()
}

#[tokio::test]
async fn the_demo_keeps_selling_while_lock_nodes_and_the_writer_are_killed() {
    let playing = Playing::with(&["--stock", "20000"], &[]);
    let url = playing.says("Control room: ").await + "/v1/room";
    playing.says("the writer, was killed").await;
    playing.says("is the writer").await;
    let sale = async || get(&url).await["demo"]["sales"][1].clone();
    let before = sale().await;
    testkit::eventually(async || sale().await != before).await;
    playing.says("was killed; 4 of 5 vote").await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
    assert_ne!(figure(&output, "killed instances"), 0);
    assert_ne!(figure(&output, "failed lock nodes"), 0);
}

#[tokio::test]
async fn the_demo_sells_out_articles_in_turn_and_enforces_the_purchase_limit() {
    let playing = Playing::with(&["--stock", "1000"], &[]);
    playing.says("SNEAKER-GREEN: ").await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
    let sold = sale_items(&output, "Protected");
    let sold: Vec<_> = sold.iter().map(|it| (&*it.sku, it.sold)).collect();
    assert_eq!(
        sold[..2],
        [("SNEAKER-BLUE", 1_000), ("SNEAKER-GREEN", 1_000)]
    );
    assert_ne!(figure(&output, "rejected by the limit"), 0);
}

#[tokio::test]
async fn the_demo_resumes_selling_after_all_instances_are_killed_and_one_restarts() {
    let playing = Playing::with(&["--stock", "1000"], &[]);
    let url = playing.says("Control room: ").await + "/v1/room";
    let state = async || get(&url).await["demo"].clone();
    let ask = async |path: &str| {
        let request = http_client().post(format!("{url}/instances/{path}"));
        request.send().await.unwrap().status()
    };
    let forwards = async || {
        state().await["instances"]
            .to_string()
            .contains("forwarding")
    };
    testkit::eventually(forwards).await;
    for (path, status) in [("0/kill", 404), ("4/kill", 404), ("1/freeze", 422)] {
        assert_eq!(ask(path).await, status, "{path}");
    }
    // An instance that the demo has killed itself comes back once.
    let all_are_down = async || {
        for path in ["1/kill", "2/kill", "3/kill"] {
            assert_eq!(ask(path).await, 204);
        }
        state().await["instances"] == json!(["down", "down", "down"])
    };
    testkit::eventually(all_are_down).await;
    let before = state().await["sales"][1].clone();
    assert_eq!(ask("2/restart").await, 204);
    let sells = async || state().await["sales"][1]["sold"] != before["sold"];
    testkit::eventually(sells).await;
    assert_only_the_first_oversold(&playing.end().await);
}

#[tokio::test]
async fn the_demo_fails_if_it_finds_locked_units_that_belong_to_no_buyer() {
    let folder = tempfile::tempdir().unwrap();
    let database = format!("sqlite:{}/stock.db", folder.path().display());
    let args = ["--buyers", "3", "--stock", "1000000"];
    let playing = Playing::with(&args, &[("DATABASE_URL", &database)]);
    let url = playing.says("Control room: ").await + "/v1/room";
    playing.says("Now protected").await;
    let sku = async || get(&url).await["demo"]["sales"][1]["sku"].clone();
    testkit::eventually(async || sku().await.is_string()).await;
    let sku = sku().await;
    let inventory = stock::Inventory::builder(&database).open().await.unwrap();
    let order = inventory.order("stray");
    let lock = order.lock([(sku.as_str().unwrap(), 100)]);
    lock.request_id("stray").await.unwrap();
    let output = playing.end().await;
    assert_eq!(
        output.status.code(),
        Some(1),
        "{}",
        stdout_and_stderr(&output)
    );
    assert_says(
        &output,
        &["locked units of DEMO-", "no buyer is waiting for them"],
    );
}

#[tokio::test]
async fn the_demo_does_not_oversell_with_row_locks() {
    let args = ["--seconds", "5", "--buyers", "16", "--stock", "500"];
    let output = demo(&[&args[..], &["--repository", "row-lock"]].concat(), &[]).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["row locks"]);
}

#[tokio::test]
async fn the_demo_goes_on_if_a_majority_of_lock_nodes_is_killed_during_the_first_sale() {
    // So many units keep the first sale going until its time is up.
    let playing = Playing::with(&["--buyers", "8", "--stock", "1000000"], &[]);
    let url = playing.says("Control room: ").await;
    for node in 1..=3 {
        let kill = http_client().post(format!("{url}/v1/room/nodes/{node}/kill"));
        assert_eq!(kill.send().await.unwrap().status(), 204);
    }
    playing.says("Now protected").await;
    let look = async || get(&format!("{url}/v1/room")).await;
    testkit::eventually(async || look().await["demo"]["orders_per_second"].as_u64() > Some(0))
        .await;
    let output = playing.end().await;
    assert_says(&output, &["With protection, nothing was oversold"]);
    assert_eq!(output.status.code(), Some(0));
}

/// If visitors stop lock nodes, they stay stopped, and nothing is oversold.
#[tokio::test]
async fn the_demo_keeps_selling_while_a_majority_of_lock_nodes_is_frozen() {
    let (playing, client) = (Playing::start(), http_client());
    let url = playing.says("Control room: ").await;
    let page = client.get(&url).send().await.unwrap().text().await.unwrap();
    assert!(
        page.contains("<title>stock · control room</title>"),
        "{page}"
    );
    playing.says("A lock on 5 nodes elects one writer").await;
    let look = async || get(&format!("{url}/v1/room")).await;
    let sells = async || look().await["operations"]["per_second"].as_f64().unwrap() > 0.0;
    testkit::eventually(sells).await;
    let act = async |action: &str| {
        for node in 1..=3 {
            let answer = client
                .post(format!("{url}/v1/room/nodes/{node}/{action}"))
                .send()
                .await
                .unwrap();
            assert_eq!(answer.status(), 204);
        }
    };
    let are = async |state: &str| {
        let room = look().await;
        (0..3).all(|node| room["nodes"][node]["state"] == state)
    };
    act("freeze").await;
    playing.says("the sale continues under row locks").await;
    let metric = async |name: &str| -> f64 {
        let page = client.get(format!("{url}/metrics")).send().await.unwrap();
        let page = page.text().await.unwrap();
        let value = page.lines().find_map(|line| line.strip_prefix(name));
        value.unwrap().trim().parse().unwrap()
    };
    let has_writer = async || {
        look().await["demo"]["instances"]
            .to_string()
            .contains("writer")
    };
    let has_no_lease = async || are("hung").await && !has_writer().await;
    testkit::eventually(has_no_lease).await;
    let done = async || metric(r#"stock_requests_total{outcome="done"}"#).await;
    let before = done().await;
    testkit::eventually(async || done().await > before + 100.0).await;
    act("unfreeze").await;
    testkit::eventually(async || are("up").await && sells().await).await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
}

#[tokio::test]
async fn the_demo_listens_on_the_bind_address_and_requires_the_configured_token() {
    let port = testkit::Port::draw().unwrap();
    let address = format!("127.0.0.1:{}", port.number());
    let token = "sixteen-characters";
    let playing = Playing::with(&["--bind", &address], &[("STOCK_API_TOKEN", token)]);
    let url = playing.says("Control room: ").await;
    assert_eq!(url, format!("http://{address}"));
    let room = || http_client().get(format!("{url}/v1/room"));
    assert_eq!(room().send().await.unwrap().status(), 401);
    assert_eq!(
        room().bearer_auth(token).send().await.unwrap().status(),
        200
    );
    let second = demo(&["--bind", &address], &[]).await;
    assert_says(&second, &["(--bind sets the address)"]);
    playing.end().await;
}

#[tokio::test]
async fn the_demo_exits_with_1_if_interrupted_before_the_protected_sale() {
    let playing = Playing::start();
    playing.says("First unprotected").await;
    let output = playing.end().await;
    assert_eq!(
        output.status.code(),
        Some(1),
        "{}",
        stdout_and_stderr(&output)
    );
    assert_says(&output, &["stopped before the protected sale started"]);
}

#[tokio::test]
async fn the_demo_rejects_invalid_settings_and_shows_the_allowed_values() {
    for (args, variables, parts) in [
        (
            &["--buyers", "0"][..],
            &[][..],
            &["--buyers", "'0'", "1 to 1000"][..],
        ),
        (
            &["--buyers", "1001"],
            &[],
            &["--buyers", "'1001'", "1 to 1000"],
        ),
        (&["--seconds", "10s"], &[], &["'10s'", "1 to 3600 seconds"]),
        (&["--seconds", "0"], &[], &["--seconds", "1 to 3600"]),
        (
            &["--stock", "1000000001"],
            &[],
            &["--stock", "1 to 1000000000"],
        ),
        (&["--stock", "-5"], &[], &["'-5'"]),
        (
            &["--bind", "8080"],
            &[],
            &["--bind", "'8080'", "ADDRESS:PORT"],
        ),
        (
            &["--bind", "0.0.0.0:0"],
            &[],
            &["--bind: ", "STOCK_API_TOKEN"],
        ),
        (
            &["--repository", "hope"],
            &[],
            &["--repository", "'hope'", "row-lock, redlock or resident"],
        ),
        (
            &[],
            &[("STOCK_REPOSITORY", "hope")],
            &["STOCK_REPOSITORY", "'hope'", "row-lock"],
        ),
        (
            &[],
            &[("REDLOCK_RESTART_GUARD", "soon")],
            &["REDLOCK_RESTART_GUARD", "'soon'", "max-ttl, off or whole"],
        ),
        (
            &[],
            &[("DATABASE_URL", "postgres://me:hush@h/d")],
            &["DATABASE_URL", "no supported scheme", "mysql://"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "redis://h:1,,")],
            &["REDLOCK_NODES", "entry 2", "redis://host:port"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "http://:hush@h:1")],
            &["REDLOCK_NODES", "URL 1 of 1", "expected redis://"],
        ),
    ] {
        let output = demo(args, variables).await;
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{message}");
        for part in parts {
            assert!(message.contains(part), "{message} lacks {part}");
        }
        assert!(!message.contains("hush"), "{message}");
    }
}

#[tokio::test]
async fn the_demo_reports_an_unreachable_database_with_its_url_and_the_cause() {
    let variables = [("DATABASE_URL", "mysql://me:hush@127.0.0.1:1/stock")];
    let output = demo(&["--repository", "row-lock"], &variables).await;
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    for part in ["mysql://127.0.0.1:1/stock", "unavailable", "refused"] {
        assert!(message.contains(part), "{message} lacks {part}");
    }
    assert!(!message.contains("hush"), "{message}");
}

#[tokio::test]
async fn the_demo_refuses_a_database_with_other_records_than_its_own() {
    let backend = crate::support::backends::Backend::sqlite().await;
    let database = [("DATABASE_URL", &*backend.url)];
    let records = "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock) VALUES (7, 7, 0, 0, 0)";
    backend.run_sql(records).await;
    backend
        .run_sql("INSERT INTO stock_skus (sku, variant_id) VALUES ('DEMO-0A1B2C-CAP-RED', 7)")
        .await;
    let args = ["--seconds", "1", "--buyers", "4"];
    assert!(demo(&args, &database).await.status.success());
    let entries = "SELECT COUNT(*) FROM product_stock_logs";
    let before = backend.run_sql(entries).await;
    for change in [
        "UPDATE stock_skus SET sku = 'DEMO-CAR'",
        "DELETE FROM stock_skus",
    ] {
        backend
            .run_sql(&format!("{change} WHERE variant_id = 7"))
            .await;
        let output = demo(&args, &database).await;
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert_says(&output, &["DATABASE_URL", "other records"]);
        assert_eq!(backend.run_sql(entries).await, before);
    }
}
