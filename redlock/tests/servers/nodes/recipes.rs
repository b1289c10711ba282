//! The recipes of the guide and the programs of the comparison work.

use std::cell::RefCell;

use redlock::Cause;
use testkit::documents::Document;
use testkit::{Port, RedisServer, eventually};

use crate::support::cli::Notes;
use crate::support::recipes::passwords::rotating_node;
use crate::support::recipes::{with_redlock, with_rslock};
use crate::support::{SECOND, builder_for, command, lock_keys, unguarded};

#[tokio::test]
async fn a_held_lock_survives_a_new_password_and_the_loss_of_all_connections() {
    let (servers, notes) = (RedisServer::fleet(3).await.unwrap(), Notes::new());
    std::fs::write(notes.path("password"), "first\n").unwrap();
    let mut builder = unguarded();
    for server in &servers {
        let user = [
            "ACL", "SETUSER", "locks", "on", ">first", "~*", "&*", "+@all",
        ];
        command(server, &user).await;
        let url = format!("redis://locks@{}", server.addr());
        builder = builder.node(rotating_node(&url, notes.path("password")).unwrap());
    }
    let ttl = 60 * SECOND;
    let redlock = builder.ttl(ttl).max_ttl(ttl).build().unwrap();
    let guard = redlock.lock("import").await.unwrap();
    eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;

    std::fs::write(notes.path("password"), "second\n").unwrap();
    for server in &servers {
        command(server, &["ACL", "SETUSER", "locks", "resetpass", ">second"]).await;
    }
    let cut = servers
        .iter()
        .map(|server| command(server, &["CLIENT", "KILL", "USER", "locks"]));
    for killed in futures_util::future::join_all(cut).await {
        assert_eq!(killed.int(), Some(1));
    }

    eventually(|| async { guard.extend(ttl).await.is_ok() }).await;
    let other = builder_for(&servers).build().unwrap();
    assert!(other.try_lock("import").await.unwrap_err().is_contended());
    guard.release().await.unwrap();
}

/// The application uses database 0. The locks use the database that operating.md names, and staging
/// uses the next one.
#[tokio::test]
async fn a_separate_database_isolates_locks_from_flushdb_and_other_clients_max_ttl() {
    let page = Document::read("redlock/docs/operating.md");
    let mut quoted = page.text.split('`');
    let database = quoted.find_map(|it| it.strip_prefix("redis://10.0.0.1/"));
    let database: u8 = database
        .expect("the page names a database")
        .parse()
        .unwrap();
    let server = RedisServer::start().await.unwrap();
    let client = |database: u8| unguarded().nodes([format!("{}/{database}", server.url())]);
    let production = client(database).build().unwrap();
    let guard = production.lock("job").await.unwrap();
    command(&server, &["FLUSHDB"]).await;
    guard.release().await.unwrap();

    for (staging, is_shared) in [(database + 1, false), (database, true)] {
        let staging = client(staging).key_prefix("staging:").max_ttl(300 * SECOND);
        assert!(staging.build().unwrap().ready(30 * SECOND).await);
        let preflight = production.preflight().await.to_string();
        assert_eq!(
            preflight.contains("max_ttl of 300s"),
            is_shared,
            "{preflight}"
        );
    }
}

#[tokio::test]
async fn node_status_reports_a_never_reachable_server_after_ready_fails() {
    let port = Port::draw().unwrap();
    let url = format!("redis://{}", port.addr());
    let redlock = unguarded().nodes([&url]).build().unwrap();
    assert!(!redlock.ready(SECOND).await);
    eventually(|| async { !redlock.node_failures().is_empty() }).await;
    assert_eq!(redlock.node_status(), [(url, Some(Cause::Refused))]);
}

#[tokio::test]
async fn the_redlock_and_rslock_comparison_examples_do_their_work_under_the_lock() {
    let server = RedisServer::start().await.unwrap();
    let pages = RefCell::new(Vec::new());
    let write = async |page| {
        assert_eq!(server.keys("import").await, ["import"]);
        pages.borrow_mut().push(page);
    };
    let fenced = async |page, token: i64| {
        assert!(token > 0);
        write(page).await;
    };
    with_redlock::import(vec![server.url()], fenced)
        .await
        .unwrap();
    with_rslock::import(vec![server.url()], &write)
        .await
        .unwrap();
    assert_eq!(*pages.borrow(), [0, 1, 2, 0, 1, 2]);
}
