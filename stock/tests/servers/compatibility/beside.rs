//! Instances of the last release and of the present version on one database. `cargo xtask beside`
//! builds the release, and runs these tests.

use std::collections::HashSet;
use std::time::Duration;

use ::stock::RequestId;
use futures_util::future::try_join_all;
use releases::programs;
use releases::script::{change, create, get, order, post, with};
use releases::site::{Instance, Servers, Site};
use serde_json::{Value, json};
use testkit::{RedisServer, eventually};

use super::orders::{line, units};
use super::stock;
use crate::support::shop::RECEIVED;

/// An instance of the release, which makes the tables, and one of the present version.
async fn both(site: &Site) -> anyhow::Result<[Instance; 2]> {
    let old = site.serve(&programs::of_release("stock")?, &[]).await?;
    Ok([old, site.serve(stock(), &[]).await?])
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn old_and_new_versions_together_sell_each_unit_and_apply_each_request_once()
-> anyhow::Result<()> {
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
        eventually(async || {
            let record = instance.expect(&get("/v1/stocks/1/0")).await.unwrap();
            record["available_stock"] == 0 && record["locked_stock"] == UNITS
        })
        .await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn old_and_new_versions_forward_to_each_others_writer() -> anyhow::Result<()> {
    for is_release_the_writer in [true, false] {
        let site = Site::start(Servers::MariaDb).await?;
        let mut instances = both(&site).await?;
        instances.rotate_left(usize::from(!is_release_the_writer));
        let [writer, sender] = &instances;
        writer.expect(&create("1/0", 1, 1_000_000)).await?;
        let metrics = async |instance: &Instance| {
            let page = instance.expect(&get("/metrics")).await?;
            anyhow::Ok(page.as_str().unwrap().to_owned())
        };
        let buy = async |instance: &Instance| {
            let id = RequestId::generate().to_string();
            instance.expect(&change(&id, "1/0/lock", 1)).await
        };
        eventually(async || {
            buy(writer).await.unwrap();
            metrics(writer)
                .await
                .unwrap()
                .contains("\nstock_is_writer 1")
        })
        .await;
        // Sell for long enough that the sender adds its round trip to its messages.
        for _ in 0..200 {
            tokio::try_join!(buy(writer), buy(sender))?;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let forwarded = async || {
            let page = metrics(writer).await.unwrap();
            let count = page.lines().find_map(|line| line.strip_prefix(RECEIVED));
            count.map_or(0, |count| count.trim().parse::<u64>().unwrap())
        };
        let before = forwarded().await;
        for _ in 0..10 {
            buy(sender).await?;
        }
        assert_eq!(forwarded().await, before + 10);

        // The second line of this cart stays unchanged, and then both are short.
        let cart = |id: &str, units: u64| cart_of(id, "open", &[(1, units), (1, units)]);
        for id in ["set", "renewed"] {
            let answer = sender.expect(&cart(id, 1)).await?;
            assert_eq!(answer["records"].as_array().map(Vec::len), Some(2));
        }
        let rejected = &sender.ask(&cart("short", 2_000_000)).await?["body"];
        assert_eq!(rejected["code"], "insufficient_stock", "{rejected}");
        assert_eq!(rejected["line"], 1, "{rejected}");
        assert_eq!(forwarded().await, before + 13);
    }
    Ok(())
}

/// Two present instances, with the shortest and the longest leases, forward to each other and sell
/// beside the release.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn neither_the_old_nor_the_new_version_starves_on_a_hot_record() -> anyhow::Result<()> {
    const UNITS: u64 = 6_000;
    let site = Site::start(Servers::MariaDb).await?;
    let instances = [
        site.serve(&programs::of_release("stock")?, &[]).await?,
        site.serve(stock(), &["--lock-ttl", "2"]).await?,
        site.serve(stock(), &["--lock-ttl", "60"]).await?,
    ];
    instances[0].expect(&create("1/0", 1, UNITS)).await?;
    let buy = async |buyer: usize| {
        for bought in 0_u64.. {
            let id = format!("{buyer}-{bought}");
            let answer = instances[buyer % 3]
                .ask(&order(&id, "1/0/lock", 1, &id))
                .await?;
            if answer["status"] != 200 {
                assert_eq!(answer["body"]["code"], "insufficient_stock", "{answer}");
                return anyhow::Ok(bought);
            }
        }
        unreachable!("the record sells out")
    };
    let bought = try_join_all((0..24).map(buy)).await?;
    let sold = [0, 1, 2].map(|instance| bought.iter().skip(instance).step_by(3).sum::<u64>());
    println!("sold by the release and by the two present instances: {sold:?}");
    assert_eq!(sold.iter().sum::<u64>(), UNITS);
    assert!(sold.iter().all(|sold| *sold >= UNITS / 20), "{sold:?}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn old_and_new_versions_pay_and_expire_each_others_holds() -> anyhow::Result<()> {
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
        eventually(async || {
            let record = heir.expect(&get("/v1/stocks/1/0")).await.unwrap();
            record["available_stock"] == 8 && record["reserved_stock"] == 2
        })
        .await;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn the_old_version_takes_a_new_cursor_only_without_its_time() -> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let [old, new] = both(&site).await?;
    old.expect(&create("1/0", 1, 20)).await?;
    let newest = async |instance: &Instance| {
        let list = instance.expect(&get("/v1/changes")).await?;
        anyhow::Ok(list["next_cursor"].as_str().unwrap().to_owned())
    };
    let (of_old, of_new) = (newest(&old).await?, newest(&new).await?);
    old.expect(&change("sale", "1/0/lock", 1)).await?;

    let after = |cursor: &str| get(&format!("/v1/changes?after={cursor}"));
    assert_eq!(old.ask(&after(&of_new)).await?["status"], 422);
    let (cut, _time) = of_new.split_once(",0-").unwrap();
    for (instance, cursor) in [(&old, cut), (&new, &of_old), (&new, &of_new)] {
        let list = instance.expect(&after(cursor)).await?;
        assert_eq!(list["items"][0]["request_id"], "sale", "{cursor}");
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn old_and_new_resident_instances_take_payments_without_a_quorum() -> anyhow::Result<()> {
    const ORDERS: usize = 160;
    let (site, node) = (
        Site::start(Servers::MariaDb).await?,
        RedisServer::start().await?,
    );
    let flags = ["--repository", "resident", "--redlock-nodes", &node.url()];
    let old = site.serve(&programs::of_release("stock")?, &flags).await?;
    old.expect(&create("1/0", 1, ORDERS as u64)).await?;
    let instances = [old, site.serve(stock(), &flags).await?];
    let buy = async |number: usize| {
        let name = number.to_string();
        let [lock, payment] = ["lock", "reserve"].map(|operation| {
            order(
                &format!("{name}-{operation}"),
                &format!("1/0/{operation}"),
                1,
                &name,
            )
        });
        instances[number % 2].expect(&lock).await?;
        instances[number / 2 % 2].expect(&payment).await
    };
    buy(0).await?;
    node.kill().await?;
    for first in (1..ORDERS).step_by(16) {
        try_join_all((first..ORDERS).take(16).map(buy)).await?;
        // Spread the orders over twice the two seconds for which the release's lease stays valid.
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
    let record = instances[1].expect(&get("/v1/stocks/1/0")).await?;
    assert_eq!(record["reserved_stock"], ORDERS);
    assert_eq!(record["version"], 2 * ORDERS);
    site.expect(stock(), &["reconcile", "--redlock-nodes", &node.url()])
        .await?;
    Ok(())
}

/// A removal, and each request for a whole order. Only the order `unpaid` keeps locked
/// units.
fn requests_of_each_kind() -> Vec<Value> {
    let verb = |order: &str, verb: &str| {
        let body = json!({"request_id": format!("{order}-{verb}"), "reason": "für 📦"});
        post(&format!("/v1/orders/{order}/{verb}"), body)
    };
    let lines = json!([
        {"variant_id": 1, "quantity": 2, "keep": 1},
        {"variant_id": 1, "quantity": 11, "warehouse_ids": [7, 0, 1]},
    ]);
    let mut requests = vec![with(change("broken", "1/0/remove", 1), "reference", "D-7")];
    for (order, verbs) in [
        ("cancelled", &["unlock"][..]),
        ("refunded", &["reserve", "release"]),
        ("shipped", &["reserve", "deduct"]),
        ("unpaid", &[]),
    ] {
        requests.push(with(verb(order, "lock"), "lines", lines.clone()));
        requests.push(with(verb(order, "extend"), "expires_in", 600));
        requests.extend(verbs.iter().map(|name| verb(order, name)));
    }
    requests
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn the_old_version_reads_the_orders_of_the_new_one_and_expires_their_holds()
-> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let [old, new] = both(&site).await?;
    old.expect(&create("1/0", 1, 10)).await?;
    old.expect(&create("1/1", 1, 30)).await?;
    for request in requests_of_each_kind() {
        let answer = new.expect(&request).await?;
        let id = request["body"]["request_id"].as_str().unwrap();
        let earlier = old.expect(&get(&format!("/v1/requests/{id}"))).await?;
        let records = answer
            .get("records")
            .cloned()
            .unwrap_or_else(|| json!([answer]));
        assert_knows(&earlier["records"], &records);
    }
    let changes = get("/v1/changes?after=0");
    let seen = old.expect(&changes).await?;
    // The two creations, the removal, and 13 requests with two records each.
    assert_eq!(seen["items"].as_array().unwrap().len(), 3 + 13 * 2);
    let lists = [
        get("/v1/stocks/1/0/logs"),
        get("/v1/stocks/1/1/logs"),
        get("/v1/orders/unpaid/holds"),
        changes,
    ];
    for list in lists {
        assert_knows(
            &old.expect(&list).await?["items"],
            &new.expect(&list).await?["items"],
        );
    }
    for id in ["broken", "unpaid-extend"] {
        let other = old.ask(&change(id, "1/0/lock", 1)).await?;
        assert_eq!(other["body"]["code"], "request_conflict", "{other}");
    }

    let soon = json!({"request_id": "soon", "expires_in": 2});
    new.expect(&post("/v1/orders/unpaid/extend", soon)).await?;
    drop(new);
    site.forget_leases().await?;
    eventually(async || {
        let holds = old.expect(&get("/v1/orders/unpaid/holds")).await.unwrap();
        holds["items"][0]["state"] == "expired" && holds["items"][1]["state"] == "expired"
    })
    .await;
    let new = site.serve(stock(), &[]).await?;
    let late = new
        .ask(&post(
            "/v1/orders/unpaid/reserve",
            json!({"request_id": "late"}),
        ))
        .await?;
    assert_eq!(late["body"]["code"], "hold_expired", "{late}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn order_totals_are_correct_after_both_versions_change_the_order() -> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let [old, new] = both(&site).await?;
    old.expect(&create("1/0", 1, 20)).await?;

    new.expect(&line("a", "touched/lock", 1, 2)).await?;
    old.expect(&order("b", "1/0/lock", 1, "touched")).await?;
    old.expect(&order("c", "1/0/unlock", 1, "touched")).await?;
    assert_eq!(units(&new, "touched").await, json!([2, 0, [0, 1, 0, 0, 0]]));
    new.expect(&line("d", "touched/reserve", 1, 2)).await?;
    old.expect(&order("e", "1/0/deduct", 1, "touched")).await?;
    new.expect(&line("f", "touched/deduct", 1, 1)).await?;
    assert_eq!(units(&new, "touched").await, json!([0, 0, [2, 1, 0, 0, 0]]));

    // The release must not be the one that unlocks this hold.
    drop(old);
    site.forget_leases().await?;
    let lock = with(line("g", "late/lock", 1, 3), "customer", "ann");
    new.expect(&with(lock, "expires_in", 1)).await?;
    eventually(async || units(&new, "late").await[0] == 0).await;
    new.expect(&line("h", "late/lock", 1, 1)).await?;
    new.expect(&line("i", "late/reserve", 1, 3)).await?;
    new.expect(&line("j", "late/deduct", 1, 3)).await?;
    new.expect(&line("k", "late/return", 1, 1)).await?;
    assert_eq!(units(&new, "late").await, json!([0, 0, [3, 0, 0, 3, 1]]));

    let old = site.serve(&programs::of_release("stock")?, &[]).await?;
    let log = get("/v1/stocks/1/0/logs");
    let (seen, written) = (old.expect(&log).await?, new.expect(&log).await?);
    assert_knows(&seen["items"], &written["items"]);
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn the_old_version_reads_replaced_carts_and_cannot_pay_a_cancelled_order()
-> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let [old, new] = both(&site).await?;
    old.expect(&create("1/0", 1, 20)).await?;
    let cancel = |order: &str| {
        post(
            &format!("/v1/orders/{order}/cancel"),
            json!({"request_id": format!("{order}-cancel")}),
        )
    };

    old.expect(&order("a", "1/0/lock", 3, "open")).await?;
    for (id, units) in [("more", 4), ("same", 4), ("fewer", 2)] {
        let replaced = new
            .expect(&with(line(id, "open/lock", 1, units), "replace", true))
            .await?;
        assert_eq!(replaced["records"][0]["locked_stock"], units);
    }
    new.expect(&cancel("open")).await?;
    old.expect(&with(order("b", "1/0/lock", 2, "late"), "expires_in", 1))
        .await?;
    eventually(async || units(&new, "late").await[0] == 0).await;
    new.expect(&cancel("late")).await?;

    for name in ["open", "late"] {
        let payments = [
            order(&format!("{name}-single"), "1/0/reserve", 2, name),
            line(name, &format!("{name}/reserve"), 1, 2),
        ];
        for payment in payments {
            assert_eq!(old.ask(&payment).await?["status"], 409, "{payment}");
        }
    }
    let log = get("/v1/stocks/1/0/logs");
    let seen = old.expect(&log).await?;
    assert_knows(&seen["items"], &new.expect(&log).await?["items"]);
    assert_eq!(seen["items"][0]["after"]["available_stock"], 20, "{seen}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn both_versions_replay_and_check_a_log_without_the_unchanged_lines_of_carts()
-> anyhow::Result<()> {
    let site = Site::start(Servers::MariaDb).await?;
    let [old, new] = both(&site).await?;
    for variant in 1..=4 {
        old.expect(&create(&format!("{variant}/0"), variant, 20))
            .await?;
    }
    let cart = |id: &str, lines: &[(u64, u64)]| cart_of(id, "open", lines);
    old.expect(&cart("first", &[(1, 1), (2, 2), (4, 1)]))
        .await?;

    // The new version leaves out the second line, so the release replays only the other records.
    let lines = [(1, 1), (2, 2), (3, 3)];
    let answer = new.expect(&cart("grown", &lines)).await?;
    let replayed = old.expect(&cart("grown", &lines)).await?;
    assert_eq!(replayed["replayed"], true, "{replayed}");
    let logged = [0, 2, 3].map(|position| &answer["records"][position]);
    assert_knows(&replayed["records"], &json!(logged));
    let other = old.ask(&cart("grown", &[(1, 1), (2, 9), (3, 3)])).await?;
    assert_eq!(other["body"]["code"], "request_conflict", "{other}");

    // The release logs every line, and the new version replays them all.
    let answer = old.expect(&cart("renewed", &lines)).await?;
    new.expect(&cart("renewed-again", &lines)).await?;
    old.expect(&line("paid", "open/reserve", 2, 2)).await?;
    let replayed = new.expect(&cart("renewed", &lines)).await?;
    assert_knows(&answer["records"], &replayed["records"]);

    site.expect(&programs::of_release("stock")?, &["check"])
        .await?;
    site.expect(stock(), &["check"]).await?;
    Ok(())
}

/// Sets the cart of an order to these variants and quantities.
fn cart_of(id: &str, order: &str, lines: &[(u64, u64)]) -> Value {
    let line = |(variant, units): &(u64, u64)| json!({"variant_id": variant, "quantity": units});
    let lines = Vec::from_iter(lines.iter().map(line));
    let body = json!({"request_id": id, "replace": true, "expires_in": 900, "lines": lines});
    post(&format!("/v1/orders/{order}/lock"), body)
}

/// Checks that the release lists the same items, with the same value in each field that it knows.
fn assert_knows(old: &Value, new: &Value) {
    let (old, new) = (old.as_array().unwrap(), new.as_array().unwrap());
    assert!(
        !old.is_empty() && old.len() == new.len(),
        "{old:?} and {new:?}"
    );
    for (old, new) in old.iter().zip(new) {
        for (field, value) in old.as_object().unwrap() {
            assert_eq!(value, &new[field], "{field} of {new}");
        }
    }
}
