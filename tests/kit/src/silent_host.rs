//! A host name whose first address is silent.

use std::ffi::OsStr;
use std::io;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::process::Command;

use crate::error::StartError;
use crate::folder::Folder;
use crate::host_file;

/// A host name with two addresses. The first answers no attempt to connect, like a host that is
/// gone.
#[derive(Debug)]
pub struct SilentHost {
    folder: Folder,
    _listener: TcpListener,
    _waiting: Vec<TcpStream>,
}

impl SilentHost {
    /// The host name.
    pub const NAME: &str = "half-silent";
    /// Its addresses. A server has to listen on the second one.
    pub const ADDRESSES: [&str; 2] = ["127.0.0.2", "127.0.0.3"];

    /// Makes this port of the first address silent: the queue of its listener is full.
    ///
    /// # Errors
    ///
    /// If another program listens there.
    pub async fn new(port: u16) -> Result<Self, StartError> {
        let failed = || StartError::io("cannot make an address silent");
        let folder = Folder::create()?;
        let hosts = Self::ADDRESSES
            .map(|address| format!("{address} {}\n", Self::NAME))
            .concat();
        std::fs::write(folder.path().join("hosts"), hosts).map_err(failed())?;
        let (listener, waiting) = silence(Self::ADDRESSES[0], port).await.map_err(failed())?;
        Ok(Self {
            folder,
            _listener: listener,
            _waiting: waiting,
        })
    }

    /// A command that knows the host name, also after `env_clear`. Linux only.
    ///
    /// # Panics
    ///
    /// If nss_wrapper is not installed.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let command = host_file::command(&self.folder.path().join("hosts"), program);
        command.unwrap_or_else(|error| panic!("{error}"))
    }
}

async fn silence(address: &str, port: u16) -> io::Result<(TcpListener, Vec<TcpStream>)> {
    let socket = TcpSocket::new_v4()?;
    let address = std::net::SocketAddr::new(address.parse().map_err(io::Error::other)?, port);
    socket.bind(address)?;
    let (listener, mut waiting) = (socket.listen(0)?, Vec::new());
    while let Ok(connected) =
        tokio::time::timeout(Duration::from_millis(300), TcpStream::connect(address)).await
    {
        waiting.push(connected?);
    }
    Ok((listener, waiting))
}
