//! Reserved ports.

use std::net::UdpSocket;

use testkit::Port;

#[test]
fn a_test_port_is_free_below_the_ephemeral_range_and_reserved_until_dropped() {
    let port = Port::draw().unwrap();
    assert!((10_000..=30_000).contains(&port.number()));
    std::net::TcpListener::bind(port.addr()).unwrap();
    assert!(
        UdpSocket::bind(port.addr()).is_err(),
        "another process would take it for free"
    );
    let addr = port.addr();
    drop(port);
    UdpSocket::bind(addr).unwrap();
}
