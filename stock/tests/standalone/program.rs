//! The program `stock` as a process.

mod closed_output;
mod commands;
mod demo;
mod files;
#[cfg(target_os = "linux")]
mod hangup;
mod logging;
#[cfg(target_os = "linux")]
mod progress;
#[cfg(target_os = "linux")]
#[cfg(target_os = "linux")]
mod read_only_file;
mod secrets;
mod settings;
mod tokens;
