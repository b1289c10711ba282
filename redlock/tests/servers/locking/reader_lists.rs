//! The value of a shared lock: its format, and values that only resemble it.

use testkit::RedisServer;

use crate::support::{command, connected, over};

#[tokio::test]
async fn a_writer_keeps_readers_out_whatever_its_owner_is_called() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let readers = connected(&servers).await;
    for owner in ["redlock:shared-cache", "redlock:shared"] {
        let writers = over(&servers).owner(owner).build().unwrap();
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
async fn the_list_of_readers_keeps_its_format() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let list = "redlock:shared\nlong:1\n0\nshort:2\n20000";
    command(&servers[0], &["SET", "x", list, "PX", "600000"]).await;
    let stored = async || command(&servers[0], &["GET", "x"]).await;
    let redlock = over(&servers).owner("new").build().unwrap();
    let reader = redlock.lock_shared("x").await.unwrap();
    let joined = stored().await;
    let own = joined.text().unwrap().strip_prefix(list).unwrap();
    let (value, early) = own.strip_prefix('\n').unwrap().split_once('\n').unwrap();
    assert!(value.starts_with("new:"), "{own:?}");
    assert!((500_000..=590_000).contains(&early.parse::<u32>().unwrap()));
    reader.release().await.unwrap();
    assert_eq!(stored().await.text(), Some(list));
}
