//! The commands in all documents work, and each code block is tested somewhere.

use std::path::Path;

use testkit::documents::{Document, all};
use testkit::{Port, RedisServer, SqlServer};

use crate::support::cluster::PAIR_MANUAL;
use crate::support::program;

/// Blocks other than `console`: the file, the language, and the test that runs them.
const ELSEWHERE: &[(&str, &str, &str)] = &[
    ("ARCHITECTURE.md", "", "none: drawings"),
    ("README.md", "rust", "examples/quickstart"),
    ("README.md", "toml", "examples/quickstart"),
    ("redlock/README.md", "rust,no_run", "examples/quickstart"),
    ("redlock/README.md", "sql", "fencing_recipe.rs"),
    ("redlock/README.md", "toml", "examples/quickstart"),
    ("redlock/docs/command.md", "crontab", "redlock's tests"),
    ("UPGRADING.md", "sql", "shared_database.rs"),
    ("redlock/docs/command.md", "ini", "redlock's tests"),
    ("redlock/docs/command.md", "sh", "redlock's tests"),
    ("redlock/docs/comparison.md", "rust", "redlock's tests"),
    ("redlock/docs/guide.md", "rust", "doc tests"),
    ("redlock/docs/guide.md", "rust,ignore", "examples/web"),
    ("redlock/docs/guide.md", "sql", "fencing_recipe.rs"),
    ("redlock/docs/operating.md", "text", "redlock's tests"),
    ("stock/README.md", "rust", "doc tests"),
    ("stock/README.md", "toml", "this file"),
    ("stock/docs/backup.md", "sh", "restore.rs"),
    ("stock/docs/clusters.md", "ini", "checks/clusters.rs"),
    ("stock/docs/clusters.md", "sql", "checks/clusters.rs"),
    ("stock/docs/deploying.md", "ini", "restore/replay.rs"),
    ("stock/docs/deploying.md", "nginx", "nginx.rs"),
    ("stock/docs/deploying.md", "sql", "this file"),
    ("stock/docs/files.md", "sql", "undone_import.rs"),
    ("stock/docs/library.md", "rust", "doc tests"),
    ("stock/docs/library.md", "rust,no_run", "doc tests"),
    ("stock/docs/maintenance.md", "sh", "restore.rs"),
    ("stock/docs/maintenance.md", "sql", "retention.rs"),
    ("tests/README.md", "text", "checks/transcripts.rs"),
    (PAIR_MANUAL, "ini", "checks/clusters.rs"),
    (PAIR_MANUAL, "sh", "checks/clusters/rebuild.rs"),
    (PAIR_MANUAL, "sql", "checks/clusters.rs"),
];

/// The service runs beside the next commands. The demo is shortened. `curl` ignores the user's
/// settings and proxies.
const STOCK: &str = r#"
curl() { command curl --disable --noproxy '*' "$@"; }
stock() {
  case $1 in
    demo) command stock "$@" --seconds 1 ;;
    serve)
      [ -z "$served" ] || { kill $served; wait $served; }
      command stock "$@" >said &
      served=$!
      until curl -sf "localhost:$PORT/readyz" >/dev/null && [ -s said ]; do kill -0 $served || return; sleep 0.1; done
      cat said ;;
    *) command stock "$@" ;;
  esac
}
"#;

/// Prepares a shell with the program, and a folder with the sample file where the repository has
/// it. The only settings are a free port, and a shutdown without a pause.
pub(super) fn shell_with_stock(port: &Port) -> String {
    let program = Path::new(program::STOCK);
    let (programs, port) = (program.parent().unwrap().display(), port.number());
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/sample.csv");
    format!(
        "PATH='{programs}':$PATH PORT={port}; export STOCK_BIND=127.0.0.1:{port} STOCK_DRAIN=0
        mkdir stock; cp '{sample}' stock/\n{STOCK}"
    )
}

#[test]
fn the_commands_of_the_stock_readme_and_guides_work_without_servers() {
    for path in [
        "stock/README.md",
        "stock/docs/files.md",
        "stock/docs/orders.md",
    ] {
        let port = Port::draw().unwrap();
        let here = format!(":{}", port.number());
        Document::read(path).run(&shell_with_stock(&port), &[(":8080", &here)]);
    }
}

/// The crate `shop` proves that these dependencies are enough for a program with `Inventory`.
#[test]
fn the_stock_readme_shows_the_dependencies_of_the_shop_example() {
    let readme = Document::read("stock/README.md");
    let shown = &readme.in_language("toml").next().unwrap().text;
    let manifest = include_str!("../../../examples/shop/Cargo.toml");
    let manifest = manifest.replace(r#"path = "../../stock""#, r#"git = "<repository>""#);
    assert!(
        manifest.contains(shown.as_str()),
        "{manifest}\nhas other dependencies than\n{shown}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_of_all_documents_work() {
    let (nodes, cache, database) = tokio::join!(
        RedisServer::fleet(3),
        RedisServer::start(),
        SqlServer::start()
    );
    let (nodes, cache, database) = (nodes.unwrap(), cache.unwrap(), database.unwrap());
    let nodes = nodes.iter().map(RedisServer::url).collect::<Vec<_>>();
    // The commands then run as the documented user, with the documented rights only.
    let deploying = Document::read("stock/docs/deploying.md");
    let setup = &deploying.in_language("sql").next().unwrap().text;
    for statement in setup.lines() {
        database.query("", statement).await.unwrap();
    }
    let port = Port::draw().unwrap();
    let before = shell_with_stock(&port);
    let here = [
        (
            "mysql://stock@db/stock DATABASE_PASSWORD=…",
            format!(
                "mysql://stock@{}/stock DATABASE_PASSWORD=secret",
                database.addr()
            ),
        ),
        (
            "redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3",
            nodes.join(","),
        ),
        (
            "REDIS_HOST=10.0.0.9",
            format!("REDIS_HOST=127.0.0.1 REDIS_PORT={}", cache.port()),
        ),
        ("0.0.0.0:8080", port.addr().to_string()),
        (":8080", format!(":{}", port.number())),
        (
            "STOCK_API_TOKEN=…",
            "STOCK_API_TOKEN=0123456789abcdef".to_owned(),
        ),
    ];
    let here = here
        .each_ref()
        .map(|(theirs, ours)| (*theirs, ours.as_str()));
    for path in all() {
        let document = Document::read(&path);
        let is_elsewhere = |language: &str| {
            ELSEWHERE
                .iter()
                .any(|(file, known, _)| *file == path && *known == language)
        };
        for block in &document.blocks {
            let is_known = block.language == "console" || is_elsewhere(&block.language);
            assert!(
                is_known,
                "nothing checks this block of {path}:\n{}",
                block.text
            );
        }
        // The tests of `redlock` run the commands of its pages, because they have its program.
        if !path.starts_with("redlock/") {
            document.run(&before, &here);
        }
    }
}

#[tokio::test]
async fn every_stock_command_mentioned_in_the_docs_exists() {
    for path in all() {
        for command in Document::read(&path).commands_of("stock") {
            let args = command
                .split_whitespace()
                .skip(1)
                .filter(|word| *word != "…");
            let mut stock = tokio::process::Command::new(program::STOCK);
            let output = stock.args(args).arg("--help").output().await.unwrap();
            assert!(
                output.status.success(),
                "{path}: {command}: {}",
                String::from_utf8_lossy(&output.stderr)
            );
        }
    }
}
