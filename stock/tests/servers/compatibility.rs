//! What releases stored in MariaDB and Redis.

mod beside;
mod waiting_orders;

use std::path::Path;

use releases::site::Servers;
use releases::{Release, conversation};

use crate::support::program::STOCK;

fn stock() -> &'static Path {
    Path::new(STOCK)
}

async fn replay(servers: Servers) -> anyhow::Result<()> {
    Release::check_all(async |release| conversation::replay(release, servers, stock()).await).await
}

#[tokio::test]
async fn sqlite_and_redis_of_each_release_open_and_get_the_same_answers() -> anyhow::Result<()> {
    replay(Servers::Redis).await
}

#[tokio::test]
async fn mariadb_and_redis_of_each_release_open_and_get_the_same_answers() -> anyhow::Result<()> {
    replay(Servers::MariaDb).await
}
