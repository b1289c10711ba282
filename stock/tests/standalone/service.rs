//! The service over real HTTP.

mod access;
mod baskets;
mod changes;
mod control_room;
mod description;
mod feed;
mod health;
mod http2;
mod input;
mod large_orders;
mod limits;
mod order_lines;
mod proxies;
mod request_ids;
mod scopes;
mod settings;
mod shutdown;
mod stocks;
