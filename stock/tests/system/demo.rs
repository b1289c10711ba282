//! `stock demo` in a terminal, and during long outages.

use std::process::Command;

use testkit::{RedisServer, SqlServer};

use crate::support::demo::{
    assert_only_the_first_oversold, assert_says, demo, figure, stdout_and_stderr,
};
use crate::support::program::STOCK;

/// Freshly started lock nodes do not vote yet. The demo must say what it waits for.
#[tokio::test]
async fn the_demo_waits_for_freshly_started_lock_nodes_and_reports_the_wait() {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let variables = [
        ("REDLOCK_NODES", &*urls.join(",")),
        ("REDLOCK_RESTART_GUARD", "20"),
    ];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(
        &output,
        &[
            "The lock nodes just started",
            "REDLOCK_RESTART_GUARD",
            "The protected sale starts in ",
        ],
    );
    assert_eq!(
        figure(&output, "retried requests"),
        0,
        "{}",
        stdout_and_stderr(&output)
    );
}

#[test]
fn the_demo_announces_the_sale_in_a_terminal_and_fits_80_columns() {
    // `script` gives the demo a terminal. The log is off, because its lines are not wrapped.
    let line = format!("RUST_LOG=off '{STOCK}' demo --seconds 1 --buyers 16 --stock 500");
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "-c", &line, "/dev/null"]);
    let path = std::env::var_os("PATH").unwrap();
    let output = script
        .env_clear()
        .env("PATH", path)
        .env("TERM", "xterm")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", stdout_and_stderr(&output));
    assert_says(
        &output,
        &["about to start", "orders a second", "paid orders"],
    );
    let printed = String::from_utf8_lossy(&output.stdout).replace("\x1b[2K", "");
    for row in printed.split(['\r', '\n']) {
        assert!(row.chars().count() <= 80, "{row}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_retries_through_a_database_restart_and_does_not_oversell() {
    let server = SqlServer::start().await.unwrap();
    let url = server.url("test");
    let variables = [("DATABASE_URL", &*url)];
    let selling = demo(&["--seconds", "20"], &variables);
    let outage = async {
        let has_sold = "SELECT 1 FROM product_stock_logs WHERE action = 'reserve' LIMIT 1";
        testkit::eventually(async || {
            server
                .query("test", has_sold)
                .await
                .is_ok_and(|rows| !rows.is_empty())
        })
        .await;
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        server.kill().await.unwrap();
        // Longer than the timeout for a connection. A shorter outage may fall between two
        // transactions.
        tokio::time::sleep(std::time::Duration::from_secs(7)).await;
        server.restart().await.unwrap();
    };
    let (output, ()) = tokio::join!(selling, outage);
    assert_only_the_first_oversold(&output);
    assert_ne!(figure(&output, "retried requests"), 0);
}
