//! Warnings at the start, about a database that can lose commits or is not supported, and about the
//! restart guard.

use testkit::{SqlServer, eventually};

use crate::support::backends::Backend;
use crate::support::program::Service;

/// The service warns loudly of a database that answers commits before they are on disk, and not of
/// a durable one.
#[tokio::test(flavor = "multi_thread")]
async fn the_service_warns_at_startup_if_database_commits_are_not_durable() {
    for (setting, is_forgetful) in [(1, false), (2, true)] {
        let arg = format!("--innodb-flush-log-at-trx-commit={setting}");
        let backend = Backend::on(SqlServer::builder().arg(arg).start().await.unwrap()).await;
        let service = Service::start(&[
            ("DATABASE_URL", &backend.url),
            ("STOCK_REPOSITORY", "row-lock"),
        ])
        .await;
        let warns = async || {
            let said = service.log();
            said.contains("COMMITS ARE NOT DURABLE")
                && said.contains("innodb_flush_log_at_trx_commit is 2")
        };
        // The log and the line `listening on` come through different pipes.
        if is_forgetful {
            eventually(warns).await;
        }
        assert_eq!(warns().await, is_forgetful);
    }
}

/// The same for the binary log, which replicas and restores need.
#[tokio::test(flavor = "multi_thread")]
async fn an_unsynced_binary_log_causes_a_durability_warning() {
    let builder = SqlServer::builder().arg("--log-bin").arg("--sync-binlog=0");
    let backend = Backend::on(builder.start().await.unwrap()).await;
    let settings = backend.store.durability_warnings().await.unwrap();
    assert_eq!(settings, ["sync_binlog is 0, but durable commits need 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_warns_at_startup_about_an_unsupported_mysql_version() {
    let builder = SqlServer::builder().arg("--version=8.0.15");
    let server = builder.start().await.unwrap();
    let url = server.url("test");
    let service = Service::start(&[("DATABASE_URL", &url), ("STOCK_REPOSITORY", "row-lock")]).await;
    let warning = "not supported: MySQL before 8.0.16";
    eventually(async || service.log().contains(warning)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fixed_restart_guard_gets_a_warning_unless_it_outlasts_the_leases() {
    for (guard, warns) in [("12", true), ("31", false), ("max-ttl", false)] {
        let settings = [("REDLOCK_RESTART_GUARD", guard), ("STOCK_LOCK_TTL", "30")];
        let service = Service::start(&settings).await;
        eventually(async || service.log().contains("listening")).await;
        let said = service.log();
        assert_eq!(said.contains("REDLOCK_RESTART_GUARD is"), warns, "{said}");
    }
}
