//! Limits hold while instances write to different nodes, which share no row locks.

use testkit::SqlServer;

use crate::checks::limits::each_customer_gets_exactly_the_limit;
use crate::support::backends::Backend;
use crate::support::program::Service;
use crate::support::service::Client;

#[tokio::test(flavor = "multi_thread")]
async fn the_purchase_limit_per_customer_holds_across_galera_nodes() {
    let mut nodes = SqlServer::galera(3).await.unwrap();
    let backend = Backend::on(nodes.remove(0)).await;
    let mut services = Vec::new();
    for node in nodes.iter().chain([backend.server()]) {
        let url = format!("mysql://root@{}/{}", node.addr(), backend.database().name());
        services.push(Service::start(&[("DATABASE_URL", &url)]).await);
    }
    let clients: Vec<_> = services.iter().map(|it| Client::new(it.url())).collect();
    each_customer_gets_exactly_the_limit(&Vec::from_iter(&clients)).await;
}
