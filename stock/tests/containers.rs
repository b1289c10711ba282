//! Tests that need a container engine. They share one MySQL 9, unless they stop the server.

mod compose;
mod every_database;
mod feed;
mod inventory;
mod migrations;
mod scenarios;
mod suite;
