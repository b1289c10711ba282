//! The guide's recipe for passwords that rotate.

use std::path::PathBuf;

use redlock::RedisNode;
use redlock::redis::{Client, IntoConnectionInfo, RedisResult};

/// Returns a node for `Builder::node` that reads its password from `file` for each connection.
pub(crate) fn rotating_node(url: &str, file: PathBuf) -> RedisResult<RedisNode> {
    let info = url.into_connection_info()?;
    let name = info.addr().to_string();
    Ok(RedisNode::from_client_factory(name, move || {
        let (info, file) = (info.clone(), file.clone());
        async move {
            let password = std::fs::read_to_string(file)?;
            let login = info.redis_settings().clone();
            Client::open(info.set_redis_settings(login.set_password(password.trim_end())))
        }
    }))
}
