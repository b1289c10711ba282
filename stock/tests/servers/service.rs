//! The service over real HTTP.

mod control_room;
mod database_hosts;
mod database_tls;
pub(crate) mod health;
mod instances;
mod slow_requests;
mod timeouts;
