//! The front door with Redis and during outages, and what its lists cost a database server.

use std::time::Duration;

use stock::internals::cache;
use stock::internals::instance::instance_of;
use stock::{Inventory, NewRecord, PageSize, RecordName, RedisAddress, RepositoryKind, Selection};
use testkit::{Mode, PATIENCE, Port, RedisServer, eventually};

use crate::checks::inventory::{a_refusal_names_its_line, the_largest_ids_stay_exact};
use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::cache::settings;
use crate::support::inventory::open;

fn address(redis: &RedisServer) -> RedisAddress {
    settings(redis).redis.unwrap()
}

/// An inventory that hears the messages of others.
async fn cached(backend: &Backend, redis: &RedisServer) -> Inventory {
    let builder = Inventory::builder(&backend.url).cache(address(redis));
    let inventory = builder.open().await.unwrap();
    assert!(
        instance_of(&inventory)
            .cache()
            .unwrap()
            .connected(PATIENCE)
            .await
    );
    inventory
}

pub(crate) async fn check_resident(backend: &Backend) {
    let redis = RedisServer::start().await.unwrap();
    let builder = Inventory::builder(&backend.url).locks(sim_locks());
    let builder = builder
        .cache(address(&redis))
        .repository(RepositoryKind::Resident);
    let inventory = builder.open().await.unwrap();
    the_largest_ids_stay_exact(&inventory).await;
    a_refusal_names_its_line(&inventory).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resident_records_keep_large_ids_exact_and_errors_name_the_rejected_line() {
    check_resident(&Backend::sqlite().await).await;
    check_resident(&Backend::mariadb().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_cache_keeps_large_ids_exact() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let (writer, reader) = (
        cached(&backend, &redis).await,
        cached(&backend, &redis).await,
    );
    the_largest_ids_stay_exact(&writer).await;
    let selection = Selection::sku("SNOWFLAKE");
    let stored = writer.list(&selection, None, PageSize::default());
    let stored = stored.await.unwrap().items[0].item;
    eventually(async || reader.get(stored.key).await.unwrap() == stored).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clearing_the_cache_forgets_the_skus_of_a_restored_database() {
    let (redis, backend) = (RedisServer::start().await.unwrap(), Backend::sqlite().await);
    let inventory = cached(&backend, &redis).await;
    let records = [
        NewRecord::new("TEE", 1).variant(1),
        NewRecord::new(RecordName::variant(2), 2),
    ];
    inventory.create_all(records).await.unwrap();
    let variant = async || inventory.key("TEE").await.unwrap().variant_id.get();
    assert_eq!(variant().await, 1);

    backend
        .run_sql("UPDATE stock_skus SET variant_id = 2")
        .await;
    assert_eq!(variant().await, 1, "the binding is cached");
    cache::clear(&address(&redis)).await.unwrap();
    eventually(async || variant().await == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listing_records_or_holds_reads_only_about_one_page_of_rows() {
    let backend = Backend::own_server().await;
    let inventory = open(&backend).await;
    // The wanted records come last, and the one open hold first.
    for warehouse in 0..3 {
        let name = |variant| RecordName::sku(format!("SKU-{variant}")).warehouse(warehouse);
        let variants = warehouse * 1_000..(warehouse + 1) * 1_000;
        let records = variants.map(|id| NewRecord::new(name(id), 5).variant(id).product(id / 10));
        inventory.create_all(records).await.unwrap();
    }
    let holds = "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
        SELECT seq, 1, 0, 0, seq = 1, 0, IF(seq = 1, 'open', 'closed') FROM seq_1_to_3000";
    backend.run_sql(holds).await;
    // The feed reads the log entries of the new records in the background, and those rows would
    // count too.
    let caught_up = "SELECT 1 FROM stock_feed
        WHERE name = 'head' AND SUBSTRING_INDEX(numbers, ',', 1) = (SELECT MAX(id) FROM product_stock_logs)";
    eventually(async || !backend.run_sql(caught_up).await.is_empty()).await;
    let rows_read = async || {
        let status = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'ROWS_READ'";
        backend.run_sql(status).await[0].unwrap()
    };

    let (before, size) = (rows_read().await, PageSize::clamped(10));
    for selection in [
        Selection::all(),
        Selection::available_below(6),
        Selection::sku("SKU-2999"),
        Selection::variant(2_999),
        Selection::variants([2_998, 2_999]),
        Selection::product(299),
    ] {
        let selection = selection.warehouse(2);
        let page = inventory.list(&selection, None, size).await.unwrap();
        assert!(!page.items.is_empty(), "{selection:?}");
    }
    let open = inventory.open_holds("SKU-0", None, size).await.unwrap();
    let of_order = inventory
        .order_holds("1", Some(0), None, size)
        .await
        .unwrap();
    assert_eq!((open.items.len(), of_order.items.len()), (1, 1));
    let read = rows_read().await - before;
    assert!((1..500).contains(&read), "{read} rows were read");
}

/// The writer has read that its SKU is free. Then another variant gets this SKU, and is renamed.
#[tokio::test(flavor = "multi_thread")]
async fn a_sku_retired_by_a_concurrent_rename_is_not_given_to_another_variant() {
    use sqlx::{Connection as _, Executor as _, MySqlConnection};

    let backend = Backend::mariadb().await;
    let inventory = Inventory::builder(&backend.url).open().await.unwrap();
    let owner = inventory.create("OWNER", 1).await.unwrap().key.variant_id;
    inventory.create("OTHER", 1).await.unwrap();
    let mut rival = MySqlConnection::connect(&backend.url).await.unwrap();
    let rename = format!(
        "BEGIN; INSERT INTO stock_skus VALUES ('X', 1), ('Y', 2); DELETE FROM stock_skus WHERE sku IN ('X', 'Y');
        INSERT INTO stock_former_skus VALUES ('X', {owner}), ('Y', {owner})"
    );
    rival.execute(sqlx::AssertSqlSafe(rename)).await.unwrap();
    let commit = async {
        let waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE()
            AND (info LIKE 'INSERT INTO stock_skus%' OR info LIKE 'UPDATE stock_skus%')";
        let both_wait = async || backend.run_sql(waiting).await == [Some(2)];
        testkit::eventually(both_wait).await;
        rival.execute("COMMIT").await.unwrap();
    };
    let (created, renamed, ()) = tokio::join!(
        inventory.create("X", 1),
        inventory.rename_sku("OTHER", "Y"),
        commit
    );
    assert_eq!(created.unwrap().key.variant_id, owner);
    assert_eq!(renamed.unwrap_err().code(), stock::Code::AlreadyExists);
}

#[tokio::test(flavor = "multi_thread")]
async fn while_the_database_hangs_calls_time_out_and_a_retried_change_counts_once() {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let builder = Inventory::builder(&url).timeout(Duration::from_secs(2));
    let inventory = builder.open().await.unwrap();
    let key = inventory.create("TEE", 5).await.unwrap().key;
    eventually(async || {
        inventory
            .health()
            .await
            .is_ok_and(|problems| problems.is_empty())
    })
    .await;

    proxy.set(Mode::BlackHole);
    let (change, unsent, read) = tokio::join!(
        inventory.add(key, 1).into_future(),
        inventory.add("NOT-CACHED", 1).into_future(),
        inventory.order_holds("1", None, None, PageSize::default()),
    );
    let change = change.unwrap_err();
    for (error, code) in [
        (change.clone(), "outcome_unknown"),
        (unsent.unwrap_err(), "timeout"),
        (read.unwrap_err(), "timeout"),
        (inventory.health().await.unwrap_err(), "not_ready"),
    ] {
        assert_eq!(error.code(), code, "{error}");
        assert!(error.is_retryable() && error.retry_after().is_some());
    }

    proxy.set(Mode::Forward);
    let id = change.request_id().unwrap();
    eventually(async || inventory.add(key, 1).request_id(id).await.is_ok()).await;
    assert_eq!(open(&backend).await.get(key).await.unwrap().stock(), 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_is_retryable_if_the_database_is_down_but_not_if_the_login_is_wrong() {
    let port = Port::draw().unwrap();
    let url = format!("mysql://shop@{}/shop", port.addr());
    let error = Inventory::builder(&url).open().await.unwrap_err();
    assert!(error.is_retryable(), "{error:?}");

    let backend = Backend::mariadb().await;
    let mut url: url::Url = backend.url.parse().unwrap();
    url.set_password(Some("wrong")).unwrap();
    let error = Inventory::builder(url.as_str()).open().await.unwrap_err();
    assert!(error.to_string().contains("rejected the login"), "{error}");
    assert!(!error.is_retryable());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inventory_without_a_quorum_is_healthy_enough_and_names_the_problem() {
    let (backend, nodes) = (Backend::sqlite().await, sim_nodes());
    let builder = Inventory::builder(&backend.url).locks(locks_on(&nodes));
    let inventory = builder.open().await.unwrap();
    nodes.iter().for_each(redlock::SimNode::stop);
    let names_leases = |problems: Vec<String>| problems.concat().contains("without leases");
    eventually(async || inventory.health().await.is_ok_and(names_leases)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_that_times_out_still_finishes_and_reaches_the_cache() {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let builder = Inventory::builder(&url).timeout(Duration::from_secs(1));
    let inventory = builder.open().await.unwrap();
    eventually(async || inventory.create("OLD", 5).await.is_ok()).await;
    let is_shown_as = async |sku: &str| {
        let levels = inventory.levels(["OLD"]).await;
        levels.is_ok_and(|levels| levels[0].sku.as_deref() == Some(sku))
    };
    eventually(async || is_shown_as("OLD").await).await;

    proxy.set(Mode::BlackHole);
    let error = inventory.rename_sku("OLD", "NEW").await.unwrap_err();
    assert_eq!(error.code(), "timeout");
    proxy.set(Mode::Forward);
    eventually(async || is_shown_as("NEW").await).await;
}
