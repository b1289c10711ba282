//! `stock demo` as a process: its output, its exit status, and its table.

use crate::support::demo::{
    Playing, assert_only_the_first_oversold, assert_says, demo, everything, figures,
};
use crate::support::http::http_client;

#[tokio::test]
async fn with_nothing_installed_locks_keep_from_overselling_although_nodes_fail() {
    let output = demo(&["--stock", "50", "--seconds", "12"], &[]).await;
    assert_only_the_first_oversold(&output);
    assert_says(
        &output,
        &[
            "was killed; 4 of 5 vote; selling goes on",
            "Sold out. More units have arrived.",
        ],
    );
    assert_ne!(figures(&output, "lock node failures")[1], "0");
}

#[tokio::test]
async fn row_locks_keep_from_overselling_too() {
    let output = demo(&["--seconds", "3", "--repository", "row-lock"], &[]).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["row locks"]);
}

/// If visitors stop lock nodes, they stay stopped, and nothing is oversold.
#[tokio::test]
async fn without_a_quorum_the_sale_goes_on_until_visitors_let_nodes_answer_again() {
    let (mut playing, client) = (Playing::start(), http_client());
    let url = playing.says("Control room: ").await;
    let page = client.get(&url).send().await.unwrap().text().await.unwrap();
    assert!(
        page.contains("<title>stock · control room</title>"),
        "{page}"
    );
    playing.says("The second sale has locks on 5 nodes").await;
    let look = async || -> serde_json::Value {
        client
            .get(format!("{url}/v1/room"))
            .send()
            .await
            .unwrap()
            .json()
            .await
            .unwrap()
    };
    let sells = async || look().await["operations"]["per_second"].as_f64().unwrap() > 0.0;
    let soon = std::time::Duration::from_secs(30);
    testkit::eventually(soon, sells).await;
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
    playing.says("selling goes on under row locks").await;
    let figure = async |name: &str| -> f64 {
        let page = client.get(format!("{url}/metrics")).send().await.unwrap();
        let page = page.text().await.unwrap();
        let value = page.lines().find_map(|line| line.strip_prefix(name));
        value.unwrap().trim().parse().unwrap()
    };
    let has_no_lease = async || are("hung").await && figure("redlock_leases ").await == 0.0;
    testkit::eventually(soon, has_no_lease).await;
    let done = async || figure(r#"stock_requests_total{outcome="done"}"#).await;
    let before = done().await;
    testkit::eventually(soon, async || done().await > before + 100.0).await;
    act("unfreeze").await;
    testkit::eventually(soon, async || are("up").await && sells().await).await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
}

#[tokio::test]
async fn the_sale_with_locks_has_as_few_units_as_the_first_and_sells_out() {
    let mut playing = Playing::start();
    playing.says("Sold out. More units have arrived.").await;
    let output = playing.end().await;
    assert_only_the_first_oversold(&output);
    let [first, second] = figures(&output, "units").map(|units| units.parse::<u64>().unwrap());
    assert_eq!(second % first, 0, "{}", everything(&output));
    assert_ne!(figures(&output, "refused requests")[1], "0");
}

#[tokio::test]
async fn the_demo_listens_where_it_is_told_and_then_asks_for_the_token() {
    let port = testkit::Port::draw().unwrap();
    let address = format!("127.0.0.1:{}", port.number());
    let token = "sixteen-characters";
    let mut playing = Playing::with(&["--bind", &address], &[("STOCK_API_TOKEN", token)]);
    let url = playing.says("Control room: ").await;
    assert_eq!(url, format!("http://{address}"));
    let room = || http_client().get(format!("{url}/v1/room"));
    assert_eq!(room().send().await.unwrap().status(), 401);
    assert_eq!(
        room().bearer_auth(token).send().await.unwrap().status(),
        200
    );
    playing.end().await;
}

#[tokio::test]
async fn ctrl_c_ends_the_sale_with_a_table() {
    let mut playing = Playing::start();
    playing.says("The second sale").await;
    playing.says("was killed").await;
    assert_only_the_first_oversold(&playing.end().await);
}

#[tokio::test]
async fn ctrl_c_before_the_sale_with_locks_is_no_success() {
    let mut playing = Playing::start();
    playing.says("First without a lock").await;
    let output = playing.end().await;
    assert_eq!(output.status.code(), Some(1), "{}", everything(&output));
    assert_says(&output, &["stopped before the sale with locks began"]);
}

#[tokio::test]
async fn bad_values_are_refused_with_what_is_allowed() {
    for (args, variables, parts) in [
        (
            &["--buyers", "0"][..],
            &[][..],
            &["--buyers", "'0'", "1..=1000"][..],
        ),
        (
            &["--buyers", "1001"],
            &[],
            &["--buyers", "'1001'", "1..=1000"],
        ),
        (&["--seconds", "0"], &[], &["--seconds", "1..=3600"]),
        (
            &["--stock", "1000000001"],
            &[],
            &["--stock", "1..=1000000000"],
        ),
        (&["--stock", "-5"], &[], &["'-5'"]),
        (
            &["--bind", "8080"],
            &[],
            &["--bind", "'8080'", "ADDRESS:PORT"],
        ),
        (&["--bind", "0.0.0.0:0"], &[], &["STOCK_API_TOKEN"]),
        (
            &["--repository", "hope"],
            &[],
            &["--repository", "'hope'", "row-lock, redlock, resident"],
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
            &["DATABASE_URL", "me:***@h", "mysql://"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "redis://h:1,,")],
            &["REDLOCK_NODES", "redis://h:", "redis://host:port"],
        ),
        (
            &[],
            &[("REDLOCK_NODES", "http://:hush@h:1")],
            &["REDLOCK_NODES", "http://***@h:1", "redis://host:port"],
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
async fn a_database_that_is_down_is_named_with_the_cause() {
    let variables = [("DATABASE_URL", "mysql://me:hush@127.0.0.1:1/stock")];
    let output = demo(&["--repository", "row-lock"], &variables).await;
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    for part in ["mysql://me:***@127.0.0.1:1/stock", "unavailable", "refused"] {
        assert!(message.contains(part), "{message} lacks {part}");
    }
    assert!(!message.contains("hush"), "{message}");
}
