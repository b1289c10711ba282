//! The cluster recipe of the guide.

use std::time::Duration;

use redis::RedisResult;
use redis::cluster::ClusterClient;
use redlock::RedisNode;

/// Returns a node for `Builder::node`: the cluster that the servers at `urls` belong to.
pub(crate) fn cluster_node(urls: Vec<String>) -> RedisResult<RedisNode> {
    let client = ClusterClient::builder(urls)
        .retries(0)
        .response_timeout(Duration::from_secs(1))
        .build()?;
    Ok(RedisNode::from_cluster_factory("cluster", move || {
        let client = client.clone();
        async move { client.get_async_connection().await }
    }))
}
