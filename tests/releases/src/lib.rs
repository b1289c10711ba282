//! Keeps the two promises: programs keep working, and data keeps opening.
//!
//! `recorded/` has a folder for the newest release, and one for each format of stored data. The
//! program `record` writes it, and the tests named `compatibility` in both crates replay it against
//! the present programs. Each check returns its differences as sentences.

#![allow(
    clippy::missing_errors_doc,
    reason = "every error says why a test or a recording cannot go on"
)]

pub mod commands;
pub mod conversation;
mod differences;
pub mod keys;
pub mod locks;
mod openapi;
pub mod programs;
mod release;
pub mod script;
pub mod site;

pub use release::Release;
