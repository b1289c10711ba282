//! Free ports that stay reserved.
//!
//! Port 0 would give an ephemeral port. When its server is killed, any outgoing connection may get
//! the same port, and the restart fails. So ports are below the ephemeral range. While a [`Port`]
//! lives, a UDP socket with the same number tells other test processes that the port is taken.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::RangeInclusive;

use rand::RngExt;

use crate::error::StartError;

/// The ports of most servers.
const USUAL: RangeInclusive<u16> = 10_000..=30_000;

/// The ports of Redis Cluster members. A member's bus port is its port plus 10,000, and Redis 6.2
/// cannot change that. These bus ports lie between [`USUAL`] and the ephemeral range, so no other
/// test gets them.
const CLUSTER: RangeInclusive<u16> = 20_001..=22_767;

/// A TCP port on 127.0.0.1. No other test process gets it while this value lives.
#[derive(Debug)]
pub struct Port {
    number: u16,
    _claim: UdpSocket,
}

impl Port {
    /// Reserves a free port.
    ///
    /// # Errors
    ///
    /// [`StartError::NoPort`] if hundreds of ports in a row are taken.
    pub fn draw() -> Result<Self, StartError> {
        Self::draw_from(&USUAL)
    }

    /// Reserves a free port for a member of a Redis Cluster.
    pub(crate) fn draw_for_cluster() -> Result<Self, StartError> {
        Self::draw_from(&CLUSTER)
    }

    fn draw_from(range: &RangeInclusive<u16>) -> Result<Self, StartError> {
        (0..500)
            .find_map(|_| Self::claim(rand::rng().random_range(range.clone())))
            .ok_or(StartError::NoPort)
    }

    fn claim(number: u16) -> Option<Self> {
        let claim = UdpSocket::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        // Checks both addresses, because another program may listen on either one.
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, number)).ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        Some(Self {
            number,
            _claim: claim,
        })
    }

    /// The number.
    #[must_use]
    pub fn number(&self) -> u16 {
        self.number
    }

    /// The port on 127.0.0.1.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.number).into()
    }
}
