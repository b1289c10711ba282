//! Turns each transcript into tests. `tests/README.md` shows how to write one.

use std::collections::BTreeSet;

use crate::support::transcript::play;
use crate::support::transcript::shop::{Database, Repository, Setup};

const ON_SQLITE: Setup = Setup(Database::Sqlite, Repository::Redlock);

/// Defines a test of each file of a folder, for each of the setups.
macro_rules! transcripts {
    ($folder:ident: [$($file:ident),+ $(,)?] on $setups:tt) => {
        mod $folder {
            pub(super) const FILES: &[&str] = &[$(stringify!($file)),+];
            $(transcripts!(@file $folder, $file, $setups);)+
        }
    };
    (@file $folder:ident, $file:ident, {
        $($(#[$feature:meta])? $tier:ident: [$($name:ident = $database:ident + $repository:ident),+],)+
    }) => {
        mod $file {$(
            $(#[$feature])?
            mod $tier {
                use $crate::support::transcript::play_file;
                use $crate::support::transcript::shop::{Database, Repository, Setup};
                $(
                    #[tokio::test(flavor = "multi_thread")]
                    async fn $name() {
                        let (folder, file) = (stringify!($folder), stringify!($file));
                        let path = format!("tests/checks/transcripts/{folder}/{file}.txt");
                        play_file(&path, Setup(Database::$database, Repository::$repository)).await;
                    }
                )+
            }
        )+}
    };
}

transcripts! {
    http: [
        baskets, carts, customers, expired_orders, feed, holds, late_payments, open_orders,
        operations, orders, records, retries, short_lines, skus, warehouses,
    ] on {
        standalone: [row_lock = Sqlite + RowLock, redlock = Sqlite + Redlock],
        #[cfg(feature = "server-tests")]
        servers: [
            row_lock = MariaDb + RowLock, redlock = MariaDb + Redlock, cached = Sqlite + Cached,
            resident_on_sqlite = Sqlite + Resident, resident_on_mariadb = MariaDb + Resident
        ],
        #[cfg(feature = "long-tests")]
        containers: [row_lock = MySql + RowLock, redlock = MySql + Redlock, resident = MySql + Resident],
    }
}

transcripts! {
    commands: [backups, invalid_requests, settings, usage] on {
        standalone: [sqlite = Sqlite + Redlock],
    }
}

transcripts! {
    imports: [advice, basics, counts, deliveries, names, numbers, products, repeated_lists, systems] on {
        standalone: [sqlite = Sqlite + Redlock],
    }
}

#[test]
fn every_transcript_has_its_tests() {
    for (folder, listed) in [
        ("http", http::FILES),
        ("commands", commands::FILES),
        ("imports", imports::FILES),
    ] {
        let files = std::fs::read_dir(format!("tests/checks/transcripts/{folder}")).unwrap();
        let files = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        let listed = listed.iter().map(|name| format!("{name}.txt"));
        assert_eq!(BTreeSet::from_iter(files), BTreeSet::from_iter(listed));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_in_the_readme_passes() {
    let readme = testkit::documents::Document::read("tests/README.md");
    let example = readme.in_language("text").next().unwrap();
    play("example", &example.text, ON_SQLITE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_transcript_shows_its_file_its_line_and_both_responses() {
    let start = "# A comment.\nPUT /v1/stocks/1/0 {\"product_id\": 7, \"stock\": 3}\n  -> 201\n";
    for (step, expected, real) in [
        ("GET /v1/stocks/2/0", " -> 200", "404 {"),
        ("GET /v1/stocks/2/0", " -> 404 overflow", "not_found"),
        ("GET /v1/stocks/2/0", r#" -> 404 "…hat…""#, "variant 2"),
        (
            "GET /v1/stocks/1/0",
            r#" -> 200 {"stock": 4}"#,
            r#""stock":3"#,
        ),
        (
            "GET /v1/stocks/1/0",
            r#" -> 200 {"id": "(absent)"}"#,
            r#""id":1"#,
        ),
        (
            "GET /v1/stocks/1/0",
            r#" -> 200 {"sku": null}"#,
            r#""id":1"#,
        ),
        ("GET /v1/stocks/1/0", " -> 200 replayed", r#""id":1"#),
        ("GET /v1/stocks", r#" -> 200 {"items": []}"#, r#""id":1"#),
        ("GET /v1/stocks/1/0", " -> 200\n  x-cache: far", "x-cache"),
        ("sql SELECT stock FROM product_stocks", " -> 4", "3"),
        ("levels", " -> =4", "=3"),
        ("$ echo one", " -> 1", "status 0"),
        ("$ echo one; echo two", "\n  t…\n  o…", "one\ntwo"),
        ("$ echo one >&2", "", "! one"),
    ] {
        let (text, setup) = (format!("{start}{step}{expected}\n"), ON_SQLITE);
        let failure = play("a.txt", &text, setup).await.unwrap_err();
        let (wanted, got) = failure.split_once("got: ").unwrap();
        let expected = expected.lines().next().unwrap_or_default();
        assert!(wanted.starts_with(&format!("a.txt:4: {step}")), "{failure}");
        let (_, wanted) = wanted.split_once("\nexpected: ").unwrap();
        assert!(
            wanted.contains(expected.trim_start_matches(" -> ")),
            "{failure}"
        );
        assert!(got.contains(real), "{failure}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_in_a_transcript_fails_with_its_line() {
    for step in [
        "GET /v1/stocks",
        "GET /v1/stocks -> 200 {",
        "GET /v1/orders/$unknown -> 404",
        "GET /v1/orders/7 -> 404 not_found\n  X-Cache: far",
        "levels\n  GET /v1/stocks -> 404",
        "expire 7",
        "new shops",
    ] {
        let text = format!("# A comment.\n{step}");
        let failure = play("a.txt", &text, ON_SQLITE).await.unwrap_err();
        assert!(failure.starts_with("a.txt:2: "), "{failure}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transcript_fails_if_it_leaves_a_record_that_disagrees_with_its_log() {
    let text = "$ stock import sample.csv --apply
sql UPDATE product_stocks SET stock = 99, available_stock = 99";
    let failure = play("a.txt", text, ON_SQLITE).await.unwrap_err();
    assert!(failure.contains("got: status 1"), "{failure}");
}
