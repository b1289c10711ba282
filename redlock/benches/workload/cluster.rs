//! The throughput of many tasks with their own keys, on a Redis Cluster.

use std::time::Duration;

use redis::cluster::ClusterClient;
use redlock::{RedisNode, Redlock, RestartGuard};
use rslock::LockManager;
use testkit::RedisCluster;

use super::Bench;
use super::throughput::{PROCESSOR, RATE, turn};
use crate::args::TTL;
use crate::contender::{Contender, Kind};
use crate::sheet::Sheet;
use crate::table::{Report, Row, Unit};

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let cluster = RedisCluster::start().await?;
    let contenders = [
        (Kind::Redlock, Contender::Redlock(ours(&cluster)?)),
        (
            Kind::Rslock,
            Contender::Rslock(LockManager::new_cluster(cluster.urls())?),
        ),
    ];
    for (_, contender) in &contenders {
        contender.warm_up().await?;
    }
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        for (kind, contender) in &contenders {
            sheet.add(*kind, turn(contender, bench).await?);
            contender.settle().await;
            for shard in cluster.shards() {
                *report.orphans.entry(*kind).or_default() += shard.keys("bench:*").await.len();
                shard.command(&["FLUSHALL"]).await?;
            }
        }
    }
    for (measure, unit) in [(RATE, Unit::PerSecond), (PROCESSOR, Unit::Seconds)] {
        for (kind, _) in &contenders {
            let ratio = sheet.ratio((*kind, measure), (Kind::Rslock, measure));
            let row = Row::new(measure, *kind, sheet.median(*kind, measure), unit);
            report.rows.push(row.ratio(ratio, "rslock"));
        }
    }
    Ok(())
}

/// Returns a manager with the guide's settings for a cluster.
fn ours(cluster: &RedisCluster) -> anyhow::Result<Redlock> {
    let client = ClusterClient::builder(cluster.urls())
        .retries(0)
        .response_timeout(Duration::from_secs(1))
        .build()?;
    let node = RedisNode::from_cluster_factory("cluster", move || {
        let client = client.clone();
        async move { client.get_async_connection().await }
    });
    let builder = Redlock::builder().node(node).ttl(TTL).max_ttl(TTL);
    Ok(builder.restart_guard(RestartGuard::Off).build()?)
}
