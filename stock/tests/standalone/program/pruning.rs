//! Ages of the log that may be meant as months.

use crate::support::backends::Backend;
use crate::support::files::Shop;

#[tokio::test]
async fn an_age_with_a_bare_m_is_refused_and_prunes_nothing() {
    let backend = Backend::sqlite().await;
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    shop.apply("sku,qty\nMUG,5\n").await.is_clean();
    let age_log = "UPDATE product_stock_logs SET created_at = datetime('now', '-2 days')";
    backend.run_sql(age_log).await;
    let count = "SELECT COUNT(*) FROM product_stock_logs";

    let retention = Shop::with(&[("STOCK_RETENTION", "84m")]);
    for (said, advice) in [
        (
            shop.run(&["logs", "prune", "--before", "6m"]).await,
            "6months",
        ),
        (retention.run(&["config"]).await, "84months"),
    ] {
        assert_eq!(said.status, Some(2), "{said:?}");
        said.has_error("error:", advice);
    }
    for (age, entries) in [("6months", 1), ("6min", 0)] {
        let said = shop.run(&["logs", "prune", "--before", age]).await;
        said.is_clean();
        assert_eq!(backend.run_sql(count).await, [Some(entries)], "{age}");
    }
}
