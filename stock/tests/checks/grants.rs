//! A database user with rights on single tables, who lacks some of them.

use serde_json::json;

use crate::support::backends::Backend;
use crate::support::program::Service;
use crate::support::service::{Client, READY};

const ALL: &str = "SELECT, INSERT, UPDATE, DELETE";

/// The tables that came after schema 10.
const NEWER: [&str; 4] = [
    "stock_instances",
    "stock_facts",
    "stock_former_skus",
    "stock_customer_orders",
];

async fn readiness_names_missing_grants(backend: Backend) {
    let run = async |sql: &str| backend.database().query(sql).await.unwrap();
    let grant =
        async |rights, table: &str| run(&format!("GRANT {rights} ON {table} TO clerk")).await;
    let revoke =
        async |rights, table: &str| run(&format!("REVOKE {rights} ON {table} FROM clerk")).await;
    run("CREATE USER clerk").await;
    let tables = run("SHOW TABLES").await.into_iter().flatten().flatten();
    let tables: Vec<_> = tables.collect();
    for table in tables.iter().filter(|it| !NEWER.contains(&it.as_str())) {
        grant(ALL, table).await;
    }
    let url = backend.url.replace("root@", "clerk@");
    let service = Service::start(&[("DATABASE_URL", &url), ("STOCK_MIGRATE", "off")]).await;
    let client = Client::new(service.url());
    let unready = client.until_readyz_contains("SELECT, INSERT ON stock_customer_orders");
    unready.await.is_problem(503, "not_ready");
    for table in NEWER {
        grant(ALL, table).await;
    }
    client.until_readyz_contains(READY).await;

    client.make(1, 100).await;
    for table in &tables {
        revoke("SELECT", table).await;
        let missing = format!("lacks SELECT ON {table}");
        let readiness = client.until_readyz_contains(&missing).await;
        if readiness.status == 200 {
            assert_eq!(readiness.body["status"], "degraded");
            sell(&client, table).await;
        }
        grant("SELECT", table).await;
    }

    // A log that nobody can change is no fault.
    revoke("UPDATE, DELETE", "product_stock_logs").await;
    client.until_readyz_contains(READY).await;
    revoke("UPDATE", "stock_holds").await;
    let unready = client.until_readyz_contains("UPDATE ON stock_holds");
    unready.await.is_problem(503, "not_ready");
    grant("UPDATE", "stock_holds").await;
    revoke("DELETE", "stock_facts").await;
    let degraded =
        client.until_readyz_contains(r#"["the database user lacks DELETE ON stock_facts"#);
    assert_eq!(degraded.await.ok()["status"], "degraded");
    sell(&client, "last").await;
}

async fn sell(client: &Client, order: &str) {
    let cart = json!({"customer": order, "lines": [{"variant_id": 1, "quantity": 1, "limit": 1}]});
    for (step, body) in [("lock", cart), ("reserve", json!({}))] {
        let path = format!("/v1/orders/{order}/{step}");
        client.post(&path, body).await.ok();
    }
}

mod servers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn readiness_names_missing_grants_on_mariadb() {
        readiness_names_missing_grants(Backend::own_server().await).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn readiness_names_missing_grants_with_the_migrations_table_of_older_versions() {
        let backend = Backend::own_server().await;
        backend
            .run_sql("ALTER TABLE stock_migrations RENAME TO _sqlx_migrations")
            .await;
        readiness_names_missing_grants(backend).await;
    }
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn readiness_names_missing_grants_on_mysql() {
        let server = testkit::SqlServer::container_mysql9().await.unwrap();
        readiness_names_missing_grants(Backend::on(server).await).await;
    }
}
