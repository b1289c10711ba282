//! The value of a shared lock: its format, its length, and values that only resemble it.

use futures_util::future::try_join_all;
use testkit::RedisServer;

use crate::support::{SECOND, builder_for, command, commands_run, connected};

#[tokio::test]
async fn a_writer_blocks_readers_even_if_its_owner_name_resembles_a_reader_list() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let readers = connected(&servers).await;
    for owner in ["redlock:shared-cache", "redlock:shared"] {
        let writers = builder_for(&servers).owner(owner).build().unwrap();
        let writer = writers.lock("x").await.unwrap();
        let refused = readers.try_lock("x").await.unwrap_err();
        assert!(refused.to_string().contains(owner), "{refused}");
        let reader = readers.lock_shared("x").wait(std::time::Duration::ZERO);
        assert!(reader.await.unwrap_err().is_contended(), "{owner}");
        assert_eq!(readers.inspect("x").await.holder().as_deref(), Some(owner));
        // Older clients take every value with this start for a list of readers.
        let stored = command(&servers[0], &["GET", "x"]).await;
        assert!(!stored.text().unwrap().starts_with("redlock:shared"));
        writer.release().await.unwrap();
    }
}

#[tokio::test]
async fn a_foreign_value_that_resembles_a_list_of_readers_keeps_readers_out() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    for value in [
        "redlock:shared",
        "redlock:shared-cache:AAAAAAAAAAAAAAAAAAAAAAAAAAA",
        "redlock:shared\nnotes",
        "redlock:shared\nreader\n0\nnotes",
    ] {
        command(&servers[0], &["SET", "x", value, "PX", "60000"]).await;
        let reader = redlock.lock_shared("x").wait(std::time::Duration::ZERO);
        assert!(reader.await.unwrap_err().is_contended(), "{value:?}");
        let stored = command(&servers[0], &["GET", "x"]).await;
        assert_eq!(stored.text(), Some(value));
    }
}

/// Clients of earlier versions read and write the same list.
#[tokio::test]
async fn the_stored_reader_list_of_a_shared_lock_keeps_its_format() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let list = "redlock:shared\nlong:1\n0\nshort:2\n20000";
    command(&servers[0], &["SET", "x", list, "PX", "600000"]).await;
    let stored = async || command(&servers[0], &["GET", "x"]).await;
    let redlock = builder_for(&servers).owner("new").build().unwrap();
    let reader = redlock.lock_shared("x").await.unwrap();
    let joined = stored().await;
    let own = joined.text().unwrap().strip_prefix(list).unwrap();
    let (value, early) = own.strip_prefix('\n').unwrap().split_once('\n').unwrap();
    assert!(value.starts_with("new:"), "{own:?}");
    assert!((500_000..=590_000).contains(&early.parse::<u32>().unwrap()));
    reader.release().await.unwrap();
    assert_eq!(stored().await.text(), Some(list));
}

#[tokio::test]
async fn a_thousand_readers_of_one_process_share_one_list_entry_and_its_renewal() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let requests = (0..1_000).map(|_| redlock.try_lock_shared("x"));
    let readers = try_join_all(requests).await.unwrap();
    let list = command(&servers[0], &["GET", "x"]).await;
    assert_eq!(list.text().unwrap().lines().count(), 3);

    let before = commands_run(&servers[0], "set").await;
    let validity = || readers[999].validity();
    let mut last = validity();
    while validity() <= last {
        last = validity();
        tokio::time::sleep(SECOND / 50).await;
    }
    let writes = commands_run(&servers[0], "set").await - before;
    assert!(writes < 50, "{writes} writes for a renewal of all readers");
    assert!(readers.iter().all(|reader| reader.is_valid()));
}

/// Clients of earlier versions know no limit, so a list may be longer.
#[tokio::test]
async fn a_full_reader_list_rejects_new_processes_and_keeps_serving_listed_ones() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let (listed, new) = (connected(&servers).await, connected(&servers).await);
    let reader = listed.lock_shared("x").await.unwrap();
    let own = command(&servers[0], &["GET", "x"]).await;
    let list_others = async |count: usize| {
        let others: String = (0..count).map(|it| format!("\nold:{it}\n0")).collect();
        let list = own.text().unwrap().to_owned() + &others;
        command(&servers[0], &["SET", "x", &list, "PX", "60000"]).await;
    };
    for others in [255, 300] {
        list_others(others).await;
        let error = new.try_lock_shared("x").await.unwrap_err();
        assert!(error.is_contended(), "{error}");
        assert!(error.to_string().contains("256 reading"), "{error}");
        reader.extend(10 * SECOND).await.unwrap();
        drop(listed.try_lock_shared("x").await.unwrap());
        let list = command(&servers[0], &["GET", "x"]).await;
        assert_eq!(list.text().unwrap().lines().count(), 3 + 2 * others);
    }
    list_others(254).await;
    drop(new.try_lock_shared("x").await.unwrap());
}
