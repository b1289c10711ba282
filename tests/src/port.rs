//! Free ports that stay reserved.
//!
//! Port 0 would give an ephemeral port. When its server is killed, any outgoing connection may get the same port, and
//! the restart fails. So ports are below the ephemeral range. While a [`Port`] lives, a UDP socket with the same number
//! tells other test processes that the port is taken.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};

use rand::RngExt;

use crate::error::StartError;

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
        (0..500)
            .find_map(|_| Self::claim(rand::rng().random_range(10_000..=30_000)))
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
