//! A host name with several addresses.
#![cfg(target_os = "linux")]

use std::net::ToSocketAddrs;

use redlock::{Redlock, RestartGuard};
use testkit::{RedisServer, SilentHost};

use crate::support::{SECOND, own_process};

/// Tells the second process the port of the node.
const PORT: &str = "ADDRESSES_PORT";

/// A second process knows the host name.
#[tokio::test]
async fn a_node_whose_first_address_is_silent_is_reached_at_the_next() {
    if let Ok(port) = std::env::var(PORT) {
        return lock_by_name(&port).await;
    }
    let server = RedisServer::builder()
        .arg("--bind")
        .arg("127.0.0.1")
        .arg(SilentHost::ADDRESSES[1])
        .start();
    let server = server.await.unwrap();
    let host = SilentHost::new(server.port()).await.unwrap();
    let test = own_process(
        module_path!(),
        "a_node_whose_first_address_is_silent_is_reached_at_the_next",
    );
    let mut command = host.command(test.get_program());
    let output = command
        .args(test.get_args())
        .env(PORT, server.port().to_string())
        .output()
        .await
        .unwrap();
    let said = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&said)
    );
}

async fn lock_by_name(port: &str) {
    let node = format!("{}:{port}", SilentHost::NAME);
    let addresses: Vec<_> = node
        .to_socket_addrs()
        .unwrap()
        .map(|address| address.ip().to_string())
        .collect();
    assert_eq!(addresses, SilentHost::ADDRESSES);
    let builder = Redlock::builder()
        .nodes([format!("redis://{node}")])
        .restart_guard(RestartGuard::Off);
    let redlock = builder.build().unwrap();
    redlock
        .lock("order:42")
        .wait(10 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
