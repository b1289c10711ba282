//! The client follows the majority of its Sentinels. The tests set the votes, and use independent
//! servers as primaries.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use redlock::{LossReason, Redlock, RestartGuard};
use testkit::{
    Delivery, Direction, Mode, PATIENCE, Port, Proxy, RedisServer, Sentinel, eventually,
};

use crate::support::cli::{assert_status, stderr, stdout};
use crate::support::sentinels::{
    guarded, is_quarantined, point, three_sentinels_of, url_at, url_of,
};
use crate::support::users::run_with_url;
use crate::support::{SECOND, command, millis, renewed, scripts_run, unguarded};

async fn two_servers() -> [RedisServer; 2] {
    RedisServer::fleet(2).await.unwrap().try_into().unwrap()
}

/// Returns a URL over which the first Sentinel responds before the others, and the proxies that
/// delay those.
async fn first_is_fastest(sentinels: &[Sentinel; 3]) -> (String, [Proxy; 2]) {
    let [first, second, third] = sentinels.each_ref().map(Sentinel::addr);
    let slow = [Proxy::start(second).await, Proxy::start(third).await];
    slow[0].set(Mode::Delay(millis(10)));
    slow[1].set(Mode::Delay(millis(30)));
    (url_at([first, slow[0].addr(), slow[1].addr()]), slow)
}

async fn warnings(redlock: &Redlock) -> String {
    redlock.preflight().await.warnings.join("\n")
}

#[tokio::test]
async fn a_failover_keeps_replicated_leases_and_reports_the_others_as_lost() {
    let [old, new] = two_servers().await;
    let sentinels = three_sentinels_of(&old).await;
    // These leases are so long that only the move can end them.
    let builder = unguarded().nodes([url_of(&sentinels)]);
    let redlock = builder
        .ttl(600 * SECOND)
        .max_ttl(600 * SECOND)
        .build()
        .unwrap();
    let copied = redlock.lock("copied").await.unwrap();
    let lost = [
        redlock.lock("written").await.unwrap(),
        redlock.lock("not renewed").renew(false).await.unwrap(),
        redlock.lock_shared("read").await.unwrap(),
    ];
    let value = command(&old, &["GET", "copied"]).await;
    command(&new, &["SET", "copied", value.text().unwrap(), "EX", "60"]).await;

    point(&sentinels[0], new.addr()).await;
    point(&sentinels[1], new.addr()).await;
    for guard in lost {
        let loss = tokio::time::timeout(PATIENCE, guard.lost()).await;
        assert_eq!(loss, Ok(LossReason::Quorum));
    }
    let is_renewed = async || command(&new, &["TTL", "copied"]).await.int() > Some(60);
    eventually(is_renewed).await;
    copied.release().await.unwrap();
}

#[tokio::test]
async fn a_newly_promoted_primary_is_quarantined_for_connected_and_new_clients() {
    let [old, new] = two_servers().await;
    let sentinels = three_sentinels_of(&old).await;
    let url = url_of(&sentinels);
    let connected = guarded(&url, 4 * SECOND);
    let guard = connected.lock("job").await.unwrap();
    drop(
        guarded(&new.url(), 4 * SECOND)
            .lock("warm-up")
            .await
            .unwrap(),
    );

    for sentinel in &sentinels {
        point(sentinel, new.addr()).await;
    }
    eventually(async || !guard.is_valid()).await;
    for redlock in [&connected, &guarded(&url, 4 * SECOND)] {
        let error = redlock.try_lock("job").await.unwrap_err();
        let text = error.to_string();
        assert!(is_quarantined(&error), "{error}");
        assert!(text.contains("a replica took over"), "{text}");
        assert!(!text.contains("started recently"), "{text}");
    }
    assert!(connected.lock("job").await.unwrap().fence() > guard.fence());
}

#[tokio::test]
async fn a_stale_sentinel_that_responds_first_gives_no_second_holder() {
    let [old, new] = two_servers().await;
    let sentinels = three_sentinels_of(&new).await;
    point(&sentinels[0], old.addr()).await;
    let (url, _proxies) = first_is_fastest(&sentinels).await;
    command(&new, &["SET", "job", "the holder", "EX", "600"]).await;
    for _ in 0..5 {
        let redlock = unguarded().nodes([&url]).build().unwrap();
        let error = redlock.try_lock("job").await.unwrap_err();
        assert!(error.is_contended(), "{error}");
    }
}

#[tokio::test]
async fn one_restarted_sentinel_does_not_delay_a_new_process() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    let (url, _proxies) = first_is_fastest(&sentinels).await;
    // Wait out a longer guard, because uptimes are whole seconds, and the Sentinels have started
    // one after another.
    let builder = unguarded().nodes([&url]).ttl(SECOND).max_ttl(SECOND);
    let patient = builder.restart_guard(RestartGuard::For(5 * SECOND));
    drop(patient.build().unwrap().lock("warm-up").await.unwrap());
    // The client waits only briefly for the third vote, which a busy machine may delay.
    eventually(async || {
        sentinels[0].restart().await.unwrap();
        guarded(&url, 2 * SECOND).try_lock("job").await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn sentinels_that_name_one_server_by_different_addresses_are_a_majority() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    let (second, third) = tokio::join!(Proxy::start(primary.addr()), Proxy::start(primary.addr()));
    point(&sentinels[1], second.addr()).await;
    point(&sentinels[2], third.addr()).await;
    let redlock = guarded(&url_of(&sentinels), 2 * SECOND);
    drop(redlock.lock("job").await.unwrap());
    let warnings = warnings(&redlock).await;
    assert!(!warnings.contains("no majority"), "{warnings}");
}

#[tokio::test]
async fn a_client_follows_a_majority_that_names_the_new_primary_by_two_addresses() {
    let [old, new] = two_servers().await;
    let sentinels = three_sentinels_of(&old).await;
    let redlock = unguarded().nodes([url_of(&sentinels)]).build().unwrap();
    let guard = redlock.lock("job").await.unwrap();
    let alias = Proxy::start(new.addr()).await;
    point(&sentinels[0], new.addr()).await;
    point(&sentinels[1], alias.addr()).await;
    eventually(async || !guard.is_valid()).await;
}

/// Returns a proxy that drops all bytes of the connections from before the last rise of `outages`.
async fn firewall(server: SocketAddr, outages: &Arc<AtomicUsize>) -> Proxy {
    let (outages, mut born) = (Arc::clone(outages), None);
    let hook = move |_, bytes: &mut Vec<u8>| {
        let present = outages.load(Ordering::Relaxed);
        if *born.get_or_insert(present) != present {
            bytes.clear();
        }
        Delivery::Whole
    };
    Proxy::with_hook(server, hook).await
}

#[tokio::test]
async fn a_lease_is_renewed_promptly_after_a_firewall_silently_drops_all_connections() {
    let outages = Arc::default();
    let server = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::start("").await.unwrap();
    let before_server = firewall(server.addr(), &outages).await;
    let before_sentinel = firewall(sentinel.addr(), &outages).await;
    point(&sentinel, before_server.addr()).await;
    let builder = unguarded().nodes([url_at([before_sentinel.addr()])]);
    let redlock = builder.node_timeout(30 * SECOND).build().unwrap();
    let guard = redlock.lock("job").await.unwrap();
    outages.fetch_add(1, Ordering::Relaxed);
    renewed(&guard).await;
}

#[tokio::test]
async fn a_dead_sentinel_does_not_cut_short_the_wait_for_slow_ones() {
    let primary = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let (dead, slow) = (Port::draw().unwrap(), Proxy::start(sentinel.addr()).await);
    slow.set(Mode::Delay(millis(400)));
    let builder = unguarded().nodes([url_at([dead.addr(), slow.addr()])]);
    let redlock = builder.node_timeout(10 * SECOND).build().unwrap();
    drop(redlock.try_lock("job").await.unwrap());
}

#[tokio::test]
async fn preflight_warns_of_each_unsafe_sentinel_setup() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    let has_met = async || sentinels[0].count("SENTINELS").await == 2;
    eventually(has_met).await;
    let of_two = warnings(&guarded(&url_of(&sentinels[..2]), 10 * SECOND)).await;
    assert!(of_two.contains("has two Sentinels"), "{of_two}");
    assert!(of_two.contains("only 2 of the 3 Sentinels"), "{of_two}");
    let unguarded = unguarded().nodes([url_of(&sentinels)]).build().unwrap();
    let of_three = warnings(&unguarded).await;
    assert!(of_three.contains("restart guard is off"), "{of_three}");
    assert_eq!(of_three.lines().count(), 1, "{of_three}");
    let other = RedisServer::start().await.unwrap();
    point(&sentinels[0], other.addr()).await;
    let is_named = async || warnings(&unguarded).await.contains("names another primary");
    eventually(is_named).await;
}

#[tokio::test]
async fn run_and_preflight_warn_of_a_url_that_lacks_some_sentinels() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    eventually(async || sentinels[0].count("SENTINELS").await == 2).await;
    for args in [&["run", "job", "--", "true"][..], &["preflight"]] {
        let output = run_with_url(&sentinels[0].service_url(), args).await;
        assert_status(&output, 0);
        let said = stdout(&output) + &stderr(&output);
        assert!(said.contains("Kubernetes Service, counts as one"), "{said}");
        assert!(said.contains("gone, run SENTINEL RESET"), "{said}");

        let output = run_with_url(&url_of(&sentinels[..2]), args).await;
        assert_status(&output, 0);
        let said = stdout(&output) + &stderr(&output);
        assert!(said.contains("only 2 of the 3 Sentinels"), "{said}");
    }
}

#[tokio::test]
async fn preflight_notes_sentinels_that_fail_over_within_four_seconds() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    for (setting, is_short) in [(4_000, false), (3_999, true)] {
        let setting = format!("SENTINEL SET locks down-after-milliseconds {setting}");
        for sentinel in &sentinels {
            sentinel.command(&setting).await.unwrap();
        }
        let said = stdout(&run_with_url(&url_of(&sentinels), &["preflight"]).await);
        let is_note = |line: &str| line.starts_with("note: ") && line.contains("down-after");
        assert_eq!(said.lines().any(is_note), is_short, "{said}");
    }
}

#[tokio::test]
async fn with_sentinel_a_lock_costs_one_call_and_polling_two_commands_a_second() {
    let primary = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let commands = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&commands);
    let proxy = Proxy::with_hook(sentinel.addr(), move |direction, bytes| {
        if direction == Direction::Requests {
            let count = String::from_utf8_lossy(bytes).matches('*').count();
            counter.fetch_add(count, Ordering::Relaxed);
        }
        Delivery::Whole
    });
    let proxy = proxy.await;
    let redlock = unguarded().nodes([url_at([proxy.addr()])]).build().unwrap();
    redlock.lock("job").await.unwrap().release().await.unwrap();

    let (start, calls) = (Instant::now(), scripts_run(&primary).await);
    commands.store(0, Ordering::Relaxed);
    let mut locks = 0;
    while commands.load(Ordering::Relaxed) < 4 {
        redlock.lock("job").await.unwrap().release().await.unwrap();
        locks += 1;
        assert!(start.elapsed() < 60 * SECOND, "the Sentinel is not asked");
    }
    assert!(start.elapsed() >= SECOND, "four commands within a second");
    // Every few seconds the client tells its `max_ttl`, in one more call.
    let calls = scripts_run(&primary).await - calls;
    assert!(
        calls <= 2 * locks + start.elapsed().as_secs(),
        "{calls} calls for {locks} locks"
    );
}
