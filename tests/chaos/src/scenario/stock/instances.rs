//! Starts the instances of a scenario.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::future::{BoxFuture, try_join_all};
use testkit::{RedisServer, StockServer};

use super::writer::Linked;
use super::{Counter, DATABASE, StockStage, StockWorld};
use crate::child::Child;
use crate::faults::client::Member;
use crate::record::Record;
use crate::scenario::Settings;
use crate::scenario::world::urls_of;

/// An instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Instance {
    /// `stock serve` with this repository.
    Service(&'static str),
    /// `stock serve` with the shared cache. Its pages must also show the changes of the instances
    /// that have none.
    Cached,
    /// `stock serve` on the first half of the lock nodes, and after a restart on the second half.
    Moving,
    /// `stock serve` whose connections from other instances and to the database can fail.
    Linked,
}

/// Settings of `stock serve`. If a name appears twice, the later value counts.
type Variables = Vec<(&'static str, String)>;

/// Resolves to an instance and its client when the instance is ready.
type Starting = BoxFuture<'static, anyhow::Result<(Arc<Member>, Counter)>>;

/// Starts all instances at once, waits until they are ready, and adds them to the world.
pub(super) async fn start(
    stage: &StockStage,
    settings: &Settings,
    world: &mut StockWorld,
) -> anyhow::Result<()> {
    let nodes = if stage.node_links {
        urls_of(&world.node_links)
    } else {
        world.nodes.urls()
    };
    let database = match &world.link {
        Some(link) => format!("mysql://root@{}/{DATABASE}", link.proxy.addr()),
        None => world.database.url(DATABASE),
    };
    let mut starting = Vec::new();
    for (number, instance) in (1..).zip(stage.instances) {
        let (name, record) = (format!("instance {number}"), world.record.clone());
        let mut variables = variables(stage, settings, world);
        variables.push(("DATABASE_URL", database.clone()));
        variables.push(("REDLOCK_NODES", nodes.join(",")));
        let mut after_restart = Variables::new();
        match *instance {
            Instance::Service(repository) => {
                variables.push(("STOCK_REPOSITORY", repository.to_owned()));
            }
            Instance::Cached => {
                let cache = world.cache.as_ref().context("no cache was started")?;
                variables.extend(redis_variables(cache));
            }
            Instance::Linked => {
                let linked = Linked::new(&name, &world.database).await?;
                variables.extend(linked.settings());
                world.linked.push(Arc::new(linked));
            }
            Instance::Moving => {
                let (old, new) = nodes.split_at(nodes.len() / 2);
                variables.push(("REDLOCK_NODES", old.join(",")));
                after_restart.push(("REDLOCK_NODES", new.join(",")));
            }
        }
        let program = settings.service();
        starting.push(service(name, program, variables, after_restart, record));
    }
    let (members, counters): (_, Vec<_>) = try_join_all(starting).await?.into_iter().unzip();
    world.instances = members;
    world.counters = counters.into();
    Ok(())
}

/// The settings that all services of a scenario have, except for the database and the lock nodes.
fn variables(stage: &StockStage, settings: &Settings, world: &StockWorld) -> Variables {
    let guard = if stage.quarantine { "max-ttl" } else { "off" };
    let mut failpoints = stage.failpoints.to_vec();
    failpoints.extend(settings.bug.as_deref());
    let mut variables = vec![
        ("STOCK_DRAIN", "0".to_owned()),
        ("REDLOCK_RESTART_GUARD", guard.to_owned()),
        // Servers fail all the time here, so the log is of no use.
        ("RUST_LOG", "off".to_owned()),
        ("STOCK_BUGS", failpoints.join(",")),
    ];
    if let Some(levels) = &world.levels {
        variables.extend(redis_variables(&levels.server));
    }
    for (name, value) in stage.settings {
        variables.push((name, (*value).to_owned()));
    }
    variables
}

fn redis_variables(redis: &RedisServer) -> Variables {
    vec![
        ("REDIS_HOST", "127.0.0.1".to_owned()),
        ("REDIS_PORT", redis.port().to_string()),
    ]
}

fn service(
    name: String,
    program: PathBuf,
    variables: Variables,
    after_restart: Variables,
    record: Arc<Record>,
) -> Starting {
    Box::pin(async move {
        let counter = Counter::new()?;
        let (client, process_name) = (counter.clone(), name.clone());
        let start = move |life| {
            let mut command = StockServer::command(&program);
            command.envs(variables.clone());
            if life > 0 {
                command.envs(after_restart.clone());
            }
            let (client, name, record) = (client.clone(), process_name.clone(), record.clone());
            Box::pin(async move {
                let server = StockServer::start_pausable(&mut command).await?;
                client.set_url(server.url());
                Ok(Child::of_service(server, &name, record))
            }) as _
        };
        let member = Member::start(name, Box::new(start)).await?;
        counter.ready().await?;
        Ok((member, counter))
    })
}
