//! The HTTP server: everything between a socket and a handler.
//!
//! Reading order: `listener` (connections), `starting` (the routes until the service is open), `layers` (every
//! request), `guard` and `scope` (tokens), `memory` (bodies).

pub(super) mod guard;
pub(super) mod layers;
pub(super) mod listener;
pub(super) mod memory;
pub(super) mod scope;
pub(super) mod starting;
