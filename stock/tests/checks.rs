//! Checks that run on several databases or repositories. A check panics if the product is wrong.
//!
//! In `copy`, `database`, `feed` and `repository`, an attribute turns a check into tests. Their
//! names end with the tier and the setup, such as
//! `concurrent_duplicates_of_a_request_are_applied_once::servers::row_lock`. The checks in
//! `clusters` and `following` have their tiers inside, and those in `transcripts` are text. Those
//! in the other files take arguments, and the tests of the tiers call them.

#[cfg(feature = "long-tests")]
mod clusters;
#[cfg(feature = "server-tests")]
mod copy;
mod database;
pub(crate) mod deliveries;
#[cfg(feature = "server-tests")]
mod feed;
pub(crate) mod files;
#[cfg(feature = "server-tests")]
pub(crate) mod following;
#[cfg(feature = "server-tests")]
mod grants;
pub(crate) mod inventory;
pub(crate) mod limits;
pub(crate) mod migrations;
#[cfg(feature = "server-tests")]
mod read_only;
pub(crate) mod repository;
mod shared_database;
#[cfg(feature = "server-tests")]
mod stuck_keys;
mod transcripts;
