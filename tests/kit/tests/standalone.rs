//! Tests that need Rust alone.

mod child;
mod eventually;
mod galera;
mod port;
mod proxy;
