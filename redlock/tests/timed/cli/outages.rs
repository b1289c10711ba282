//! With the default settings, a job survives 5.5 s without its node.

use std::time::Duration;

use futures_util::future::join_all;
use testkit::{Mode, Port, Proxy, RedisServer};
use tokio::time::sleep;

use crate::support::cli::{Notes, assert_status, ended, unconfigured_command};
use crate::support::{SECOND, millis};

const OUTAGE: Duration = millis(5_500);

#[derive(Clone, Copy)]
enum Outage {
    Refused,
    Silent,
    /// The open connection stays silent for good, but a new one works at once.
    SilentWhereOpen,
}

async fn survives(outage: Outage, after: Duration) {
    let server = RedisServer::start().await.unwrap();
    let network = Proxy::start(server.addr()).await;
    let entrance = Proxy::start(network.addr()).await;
    let closed = Port::draw().unwrap();
    let notes = Notes::new();
    let job = format!("echo >{}; {}", notes.quoted("started"), notes.until_end());
    let mut run = unconfigured_command(&["run", "job", "--", "sh", "-c", &job]);
    run.env("REDLOCK_NODES", format!("redis://{}", entrance.addr()))
        .env("REDLOCK_RESTART_GUARD", "off");
    let run = run.spawn().unwrap();
    notes.lines("started", 1).await;
    sleep(after).await;
    match outage {
        Outage::Refused => {
            entrance.lead_to(([127, 0, 0, 1], closed.number()).into());
            entrance.reset_connections();
        }
        Outage::Silent => network.set(Mode::BlackHole),
        Outage::SilentWhereOpen => {
            network.set(Mode::BlackHole);
            entrance.lead_to(server.addr());
        }
    }
    sleep(OUTAGE).await;
    entrance.lead_to(server.addr());
    // SIGTERM would have come by now.
    sleep(2 * SECOND).await;
    notes.end();
    assert_status(&ended(run).await, 0);
}

#[tokio::test]
async fn a_job_survives_each_kind_of_short_outage_at_any_time_between_renewals() {
    let outages = [Outage::Refused, Outage::Silent, Outage::SilentWhereOpen];
    let runs = outages.map(|outage| [100, 400, 2_400].map(|after| survives(outage, millis(after))));
    join_all(runs.into_iter().flatten()).await;
}
