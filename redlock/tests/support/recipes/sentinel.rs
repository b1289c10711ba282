//! The Sentinel recipe of the guide.

use std::sync::Arc;

use redis::RedisResult;
use redis::sentinel::{SentinelClient, SentinelServerType};
use redlock::RedisNode;

/// Returns a node for `Builder::node`: the present master of `service`.
pub(crate) fn sentinel_node(sentinels: Vec<String>, service: &str) -> RedisResult<RedisNode> {
    let client = SentinelClient::build(sentinels, service, None, SentinelServerType::Master)?;
    let client = Arc::new(tokio::sync::Mutex::new(client));
    Ok(RedisNode::from_client_factory(service, move || {
        let client = Arc::clone(&client);
        async move { client.lock().await.async_get_client().await }
    }))
}
