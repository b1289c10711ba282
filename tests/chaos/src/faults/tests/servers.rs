//! Tests that need Redis and MariaDB.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use testkit::{PATIENCE, Proxy, RedisServer, SqlServer, StockServer, eventually};
use tokio::net::TcpStream;

use super::{SILENT, is_done_and_undone, is_hurt, says};
use crate::child::Child;
use crate::faults::Fault;
use crate::faults::client::{How as MemberHow, Member, MemberFault};
use crate::faults::database::{DatabaseFault, How as DatabaseHow};
use crate::faults::link::{Link, LinkFault, Trouble};
use crate::faults::node::{How, Node, NodeFault};
use crate::record::Record;

#[tokio::test]
async fn node_faults_pause_kill_and_wipe_a_redis_server() {
    let server = RedisServer::builder()
        .persistent(true)
        .start()
        .await
        .unwrap();
    let node = Arc::new(Node {
        name: "node 1".to_owned(),
        server,
    });
    assert!(is_done_and_undone(&node, How::Stop).await);
    assert!(is_done_and_undone(&node, How::KillAndReturn).await);
    assert!(!is_done_and_undone(&node, How::KillAndForget).await);
    let alone = NodeFault {
        node,
        how: How::Disconnect,
    };
    assert!(
        alone
            .available()
            .unwrap_err()
            .contains("no network of its own")
    );
}

#[tokio::test]
async fn database_faults_kill_and_pause_an_sql_server() {
    let server = Arc::new(SqlServer::start().await.unwrap());
    for how in [
        DatabaseHow::Kill,
        DatabaseHow::KillInCommit,
        DatabaseHow::Stop,
    ] {
        is_hurt(&server, how).await;
    }
    let alone = DatabaseFault {
        server,
        how: DatabaseHow::Disconnect,
    };
    assert!(
        alone
            .available()
            .unwrap_err()
            .contains("no network of its own")
    );
}

#[tokio::test]
async fn link_faults_block_delay_or_reset_connections_and_are_undone() {
    let server = RedisServer::start().await.unwrap();
    let link = Arc::new(Link {
        name: "a way".to_owned(),
        proxy: Proxy::start(server.addr()).await,
    });
    // Whether an answer comes, and whether the request arrives. Requests may be late, and
    // connections may have ended.
    for (key, trouble, answered, arrives) in [
        ("slow", Trouble::Slow(Duration::from_millis(60)), true, true),
        ("hole", Trouble::BlackHole, false, false),
        ("no-replies", Trouble::NoReplies, false, true),
        ("no-requests", Trouble::NoRequests, false, false),
        ("cut", Trouble::NoRequestsThenReset, false, false),
        ("reset", Trouble::Reset, false, false),
    ] {
        let mut connection = TcpStream::connect(link.proxy.addr()).await.unwrap();
        assert!(says(&mut connection, "before", PATIENCE).await);
        let fault = LinkFault {
            links: vec![link.clone()],
            trouble,
        };
        assert_eq!(fault.available(), Ok(()));
        fault.inject().await.unwrap();
        let patience = if answered { PATIENCE } else { SILENT };
        assert_eq!(
            says(&mut connection, key, patience).await,
            answered,
            "{}",
            fault.name()
        );
        let has_arrived = async || !server.keys(key).await.is_empty();
        if arrives {
            eventually(has_arrived).await;
        }
        assert_eq!(has_arrived().await, arrives, "{}", fault.name());
        fault.undo().await.unwrap();
        let mut connection = TcpStream::connect(link.proxy.addr()).await.unwrap();
        assert!(
            says(&mut connection, "after", PATIENCE).await,
            "{} is not undone",
            fault.name()
        );
        // A request that was cut off never arrives.
        assert!(trouble != Trouble::NoRequestsThenReset || server.keys(key).await.is_empty());
    }
}

/// A member that acts like a service whose only failpoint is `a-moment`.
async fn member(record: &Arc<Record>) -> Arc<Member> {
    let record = record.clone();
    let start = move |_| {
        let record = record.clone();
        Box::pin(async move {
            let script = "echo listening on http://127.0.0.1:0; while sleep 0.01; do \
                rm \"$STOCK_PAUSES/a-moment\" 2>/dev/null && kill -STOP $$; done";
            let server =
                StockServer::start_pausable(Command::new("sh").args(["-c", script])).await?;
            Ok(Child::of_service(server, "a client", record))
        }) as _
    };
    Member::start("a client".to_owned(), Box::new(start))
        .await
        .unwrap()
}

#[tokio::test]
async fn process_faults_pause_and_kill_a_client_process_and_are_undone() {
    let record = Arc::new(Record::new());
    let member = member(&record).await;
    let stands_still = async || {
        member
            .child()
            .await
            .is_some_and(|child| child.process().is_paused())
    };
    for how in [MemberHow::Pause, MemberHow::PauseAt("a-moment")] {
        let fault = MemberFault {
            member: member.clone(),
            how,
        };
        assert_eq!(fault.available(), Ok(()));
        fault.inject().await.unwrap();
        eventually(stands_still).await;
        assert!(fault.bites().await);
        fault.undo().await.unwrap();
        eventually(async || !stands_still().await).await;
    }
    let never = MemberFault {
        member: member.clone(),
        how: MemberHow::PauseAt("never"),
    };
    never.inject().await.unwrap();
    assert!(!never.bites().await, "the process is not paused");
    never.undo().await.unwrap();
    let first = member.child().await.unwrap().process().id();
    let fault = MemberFault {
        member: member.clone(),
        how: MemberHow::Kill,
    };
    fault.inject().await.unwrap();
    assert!(member.child().await.is_none() && fault.bites().await);
    fault.undo().await.unwrap();
    assert_ne!(member.child().await.unwrap().process().id(), first);
    MemberFault {
        member: member.clone(),
        how: MemberHow::DropFutures,
    }
    .inject()
    .await
    .unwrap();
    assert_eq!(record.finish().broken, [""; 0]);
}
