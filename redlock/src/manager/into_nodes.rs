//! What the builder accepts in a list of nodes.

use std::sync::Arc;

use crate::error::ConfigError;
use crate::node::Node;
#[cfg(feature = "redis")]
use crate::node::redis::{RedisNode, split_urls};
#[cfg(feature = "sim")]
use crate::node::sim::SimNode;

/// An item of the list for [`Builder::nodes`](crate::Builder::nodes): a string with one or more
/// URLs, a node, or a reference to a simulated node.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is neither a URL nor a node",
    note = "URLs need the feature `redis`, and a node of your own type goes to `Builder::node`"
)]
pub trait IntoNodes {
    #[doc(hidden)]
    fn into_nodes(self) -> Vec<Result<Arc<dyn Node>, ConfigError>>;
}

#[cfg(feature = "redis")]
impl<S: AsRef<str>> IntoNodes for S {
    fn into_nodes(self) -> Vec<Result<Arc<dyn Node>, ConfigError>> {
        let open = |url| Ok(Arc::new(RedisNode::open(url)?) as Arc<dyn Node>);
        split_urls(self.as_ref()).into_iter().map(open).collect()
    }
}

#[cfg(feature = "redis")]
impl IntoNodes for RedisNode {
    fn into_nodes(self) -> Vec<Result<Arc<dyn Node>, ConfigError>> {
        vec![Ok(Arc::new(self))]
    }
}

#[cfg(feature = "sim")]
impl IntoNodes for SimNode {
    fn into_nodes(self) -> Vec<Result<Arc<dyn Node>, ConfigError>> {
        vec![Ok(Arc::new(self))]
    }
}

#[cfg(feature = "sim")]
impl IntoNodes for &SimNode {
    fn into_nodes(self) -> Vec<Result<Arc<dyn Node>, ConfigError>> {
        self.clone().into_nodes()
    }
}
