//! A connection to a server that Sentinels have named. The tests play the Sentinels.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::server::{Link, Server};
use super::{acquire, claim, peers, send};
use crate::clock::{Clock, Moment};
use crate::error::Cause;
use crate::mutex::Mutex;
use crate::node::connection::Connection;
use crate::node::primary::{Primary, PrimaryStatus};
use crate::node::{ConnectionState, Reply, Request, Response};
use crate::protocol::fencing::FencingToken;
use crate::protocol::restart::RestartGuard;

const SECOND: Duration = Duration::from_secs(1);
const OLD: Duration = Duration::from_hours(1);

struct Scene {
    server: Arc<Mutex<Server>>,
    connection: Connection<Link>,
    status: watch::Sender<PrimaryStatus>,
}

fn now() -> Moment {
    Clock::tokio().now()
}

impl Scene {
    /// Returns a connection that holds the key `held` on an old primary. The restart guard lasts 11
    /// s.
    async fn new() -> Self {
        let (server, connection) = Server::new().connect();
        connection.join_peers(&peers(10 * SECOND, SECOND, RestartGuard::MaxTtl));
        let mut scene = Self {
            server,
            connection,
            status: watch::Sender::default(),
        };
        scene.name("old", OLD);
        scene.ask(acquire(&claim("held", "value"))).await.unwrap();
        scene
    }

    /// Ends the present connection. The next one leads to `address`, which the Sentinels have named
    /// for `age`.
    fn name(&mut self, address: &str, age: Duration) {
        let (sender, status) = watch::channel(PrimaryStatus {
            confirmed_until: Some(now().after(OLD)),
            ..PrimaryStatus::default()
        });
        self.server.lock().primary = Some(Primary {
            addresses: vec![address.to_owned()],
            age: Some(age),
            short_down_after: None,
            status,
        });
        let former = std::mem::replace(&mut self.status, sender);
        former.send_modify(|it| it.successor = Some(address.to_owned()));
    }

    /// Lets the last confirmation run out, and asks for a lock. Returns the response, which has not
    /// come within a minute.
    async fn unconfirmed_grant(&self) -> impl Future<Output = Response> + use<> {
        self.status
            .send_modify(|it| it.confirmed_until = Some(now()));
        let mut response = send(&self.connection, acquire(&claim("new", "value")));
        assert!(timeout(60 * SECOND, &mut response).await.is_err());
        assert!(self.server.lock().keys.contains_key("new"));
        async { response.await.unwrap() }
    }

    fn confirm(&self) {
        let until = Some(now().after(SECOND));
        self.status.send_modify(|it| it.confirmed_until = until);
    }

    async fn ask(&self, request: Request) -> Response {
        send(&self.connection, request).await.unwrap()
    }

    async fn renews(&self) -> bool {
        let renewal = Request::Extend {
            claim: claim("held", "value"),
            ttl: SECOND,
            token: FencingToken::ZERO,
        };
        self.ask(renewal).await == Ok(Reply::Done)
    }

    fn votes(&self) -> bool {
        self.connection.status().ineligible.is_none()
    }
}

fn is_quarantined(response: &Response) -> bool {
    matches!(response, Err(error) if matches!(error.cause(), Cause::Quarantined { .. }))
}

#[tokio::test(start_paused = true)]
async fn a_grant_waits_for_sentinel_confirmation_while_the_node_shows_connecting() {
    let scene = Scene::new().await;
    let response = scene.unconfirmed_grant().await;
    assert_eq!(
        scene.connection.status().connection,
        ConnectionState::Connecting
    );
    scene.confirm();
    assert_matches!(response.await, Ok(Reply::Granted { .. }));
    assert_eq!(scene.connection.status().connection, ConnectionState::Up);
    assert_eq!(scene.server.lock().connections, 1);
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_grant_is_rejected_when_sentinels_name_a_new_primary() {
    let mut scene = Scene::new().await;
    let response = scene.unconfirmed_grant().await;
    scene.name("new", Duration::ZERO);
    assert!(is_quarantined(&response.await));
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_grant_is_rejected_after_a_failover_and_a_failback() {
    let scene = Scene::new().await;
    let response = scene.unconfirmed_grant().await;
    scene.server.lock().closed = 1;
    scene.server.lock().primary.as_mut().unwrap().age = Some(SECOND);
    scene.confirm();
    assert!(is_quarantined(&response.await));
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_is_cut_off_grants_and_renews_nothing_but_gets_releases() {
    let scene = Scene::new().await;
    let response = scene.unconfirmed_grant().await;
    scene.status.send_modify(|it| it.is_cut_off = true);
    let error = response.await.unwrap_err();
    assert!(error.sent() && !error.is_lasting(), "{error:?}");
    assert!(!scene.votes() && !scene.renews().await);
    let error = scene.ask(acquire(&claim("later", "value"))).await;
    assert!(!error.unwrap_err().sent());
    let release = Request::Release {
        claim: claim("new", "value"),
        notify: false,
        keep: Duration::ZERO,
        ttl: SECOND,
    };
    assert!(scene.ask(release).await.is_ok());
    assert!(scene.server.lock().keys.keys().eq(["held"]));

    scene.status.send_modify(|it| it.is_cut_off = false);
    scene.confirm();
    assert!(scene.votes() && scene.renews().await);
    assert_eq!(scene.server.lock().connections, 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_primary_checks_a_lease_at_once_and_renews_it_after_a_second() {
    let mut scene = Scene::new().await;
    scene.name("new", Duration::ZERO);
    sleep(SECOND * 9 / 10).await;
    let check = Request::check_held(&claim("held", "value"), FencingToken::ZERO);
    assert_eq!(scene.ask(check).await, Ok(Reply::Done));
    assert!(!scene.renews().await);
    sleep(SECOND / 5).await;
    assert!(scene.renews().await);
}

#[tokio::test(start_paused = true)]
async fn the_restart_guard_of_a_new_primary_counts_from_the_failover() {
    let mut scene = Scene::new().await;
    scene.name("new", 4 * SECOND);
    sleep(SECOND * 69 / 10).await;
    assert!(!scene.votes());
    sleep(SECOND * 3 / 10).await;
    assert!(scene.votes());
}

#[tokio::test(start_paused = true)]
async fn after_a_disputed_failover_renewals_and_votes_wait_for_a_sentinel_majority() {
    let mut scene = Scene::new().await;
    scene.name("new", Duration::ZERO);
    scene.status.send_modify(|it| it.is_disputed = true);
    sleep(8 * SECOND).await;
    assert!(!scene.renews().await);
    scene
        .status
        .send_modify(|it| (it.is_disputed, it.agreed_at) = (false, Some(now())));
    assert!(!scene.renews().await);
    sleep(SECOND).await;
    assert!(scene.renews().await);
    sleep(SECOND * 99 / 10).await;
    assert!(!scene.votes());
    sleep(SECOND * 3 / 10).await;
    assert!(scene.votes());
}

#[tokio::test(start_paused = true)]
async fn a_regained_sentinel_majority_does_not_quarantine_an_unchanged_primary() {
    let scene = Scene::new().await;
    scene.status.send_modify(|it| it.agreed_at = Some(now()));
    sleep(6 * SECOND).await;
    assert!(scene.votes() && scene.renews().await);
}
