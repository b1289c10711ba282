//! Lets a test see or change the bytes that pass a proxy.

/// The direction of the bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the server.
    Requests,
    /// From the server to the client.
    Replies,
}

/// How the proxy sends the bytes that a hook has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// In one write.
    Whole,
    /// In writes of this many bytes, which must not be zero.
    InPieces(usize),
    /// In one write. Then the proxy closes this direction of the connection.
    ThenClose,
}

/// The hook of one direction of one connection.
pub(super) type Hook = Box<dyn FnMut(Direction, &mut Vec<u8>) -> Delivery + Send>;
