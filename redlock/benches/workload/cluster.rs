//! The throughput of many tasks with free names, on a Redis Cluster.

use testkit::{RedisCluster, RedisServer};

use super::free::{Free, Load};
use super::tasks::Habit;
use super::{Bench, Report};
use crate::contender::Kind;

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let policy = RedisServer::builder()
        .arg("--maxmemory-policy")
        .arg(&bench.args.policy);
    let cluster = RedisCluster::with(policy).await?;
    let kinds = bench.args.ours_and(&[Kind::Rslock]);
    for _ in 0..bench.args.rounds {
        for &kind in &kinds {
            let free = Free {
                kind,
                load: Load::Many(Habit::NewNames),
                tasks: bench.args.tasks,
                time: bench.args.seconds,
                is_cluster: true,
            };
            let worker = free.start(bench, cluster.urls()).await?;
            report.add("3 shards", kind, free.run(worker).await?.turn());
            for shard in cluster.shards() {
                bench.count_left(kind, shard.keys("bench:*").await.len());
                shard.command(&["FLUSHALL"]).await?;
            }
        }
    }
    Ok(())
}
