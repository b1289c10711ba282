//! The list of lock nodes changes while instances sell.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use stock::StockKey;
use stock::internals::instance::lock_nodes;
use stock::internals::store;
use testkit::Reply;
use tokio::time::{sleep, timeout};

use super::Fault;
use super::node::Node;

/// How long it may take until both lists are in use.
const PATIENCE: Duration = Duration::from_secs(30);

/// The database gets a new list, as by `stock locks adopt`. This is not undone.
#[derive(Debug)]
pub(crate) struct Adoption {
    pub(crate) database: String,
    pub(crate) nodes: Vec<String>,
}

impl Fault for Adoption {
    fn name(&self) -> String {
        "new lock nodes adopted".to_owned()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            let store = store::open(&self.database.parse()?).await?;
            store.adopt_lock_nodes(&lock_nodes(&self.nodes)).await?;
            store.close().await;
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// Waits until a node of each list has a lease of the first record. Fails if that does not happen,
/// because the scenario shows nothing then.
#[derive(Debug)]
pub(crate) struct TwoHolders {
    pub(crate) old: Arc<Node>,
    pub(crate) new: Arc<Node>,
}

impl Fault for TwoHolders {
    fn name(&self) -> String {
        "two holders of one lock".to_owned()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            let key = StockKey::new(1, 0)?.lock_key();
            let both = async {
                while !(has(&self.old, &key).await && has(&self.new, &key).await) {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            let seen = timeout(PATIENCE, both).await;
            seen.context("only one list of nodes is in use")
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

async fn has(node: &Node, key: &str) -> bool {
    matches!(
        node.server.command(&["EXISTS", key]).await,
        Ok(Reply::Int(1))
    )
}
