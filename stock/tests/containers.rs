//! Tests that need a container engine. They share one MySQL 9, unless they stop the server.

mod compose;
mod inventory;
mod migrations;
mod scenarios;
