//! The advice for a rejected login also works on newer servers.

use crate::support::in_container;
use crate::support::logins::check_login_advice;

#[tokio::test]
async fn the_advice_for_a_rejected_login_gets_the_lock_on_redis_8() {
    let server = in_container("redis:8", "redis-server").await;
    check_login_advice(&server, &server.url(), &[]).await;
}

#[tokio::test]
async fn the_advice_for_a_rejected_login_gets_the_lock_on_valkey_9() {
    let server = in_container("valkey/valkey:9", "valkey-server").await;
    check_login_advice(&server, &server.url(), &[]).await;
}
