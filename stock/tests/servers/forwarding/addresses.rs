//! The address that an instance advertises if it listens on all of them.

use std::net::{Ipv4Addr, TcpListener};

use stock::internals::instance::Mode;

use crate::support::service::{config, open};
use crate::support::shop::{ADMIN, Shop};

/// An address of this machine that is not the loopback, if it has one.
fn own_address() -> Option<Ipv4Addr> {
    let routes = std::fs::read_to_string("/proc/net/fib_trie").ok()?;
    let pairs = routes.lines().zip(routes.lines().skip(1));
    pairs
        .filter(|(_, kind)| kind.ends_with("/32 host LOCAL"))
        .filter_map(|(address, _)| address.rsplit(' ').next()?.parse().ok())
        .find(|address: &Ipv4Addr| !address.is_loopback())
}

#[tokio::test(flavor = "multi_thread")]
async fn with_a_local_database_an_instance_advertises_its_route_to_a_lock_node() {
    for ip in own_address().into_iter().chain([Ipv4Addr::LOCALHOST]) {
        let shop = Shop::open().await;
        let sidecar = testkit::Proxy::start(shop.database.server().addr()).await;
        // Only the address of the last node matters, so it need not respond.
        let last_node = TcpListener::bind((ip, 0)).unwrap();
        let last_node = format!("redis://{}", last_node.local_addr().unwrap());
        let nodes = [shop.nodes[0].url(), shop.nodes[1].url(), last_node];
        let settings = config(&[
            ("DATABASE_URL", &shop.database.url_through(&sidecar)),
            ("REDLOCK_NODES", &nodes.join(",")),
            ("STOCK_BIND", "0.0.0.0:0"),
            ("STOCK_API_TOKEN", ADMIN),
        ]);
        let (service, _instance) = open(&settings, Mode::Service).await;
        shop.registered(1).await;
        let rows = shop.database.query("SELECT address FROM stock_instances");
        let expected = format!("{ip}:{}", service.address().port());
        assert_eq!(rows.await.unwrap(), [[Some(expected)]]);
    }
}
