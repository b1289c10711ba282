//! The HTTP server: everything between a socket and a handler.
//!
//! Reading order: `listener` (connections), `routes` (before and after the start), `layers` (every
//! request), `access` and `scope` (tokens).

pub(super) mod access;
pub(super) mod layers;
pub(super) mod listener;
mod routes;
pub(super) mod scope;
