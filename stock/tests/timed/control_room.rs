//! The control room shows a failed node within seconds.

use std::time::{Duration, Instant};

use serde_json::json;
use stock::internals::instance::Mode;
use testkit::{PATIENCE, RedisServer};

use crate::support::browser::Browser;
use crate::support::control_room::{DESKTOP, Running, node};

/// Time limit for showing a dead node.
const AT_ONCE: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_shows_record_levels_and_dead_or_hung_nodes_within_seconds() {
    let nodes = RedisServer::fleet(5).await.unwrap();
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let running = Running::start(Mode::Service, &[("REDLOCK_NODES", &urls.join(","))]).await;
    running
        .ask(
            reqwest::Method::PUT,
            "/v1/stocks/4711/3",
            json!({"product_id": 7, "stock": 1_234}),
        )
        .await;
    let record = running
        .ask(
            reqwest::Method::POST,
            "/v1/stocks/4711/3/lock",
            json!({"quantity": 34}),
        )
        .await;

    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    for number in 1..=5 {
        browser.until_true(PATIENCE, &node(number, "up")).await;
    }
    browser
        .until_true(
            PATIENCE,
            "document.querySelectorAll('#records td').length === 8",
        )
        .await;
    let cells = browser
        .run("return [...document.querySelectorAll('#records td')].map((cell) => cell.textContent)")
        .await;
    let cells: Vec<_> = cells
        .as_array()
        .unwrap()
        .iter()
        .map(|cell| cell.as_str().unwrap().replace(',', ""))
        .collect();
    let shown = |name: &str| record[name].to_string();
    let expected = [
        "variant_id",
        "warehouse_id",
        "",
        "reserved_stock",
        "locked_stock",
        "available_stock",
        "stock",
        "version",
    ];
    let expected: Vec<_> = expected
        .iter()
        .map(|name| match *name {
            "" => String::new(),
            "variant_id" => format!("variant {}", shown(name)),
            _ => shown(name),
        })
        .collect();
    assert_eq!(cells, expected);

    nodes[2].kill().await.unwrap();
    let killed = Instant::now();
    browser.until_true(AT_ONCE, &node(3, "down")).await;
    nodes[3].pause().await.unwrap();
    browser.until_true(AT_ONCE, &node(4, "hung")).await;
    eprintln!("both were seen after {:?}", killed.elapsed());
    browser
        .until_true(
            PATIENCE,
            "document.querySelector('#quorum').textContent.startsWith('3 of 5')",
        )
        .await;
    browser.save_screenshot("desktop-two-nodes-away").await;
    nodes[3].resume().await.unwrap();
    browser.until_true(PATIENCE, &node(4, "up")).await;

    let others = "return performance.getEntriesByType('resource').map((entry) => entry.name)\
                  .filter((name) => new URL(name).origin !== location.origin)";
    assert_eq!(browser.run(others).await, json!([]));
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_pages_buttons_freeze_kill_and_restart_a_lock_node() {
    let running = Running::start(Mode::Demo, &[]).await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(&running.url("/")).await;
    browser.until_true(PATIENCE, &node(2, "up")).await;
    let press = async |action: &str| {
        // Uses only the keyboard here, too.
        let find = format!(
            "document.querySelector('[data-node=\"2\"] button[aria-label^=\"{action} \"]').focus(); return null"
        );
        browser.run(&find).await;
        browser.press("\u{e007}").await;
    };
    for (action, state) in [("freeze", "hung"), ("unfreeze", "up"), ("kill", "down")] {
        press(action).await;
        browser.until_true(AT_ONCE, &node(2, state)).await;
    }
    browser.save_screenshot("demo-a-node-is-down").await;
    press("restart").await;
    browser.until_true(PATIENCE, &node(2, "up")).await;
    assert_eq!(
        browser
            .run("return document.querySelector('#trouble').textContent")
            .await,
        ""
    );
    assert_eq!(browser.console_problems().await, Vec::<String>::new());
    browser.close().await;
}
