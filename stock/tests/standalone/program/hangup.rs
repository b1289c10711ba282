//! SIGHUP starts a graceful shutdown, unless it was ignored at the start.

use rustix::process::Signal;
use testkit::eventually;
use tokio::signal::unix::{SignalKind, signal};

use crate::support::own_process::own_process;
use crate::support::program::Service;
use crate::support::service::{Client, READY};

#[tokio::test(flavor = "multi_thread")]
async fn sighup_drains_the_instance_and_a_second_sighup_does_not_abort_the_drain() {
    own_process!();
    // The tests may run under `nohup`. A child does not inherit a handler, so it gets the default
    // action.
    let _handler = signal(SignalKind::hangup()).unwrap();
    let service = Service::start(&[("STOCK_DRAIN", "600")]).await;
    let client = Client::new(service.url());
    service.signal(Signal::HUP);
    let readiness = client.until_readyz_contains("shutting down").await;
    readiness.is_problem(503, "not_ready");
    service.signal(Signal::HUP);
    client.make(1, 1).await;

    // A drain that ends by itself has the status 0, and one that is cut short has 1.
    let brief = Service::start(&[("STOCK_DRAIN", "1")]).await;
    brief.signal(Signal::HUP);
    eventually(async || brief.log().contains("shutting down")).await;
    // After a stall, the drain may be over already.
    let _ = (*brief).signal(Signal::HUP);
    assert_eq!(brief.ended().await, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_ignores_sighup_if_it_was_ignored_at_startup() {
    let service = Service::start_with_limits("trap '' HUP", &[("STOCK_DRAIN", "600")]).await;
    let client = Client::new(service.url());
    service.signal(Signal::HUP);
    client.make(1, 1).await;
    client.until_readyz_contains(READY).await;
    // During a drain this would be a second signal, and the status would be 1.
    service.signal(Signal::INT);
    assert_eq!(service.ended().await, Some(0));
}
