//! What the long commands show while they work.

use tokio::process::Command;

use crate::support::files::Shop;
use crate::support::program::STOCK;

/// Other tests check that these commands print nothing to a standard error that is no terminal.
#[tokio::test]
async fn backup_restore_and_prune_show_their_progress_on_a_terminal() {
    let shop = Shop::sqlite();
    shop.apply("sku,qty\nMUG,5\n").await.is_clean();
    for (arguments, progress) in [
        ("backup copy.db", "verifying the copy"),
        ("restore copy.db", "verifying the copy"),
        ("logs prune --before 0min", "pruning: 1 log entries"),
    ] {
        let line = format!("'{STOCK}' {arguments} >/dev/null");
        let mut terminal = Command::new("script");
        terminal.args(["--quiet", "--return", "-c", &line, "/dev/null"]);
        terminal.env_clear().env("TERM", "xterm");
        let output = terminal.current_dir(&shop.folder).output().await.unwrap();
        let screen = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.success() && screen.contains(progress),
            "{arguments}: {screen}"
        );
    }
}
