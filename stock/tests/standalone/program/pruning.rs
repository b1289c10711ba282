//! `stock logs prune` with an age that may be meant as months.

use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::program::STOCK;

#[tokio::test]
async fn pruning_asks_whether_a_bare_m_means_minutes_but_only_on_a_terminal() {
    // An age of zero covers the whole log.
    for (rest_of_line, answer, asks, prunes) in [
        ("0m", "\n", true, false),
        ("0m", "", true, false),
        ("0m", "y\n", true, true),
        ("0min", "", false, true),
        ("0m </dev/null", "", false, true),
        ("0m >/dev/null 2>&1", "n\n", true, false),
    ] {
        let backend = Backend::sqlite().await;
        let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
        shop.apply("sku,qty\nMUG,5\n").await.is_clean();
        let line = format!("'{STOCK}' logs prune --before {rest_of_line}");
        let mut terminal = Command::new("script");
        terminal.args(["--quiet", "--return", "-c", &line, "/dev/null"]);
        terminal.env_clear().env("DATABASE_URL", &backend.url);
        let mut terminal = terminal
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let keyboard = terminal.stdin.as_mut().unwrap();
        keyboard.write_all(answer.as_bytes()).await.unwrap();
        let output = terminal.wait_with_output().await.unwrap();

        let screen = String::from_utf8_lossy(&output.stdout);
        let has_asked = screen.contains("0min") && screen.contains("0months");
        assert_eq!(
            (has_asked, output.status.success()),
            (asks, prunes),
            "{line}: {screen}"
        );
        let entries = backend
            .run_sql("SELECT COUNT(*) FROM product_stock_logs")
            .await;
        assert_eq!(entries, [Some(i64::from(!prunes))], "{line}: {screen}");
    }
}
