//! A sale goes on while the writing server of a cluster fails.

mod mistakes;
mod rebuild;
mod sale;

use std::time::{Duration, Instant};

use serde_json::json;
use testkit::{SqlServer, eventually_within};
use tokio_util::task::AbortOnDropHandle;

use self::sale::Sale;
use crate::support::cluster::{self, Cluster, ELECTION, Kind};
use crate::support::program::Service;
use crate::support::service::Client;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Killed,
    Frozen,
}

/// The writing server fails in each of these ways, and comes back.
async fn the_sale_goes_on(kind: Kind, faults: &[Fault]) -> Cluster {
    let cluster = Cluster::start(kind).await;
    let sale = Sale::start(&cluster.url()).await;
    let mut writer = 0;
    sale.until_both_instances_sell().await;
    for &fault in faults {
        let failed = writer;
        let server = &cluster.servers[failed];
        match fault {
            Fault::Killed => server.kill().await.unwrap(),
            Fault::Frozen => server.pause().await.unwrap(),
        }
        writer = cluster.fail_over(failed).await;
        let elected = Instant::now();
        sale.until_both_instances_sell().await;
        println!(
            "{kind:?}, {fault:?}: the sale went on {:?} after the election",
            elected.elapsed()
        );

        match fault {
            Fault::Killed => server.restart().await.unwrap(),
            Fault::Frozen => server.resume().await.unwrap(),
        }
        cluster.rejoin(failed).await;
        if kind == Kind::Galera {
            writer = 0;
            until_unused(&cluster.servers[1]).await;
        }
        if kind == Kind::Pair {
            sale.until_both_instances_log("a second host takes writes")
                .await;
            let before = newest_entry(server).await;
            sale.until_both_instances_sell().await;
            assert_eq!(
                newest_entry(server).await,
                before,
                "the former primary sells"
            );
        }
        sale.until_both_instances_sell().await;
    }
    sale.assert_agreement(&cluster.servers[writer]).await;
    cluster
}

/// Waits until a server has only the connections with which the two instances check it.
async fn until_unused(server: &SqlServer) {
    let sessions = "SELECT ID FROM information_schema.PROCESSLIST WHERE USER = 'stock'";
    let is_unused = async || server.query("", sessions).await.unwrap().len() <= 2;
    eventually_within(ELECTION, is_unused).await;
}

async fn newest_entry(server: &SqlServer) -> Vec<testkit::Row> {
    let newest = "SELECT MAX(id) FROM product_stock_logs";
    server.transactions_ended(ELECTION).await.unwrap();
    server.query("stock", newest).await.unwrap()
}

/// Starts an instance on the first server, and freezes all others before an order.
async fn a_primary_that_is_left_alone_is_degraded(servers: &[&SqlServer]) {
    let url = cluster::url([servers[0]]);
    let service = Service::start(&[("DATABASE_URL", &url), ("STOCK_REPOSITORY", "row-lock")]).await;
    let client = Client::new(service.url());
    client.until_readyz_contains(r#""status":"ready""#).await;
    let writable = async || service.figure("stock_database_writable").await;
    eventually_within(ELECTION, async || writable().await == 1.0).await;
    for other in &servers[1..] {
        other.pause().await.unwrap();
    }
    let buyer = client.clone();
    let order = async move {
        buyer
            .put("/v1/stocks/77/0", json!({"product_id": 7, "stock": 1}))
            .await
    };
    let _order = AbortOnDropHandle::new(tokio::spawn(order));
    let response = client.until_readyz_contains("commits do not finish").await;
    assert_eq!(response.ok()["status"], "degraded");
    // A server with a binary log waits in the same way for space on its disk.
    let names_disk = async || service.log().contains("the server's disk may be full");
    eventually_within(ELECTION, names_disk).await;
    // This is far less than the minute after which an idle instance would notice it.
    eventually_within(Duration::from_secs(20), async || writable().await == 0.0).await;
    // The alert for rejected writes needs a host that is up.
    let up = format!(r#"stock_database_up{{host="{}"}}"#, servers[0].addr());
    assert_eq!(service.figure(&up).await, 1.0);
}

mod system {
    use super::*;

    mod galera {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn sales_continue_when_a_galera_node_is_killed_or_frozen() {
            the_sale_goes_on(Kind::Galera, &[Fault::Killed, Fault::Frozen]).await;
        }
    }

    mod rebuilt_pair {
        #[tokio::test(flavor = "multi_thread")]
        async fn the_documented_failovers_and_rebuilds_lose_no_confirmed_order() {
            super::rebuild::failovers_lose_no_order().await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn sales_continue_on_the_promoted_replica_when_the_primary_is_frozen() {
        the_sale_goes_on(Kind::Pair, &[Fault::Frozen]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn sales_survive_a_killed_primary_and_a_new_instance_rejects_two_writable_hosts() {
        let cluster = the_sale_goes_on(Kind::Pair, &[Fault::Killed]).await;
        let service = Service::start(&[("DATABASE_URL", &cluster.url())]).await;
        let client = Client::new(service.url());
        let add = async || client.change(1, "add", json!({"quantity": 1})).await;
        add().await.is_problem(503, "store_unavailable");
        assert_eq!(client.get("/readyz").await.status, 503);
        let [former, present] = [0, 1].map(|host| cluster.servers[host].addr());
        let both = format!("{former} and {present} both take writes");
        eventually_within(ELECTION, async || service.log().contains(&both)).await;

        cluster::demote(&cluster.servers[0]).await;
        cluster::confirm(&cluster.servers[1]).await;
        eventually_within(ELECTION, async || add().await.status == 200).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn readyz_reports_degraded_when_commits_hang_on_a_frozen_replica() {
        let cluster = Cluster::start(Kind::Pair).await;
        a_primary_that_is_left_alone_is_degraded(&Vec::from_iter(&cluster.servers)).await;
    }
}

mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn sales_survive_group_replication_failovers_and_quorum_loss_reports_degraded() {
        let cluster = the_sale_goes_on(Kind::Group, &[Fault::Killed, Fault::Frozen]).await;
        let mut servers = Vec::new();
        for server in &cluster.servers {
            let read_only = server
                .query("", "SELECT 1 WHERE @@read_only")
                .await
                .unwrap();
            let place = if read_only.is_empty() {
                0
            } else {
                servers.len()
            };
            servers.insert(place, server);
        }
        a_primary_that_is_left_alone_is_degraded(&servers).await;
    }
}
