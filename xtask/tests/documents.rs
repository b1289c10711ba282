//! The links of all documents resolve, and their commands `cargo xtask …` exist.

use std::process::Command;

use testkit::documents::{Document, all, files};

/// The commands `cargo …` of all documents, from blocks and sentences, each with its document.
fn commands() -> Vec<(String, Vec<String>)> {
    let mut commands = Vec::new();
    for path in all() {
        commands.extend(
            Document::read(&path)
                .cargo_commands()
                .map(|command| (path.clone(), command)),
        );
    }
    assert!(commands.len() > 20, "{commands:?}");
    commands
}

#[test]
fn options_of_xtask_that_documents_show_exist() {
    for (path, command) in commands()
        .iter()
        .filter(|(_, command)| command[0] == "xtask")
    {
        // Arguments after `--` are for the test runner.
        let args = command[1..].iter().take_while(|word| *word != "--");
        let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .args(args)
            .arg("--help")
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{path}: {command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn relative_links_resolve_and_stay_in_their_package() {
    let mut broken = Vec::new();
    for path in files(".md") {
        let links = Document::read(&path).broken_links();
        broken.extend(links.iter().map(|link| format!("{path}: {link}")));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Messages and alerts send users to these pages. Each entry has a page, and what the user looks
/// for there.
const NAMED_BY_PROGRAMS: [(&str, &str); 5] = [
    // The error of `stock backup` on MySQL and MariaDB.
    ("stock/docs/backup.md", "\n## Restore\n"),
    // Two messages of `stock import`.
    ("stock/docs/recipes.md", "\n## A shortage\n"),
    ("stock/docs/recipes.md", "\n## Moving in with open orders\n"),
    // The first line of alerts.yaml.
    ("stock/docs/monitoring.md", "\n## Alerts\n"),
    // The documentation of `RedisNode`.
    (
        "redlock/docs/operating.md",
        "\n## Passwords and permissions\n",
    ),
];

#[test]
fn pages_that_messages_link_to_keep_their_sections() {
    for (path, wanted) in NAMED_BY_PROGRAMS {
        let page = Document::read(path);
        assert!(page.text.contains(wanted), "{path} lacks {wanted:?}");
    }
}
