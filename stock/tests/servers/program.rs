//! The program `stock` as a process.

mod commands;
mod databases;
mod demo;
mod files;
mod import_effort;
mod secrets;
mod stack;
mod warnings;
