//! The HTTP server: everything between a socket and a handler.
//!
//! Reading order: `listener` and `tls` (connections), `routes` (routing during and after startup),
//! `layers` (middleware for every request), `access` and `scope` (tokens).

pub(super) mod access;
pub(super) mod layers;
pub(super) mod listener;
mod routes;
pub(super) mod scope;
pub(super) mod tls;
