//! The program `stock` as a process.

mod closed_output;
mod commands;
mod demo;
mod files;
mod logging;
mod settings;
mod tokens;
