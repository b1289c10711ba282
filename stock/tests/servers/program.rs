//! The program `stock` as a process.

mod commands;
mod demo;
mod secrets;
mod warnings;
