//! Tests that need Rust alone.

mod eventually;
mod port;
mod proxy;
