//! What releases stored in MariaDB and Redis.

mod beside;
mod orders;
mod waiting_orders;

use std::path::Path;

use macro_rules_attribute::apply;
use releases::site::{Servers, Site};
use releases::{Release, conversation};

use crate::support::program::STOCK;
use crate::support::releases::on_each_release;

fn stock() -> &'static Path {
    Path::new(STOCK)
}

#[apply(on_each_release)]
async fn sqlite_and_redis_data_opens_and_gives_the_same_responses(
    release: &Release,
) -> anyhow::Result<Vec<String>> {
    conversation::replay(release, Servers::Redis, stock()).await
}

#[apply(on_each_release)]
async fn mariadb_and_redis_data_opens_and_gives_the_same_responses(
    release: &Release,
) -> anyhow::Result<Vec<String>> {
    conversation::replay(release, Servers::MariaDb, stock()).await
}

#[apply(on_each_release)]
async fn the_data_passes_stock_check_before_and_after_migration(
    release: &Release,
) -> anyhow::Result<Vec<String>> {
    for servers in [Servers::Redis, Servers::MariaDb] {
        let site = Site::restore(servers, release).await?;
        let before = site.expect(stock(), &["check"]).await?;
        assert!(!before.contains("log entries: 0"), "{before}");
        site.expect(stock(), &["migrate"]).await?;
        assert_eq!(site.expect(stock(), &["check"]).await?, before);
        // This writes the orders that the release has left waiting in Redis.
        site.expect(stock(), &["reconcile"]).await?;
        assert_ne!(site.expect(stock(), &["check"]).await?, before);
    }
    Ok(Vec::new())
}

#[tokio::test]
async fn the_release_recording_script_covers_each_openapi_route_and_field() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let next_release = Release::at(folder.path());
    conversation::record(&next_release, Servers::Redis, stock()).await?;
    let missing = conversation::unrecorded(&next_release, Servers::Redis)?;
    assert!(
        missing.is_empty(),
        "the next release would not record these. Add them to tests/releases/src/script.rs:\n{}",
        missing.join("\n")
    );
    Ok(())
}
