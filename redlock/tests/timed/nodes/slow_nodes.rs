//! Servers behind a slow network.

use crate::support::network::{DEFAULT, Network};
use crate::support::{command, millis, warm_up};

#[tokio::test(flavor = "multi_thread")]
async fn preflight_and_lock_errors_report_nodes_slower_than_the_node_timeout() {
    let network = Network::start((millis(100), DEFAULT)).await;
    let redlock = network.manager();
    let reason = "no response within the node_timeout of 50ms";
    let preflight = redlock.preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
    assert!(
        preflight
            .to_string()
            .contains(&format!("is too slow: {reason}")),
        "{preflight}"
    );
    let error = redlock.try_lock("a").await.unwrap_err();
    assert!(error.to_string().contains(reason), "{error}");
}

/// One round trip fits into the node timeout. The lock needs three, because it has to load the
/// script again.
#[tokio::test(flavor = "multi_thread")]
async fn a_try_lock_succeeds_after_distant_nodes_have_lost_the_script() {
    let network = Network::start((millis(200), millis(750))).await;
    let redlock = network.manager();
    warm_up(&redlock).await;
    for server in &network.servers {
        command(server, &["SCRIPT", "FLUSH"]).await;
    }
    drop(redlock.try_lock("order:42").await.unwrap());
}
