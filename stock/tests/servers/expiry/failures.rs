//! What the operator sees if expired holds cannot be unlocked.

use testkit::eventually;

use crate::support::backends::Backend;
use crate::support::expiry::hold;
use crate::support::program::Service;
use crate::support::records::make;

#[tokio::test(flavor = "multi_thread")]
async fn hold_expiry_on_a_read_only_database_fails_logs_the_cause_and_recovers() {
    let backend = Backend::own_server().await;
    let run = async |sql| backend.server().query("", sql).await.unwrap();
    run("CREATE USER clerk@'%' IDENTIFIED BY 'hush'").await;
    run("GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON *.* TO clerk@'%'").await;
    let url = backend.url.replace("root@", "clerk:hush@");
    let root = backend.row_lock();
    let key = make(root.as_ref(), 10).await;
    hold(root.as_ref(), key).await;
    run("SET GLOBAL read_only = 1").await;
    let service = Service::start(&[("DATABASE_URL", &url), ("STOCK_REPOSITORY", "row-lock")]).await;
    let passes = async |outcome: &str| {
        service
            .figure(&format!("stock_sweeps_total{{outcome=\"{outcome}\"}}"))
            .await
    };

    eventually(async || passes("failed").await >= 1.0).await;
    let (done, failed) = (passes("done").await, passes("failed").await);
    eventually(async || passes("failed").await > failed).await;
    assert!(passes("done").await <= done);
    let says_why =
        |line: &str| line.contains("holds cannot be unlocked") && line.contains("read-only");
    eventually(async || service.log().lines().any(says_why)).await;

    run("SET GLOBAL read_only = 0").await;
    eventually(async || service.log().contains("works again")).await;
    assert_eq!(root.get(key).await.unwrap().levels.locked(), 0);
}
