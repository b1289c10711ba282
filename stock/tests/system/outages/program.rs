//! The program with a database that is down, or silent at one of its addresses.

use testkit::{SilentHost, SqlServer, eventually};

use crate::support::backends::Backend;
use crate::support::program::Service;
use crate::support::records;

#[tokio::test(flavor = "multi_thread")]
async fn a_database_whose_first_address_is_silent_is_reached_at_the_next() {
    let addresses = format!("--bind-address=127.0.0.1,{}", SilentHost::ADDRESSES[1]);
    let backend = Backend::on(SqlServer::builder().arg(addresses).start().await.unwrap()).await;
    let key = records::make(backend.row_lock().as_ref(), 1).await;
    let host = SilentHost::new(backend.server().port()).await.unwrap();
    let url = backend.url.replace("127.0.0.1", SilentHost::NAME);
    let service = Service::start_with_host(
        &host,
        &[("DATABASE_URL", &url), ("STOCK_REPOSITORY", "row-lock")],
    )
    .await;
    assert_eq!(
        service
            .get(&format!("/v1/stocks/{}/0", key.variant_id))
            .await
            .status(),
        200
    );
}

/// An outage of the database is logged at its beginning and its end, not every second.
#[tokio::test(flavor = "multi_thread")]
async fn hold_expiry_logs_a_database_outage_once_and_its_recovery_once() {
    let backend = Backend::own_server().await;
    let settings = [
        ("DATABASE_URL", &*backend.url),
        ("STOCK_REPOSITORY", "row-lock"),
        ("RUST_LOG", "stock::expiry=info"),
    ];
    let service = Service::start(&settings).await;
    let (failed, done) = (
        "stock_sweeps_total{outcome=\"failed\"}",
        "stock_sweeps_total{outcome=\"done\"}",
    );
    let times = |text: &str| service.log().matches(text).count();
    let told = || {
        (
            times("expired holds cannot be unlocked"),
            times("unlocking expired holds works again"),
        )
    };
    eventually(async || service.figure(done).await > 0.0).await;
    let (outages, ends) = told();
    backend.server().kill().await.unwrap();
    let before = service.figure(failed).await;
    eventually(async || service.figure(failed).await >= before + 3.0).await;
    assert_eq!(told(), (outages + 1, ends), "{}", service.log());
    backend.server().restart().await.unwrap();
    eventually(async || told().1 == ends + 1).await;
}
