//! Orders that a release accepted in Redis, and had not written to the database before the upgrade.

use releases::Release;
use releases::keys::{self, Commands};
use releases::script::{get, order, post};
use releases::site::{Instance, Servers, Site};
use serde_json::{Value, json};

use super::stock;

const RESIDENT: [&str; 2] = ["--repository", "resident"];
const JOURNAL: &str = "product_stock:resident:journal";

/// What waits for the record 9/0, which has 30 units.
const IN_JOURNAL: [&str; 3] = ["waiting-basket", "waiting-1", "waiting-2"];
const IN_STREAM: [&str; 2] = ["waiting-1", "waiting-2"];

/// The data of a release, on a Redis that was not restarted for the upgrade.
async fn upgraded(name: &str, servers: Servers) -> anyhow::Result<Site> {
    let site = Site::restore(servers, &Release::named(name)).await?;
    let redis = site.redis()?;
    let info = redis.command(&["INFO", "server"]).await?;
    let mut lines = info.text().unwrap().lines();
    let run_id = lines.find_map(|line| line.strip_prefix("run_id:")).unwrap();
    for record in redis.keys("product_stock:resident:*:0").await {
        if !record.contains("requests") {
            redis.command(&["HSET", &record, "run_id", run_id]).await?;
        }
    }
    Ok(site)
}

/// The locks in the log of 9/0, the oldest first.
async fn logged(instance: &Instance) -> anyhow::Result<Vec<String>> {
    let log = instance.expect(&get("/v1/stocks/9/0/logs")).await?;
    let entries = log["items"].as_array().unwrap().iter().rev();
    let entries = entries.filter(|entry| entry["action"] == "lock");
    Ok(entries
        .map(|it| it["request_id"].as_str().unwrap().to_owned())
        .collect())
}

/// The exit status and the output of a command.
async fn run(site: &Site, arguments: &[&str]) -> anyhow::Result<(Option<i32>, String)> {
    let output = site.run(stock(), arguments).await?;
    Ok((output.status.code(), String::from_utf8(output.stdout)?))
}

async fn journal(site: &Site) -> anyhow::Result<Commands> {
    keys::dump(site.redis()?, JOURNAL, 0).await
}

#[tokio::test]
async fn orders_queued_before_an_upgrade_are_written_once_and_not_sold_again() -> anyhow::Result<()>
{
    for (name, waiting, left) in [
        ("cbd55d1", &IN_JOURNAL[..], 21),
        ("171aedf", &IN_STREAM, 25),
    ] {
        let site = upgraded(name, Servers::MariaDb).await?;
        let start = || site.serve(stock(), &RESIDENT);
        let (first, second) = tokio::try_join!(start(), start())?;
        let too_many = order("too-many", "9/0/lock", left + 1, "new");
        let refusal = first.ask(&too_many).await?;
        assert_eq!(
            refusal["body"]["code"], "insufficient_stock",
            "{name}: {refusal}"
        );
        second
            .expect(&order("rest", "9/0/lock", left, "new"))
            .await?;
        assert_eq!(
            logged(&first).await?,
            [waiting, &["rest"]].concat(),
            "{name}"
        );
        let (status, said) = run(&site, &["reconcile"]).await?;
        assert_eq!(status, Some(0), "{name}: {said}");
    }
    Ok(())
}

/// The journal has a basket of 4 and 5 units. The 5 were paid, and 2 of them shipped.
#[tokio::test]
async fn an_order_from_the_journal_has_its_totals_and_can_be_completed() -> anyhow::Result<()> {
    for servers in [Servers::Redis, Servers::MariaDb] {
        let site = upgraded("cbd55d1", servers).await?;
        let instance = site.serve(stock(), &RESIDENT).await?;
        let units = async || {
            let order = instance.expect(&get("/v1/orders/waiting-basket")).await?;
            let lines = order["lines"].as_array().unwrap().iter();
            let units =
                lines.map(|line| json!([line["locked"], line["reserved"], line["shipped"]]));
            anyhow::Ok(Value::from_iter(units))
        };
        assert_eq!(units().await?, json!([[4, 0, 0], [0, 3, 2]]));
        for verb in ["reserve", "deduct"] {
            let path = format!("/v1/orders/waiting-basket/{verb}");
            let request = post(&path, json!({"request_id": verb}));
            instance.expect(&request).await?;
        }
        assert_eq!(units().await?, json!([[0, 0, 4], [0, 0, 5]]));
    }
    Ok(())
}

#[tokio::test]
async fn an_interrupted_replay_of_an_old_redis_journal_writes_no_order_twice() -> anyhow::Result<()>
{
    let site = upgraded("cbd55d1", Servers::Redis).await?;
    let entries = journal(&site).await?;
    for _ in 0..2 {
        let (status, said) = run(&site, &["reconcile"]).await?;
        assert_eq!(status, Some(0), "{said}");
        let mut left = site.redis()?.keys("product_stock:resident:*").await;
        left.retain(|key| key != "product_stock:resident:requests");
        left.sort();
        assert_eq!(
            left,
            ["product_stock:resident:10:0", "product_stock:resident:9:0"]
        );
        keys::restore(site.redis()?, &entries).await?;
    }
    let instance = site.serve(stock(), &RESIDENT).await?;
    assert_eq!(logged(&instance).await?, IN_JOURNAL);
    Ok(())
}

#[tokio::test]
async fn releasing_resident_records_first_writes_the_orders_of_an_old_journal() -> anyhow::Result<()>
{
    let site = upgraded("cbd55d1", Servers::Redis).await?;
    assert_eq!(run(&site, &["residents", "release"]).await?.0, Some(0));
    let instance = site.serve(stock(), &[]).await?;
    assert_eq!(logged(&instance).await?, IN_JOURNAL);
    Ok(())
}

#[tokio::test]
async fn old_journal_orders_whose_units_may_be_resold_are_reported_and_not_written()
-> anyhow::Result<()> {
    // Release 171aedf did not read the journal, and began a new epoch or released the record.
    for is_released in [false, true] {
        let site = upgraded("cbd55d1", Servers::Redis).await?;
        let entries = journal(&site).await?;
        site.redis()?.command(&["DEL", JOURNAL]).await?;
        let instance = site.serve(stock(), &RESIDENT).await?;
        instance
            .expect(&order("later", "9/0/lock", 1, "later"))
            .await?;
        assert_eq!(logged(&instance).await?, ["later"]);
        drop(instance);
        if is_released {
            run(&site, &["residents", "release", "9/0"]).await?;
        }
        keys::restore(site.redis()?, &entries).await?;

        for command in [&["reconcile"][..], &["residents", "list"]] {
            let (status, said) = run(&site, command).await?;
            assert_eq!(status, Some(1), "{said}");
            for id in IN_JOURNAL {
                assert_eq!(said.matches(&format!("request {id},")).count(), 1, "{said}");
            }
            assert!(said.contains("lock 2 of variant 9"), "{said}");
            assert!(
                !said.contains("waiting-add"),
                "10/0 has kept its epoch: {said}"
            );
        }
        let instance = site.serve(stock(), &RESIDENT).await?;
        assert_eq!(logged(&instance).await?, ["later"]);
    }
    Ok(())
}

#[tokio::test]
async fn reconcile_reports_damaged_and_set_aside_entries_of_an_old_journal() -> anyhow::Result<()> {
    let site = upgraded("cbd55d1", Servers::Redis).await?;
    let kept = "product_stock:resident:9:0:kept";
    let diverged = "product_stock:resident:diverged";
    for command in [
        &["RENAME", JOURNAL, kept][..],
        &["HSET", diverged, "9:0:1", "why", "3:0:1", "sold up to 7"],
        &["XADD", JOURNAL, "*", "q", "damaged-text"],
    ] {
        site.redis()?.command(command).await?;
    }
    let (status, said) = run(&site, &["reconcile"]).await?;
    assert_eq!(status, Some(1), "{said}");
    for listed in [&IN_JOURNAL[..], &["damaged-text", "sold up to 7"]].concat() {
        assert!(said.contains(listed), "{listed}: {said}");
    }
    assert!(
        !said.contains("of variant 10"),
        "that part was written: {said}"
    );
    let instance = site.serve(stock(), &RESIDENT).await?;
    assert!(logged(&instance).await?.is_empty());
    Ok(())
}

#[tokio::test]
async fn a_stock_reset_in_an_old_journal_is_applied_only_to_an_unchanged_record()
-> anyhow::Result<()> {
    // The journal leaves 10/0 at version 4, with 17 units. Then it adds one, and counts 40.
    for (version, stock_after, status) in [(4, 40, 0), (3, 18, 1)] {
        let site = upgraded("cbd55d1", Servers::Redis).await?;
        let record = ["HGET", "product_stock:resident:10:0", "epoch"];
        let epoch = site.redis()?.command(&record).await?;
        let records = format!(r#"[[10,0,"{}"]]"#, epoch.text().unwrap());
        let requests = r#"[["more",0,[[0,5,1,null,null,null,null]]],
            ["count",0,[[0,6,40,null,null,null,null]]]]"#;
        let before = format!("14 0 3 0 3 {version} 4");
        let entry = ["r", &records, "q", requests, "v", "yy", "b", &before];
        let add = [&["XADD", JOURNAL, "*"], &entry[..]].concat();
        site.redis()?.command(&add).await?;

        let (exit, said) = run(&site, &["residents", "list"]).await?;
        assert_eq!(exit, Some(status), "{said}");
        let instance = site.serve(stock(), &RESIDENT).await?;
        let record = instance.expect(&get("/v1/stocks/10/0")).await?;
        assert_eq!(record["stock"], stock_after);
    }
    Ok(())
}

#[tokio::test]
async fn an_old_journal_is_written_to_the_database_even_if_redis_is_full() -> anyhow::Result<()> {
    let site = upgraded("cbd55d1", Servers::Redis).await?;
    let redis = site.redis()?;
    redis
        .command(&["XADD", JOURNAL, "*", "q", "damaged"])
        .await?;
    redis.command(&["CONFIG", "SET", "maxmemory", "1"]).await?;
    let (_, said) = run(&site, &["residents", "list"]).await?;
    assert!(
        said.contains("variant 9 in warehouse 0: version 3"),
        "{said}"
    );
    assert!(said.contains("damaged"), "{said}");
    assert!(journal(&site).await?.is_empty());
    Ok(())
}
