//! The service over real HTTP.

mod access;
mod changes;
mod control_room;
mod description;
mod feed;
mod health;
mod http2;
mod input;
mod large_orders;
mod levels;
mod limits;
mod lost_units;
mod operations;
mod order_lines;
mod orders;
mod proxies;
mod scopes;
mod settings;
mod shutdown;
mod skus;
mod stocks;
mod versions;
