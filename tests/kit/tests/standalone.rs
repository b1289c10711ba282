//! Tests that need Rust alone.

mod child;
mod eventually;
mod port;
mod proxy;
