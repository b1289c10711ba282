//! A browser's `EventSource` follows the change feed through a database outage.

use serde_json::json;
use testkit::documents::Document;
use testkit::{PATIENCE, eventually};

use crate::support::backends::Backend;
use crate::support::browser::Browser;
use crate::support::changes::add;
use crate::support::control_room::DESKTOP;
use crate::support::program::Service;

/// Opens a stream after the last cursor, and collects the versions that it brings.
const OPEN_STREAM: &str = "window.source = new EventSource(`/v1/changes?after=${cursor}`);
    source.onmessage = event => {
        versions.push(...JSON.parse(event.data).items.map(item => item.version));
        cursor = event.lastEventId;
    }";

#[tokio::test(flavor = "multi_thread")]
async fn an_event_source_gives_up_in_a_database_outage_and_a_new_one_misses_no_change() {
    let backend = Backend::own_server().await;
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    service.client.make(1, 5).await;
    let browser = Browser::open(DESKTOP.0, DESKTOP.1).await;
    browser.goto(service.url()).await;
    browser.run("window.cursor = 0; window.versions = []").await;
    browser.run(OPEN_STREAM).await;
    browser.until_true(PATIENCE, "versions.length").await;

    backend.server().kill().await.unwrap();
    let has_given_up = "source.readyState === EventSource.CLOSED";
    browser.until_true(PATIENCE, has_given_up).await;
    backend.server().restart().await.unwrap();
    let poll = "return fetch(`/v1/changes?after=${cursor}`).then(response => response.status)";
    eventually(async || browser.run(poll).await == 200).await;
    add(&service.client, 1).await;

    browser.run(OPEN_STREAM).await;
    browser.until_true(PATIENCE, "versions.length > 1").await;
    assert_eq!(browser.run("return versions").await, json!([0, 1]));
    browser.close().await;
    let page = Document::read("stock/docs/api.md").text;
    assert!(page.contains("`EventSource` never reconnects"));
}
