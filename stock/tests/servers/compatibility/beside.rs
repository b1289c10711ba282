//! Instances of a release and of the present version on one database. `cargo xtask beside` builds
//! the release, and runs these tests.

use std::collections::HashSet;

use futures_util::future::try_join_all;
use releases::script::{create, get, order, with};
use releases::site::{Instance, Servers, Site};
use releases::{PATIENCE, programs};
use testkit::eventually;

use super::stock;

/// An instance of the release, which makes the tables, and one of the present version.
async fn both(site: &Site) -> anyhow::Result<[Instance; 2]> {
    let old = site.serve(&programs::of_release("stock")?, &[]).await?;
    Ok([old, site.serve(stock(), &[]).await?])
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn both_versions_sell_each_unit_once_and_each_request_once() -> anyhow::Result<()> {
    const UNITS: u64 = 200;
    let site = Site::start(Servers::MariaDb).await?;
    let instances = both(&site).await?;
    instances[0].expect(&create("1/0", 1, UNITS)).await?;

    // Each request goes to both versions, and half of them to the present one first.
    let buy = async |buyer: usize| {
        let mut bought = Vec::new();
        loop {
            let id = format!("{buyer}-{}", bought.len());
            let request = order(&id, "1/0/lock", 1, &id);
            let first = instances[buyer % 2].ask(&request).await?;
            let second = instances[(buyer + 1) % 2].ask(&request).await?;
            if first["status"] != 200 {
                for answer in [first, second] {
                    assert_eq!(answer["body"]["code"], "insufficient_stock", "{answer}");
                }
                return anyhow::Ok(bought);
            }
            assert_eq!(second["headers"]["stock-replayed"], "true", "{second}");
            assert_eq!(first["body"]["version"], second["body"]["version"]);
            bought.push(id);
        }
    };
    let bought = try_join_all((0..16).map(buy)).await?.concat();
    assert_eq!(bought.len() as u64, UNITS);

    for instance in &instances {
        let log = instance
            .expect(&get("/v1/stocks/1/0/logs?limit=200"))
            .await?;
        let entries = log["items"].as_array().unwrap().iter();
        let logged: HashSet<_> = entries.filter_map(|it| it["request_id"].as_str()).collect();
        assert_eq!(logged, bought.iter().map(String::as_str).collect());
        eventually(PATIENCE, async || {
            let record = instance.expect(&get("/v1/stocks/1/0")).await.unwrap();
            record["available_stock"] == 0 && record["locked_stock"] == UNITS
        })
        .await;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn each_version_pays_and_expires_the_holds_of_the_other() -> anyhow::Result<()> {
    for is_release_first in [true, false] {
        let site = Site::start(Servers::MariaDb).await?;
        let [old, new] = both(&site).await?;
        let (writer, heir) = if is_release_first {
            (old, new)
        } else {
            (new, old)
        };
        writer.expect(&create("1/0", 1, 10)).await?;
        writer.expect(&order("paid", "1/0/lock", 2, "paid")).await?;
        let unpaid = with(order("unpaid", "1/0/lock", 3, "unpaid"), "expires_in", 2);
        writer.expect(&unpaid).await?;
        drop(writer);
        site.forget_leases().await?;

        heir.expect(&order("payment", "1/0/reserve", 2, "paid"))
            .await?;
        eventually(PATIENCE, async || {
            let record = heir.expect(&get("/v1/stocks/1/0")).await.unwrap();
            record["available_stock"] == 8 && record["reserved_stock"] == 2
        })
        .await;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn waiting_resident_orders_survive_an_upgrade_and_a_rollback() -> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let release = programs::of_release("stock")?;
    let waiting = ["--repository", "resident", "--resident-lag", "600"];
    let old = site.serve(&release, &waiting).await?;
    old.expect(&create("1/0", 1, 10)).await?;
    old.expect(&order("first", "1/0/lock", 3, "first")).await?;
    drop(old);
    site.forget_leases().await?;

    let reconciled = site.run(stock(), &["reconcile"]).await?;
    assert!(reconciled.status.success(), "{reconciled:?}");

    let old = site.serve(&release, &waiting).await?;
    let record = old
        .expect(&order("second", "1/0/lock", 7, "second"))
        .await?;
    assert_eq!(record["available_stock"], 0);
    assert_eq!(record["locked_stock"], 10);
    Ok(())
}
