//! The stock of a shop, as a library and as a service, on SQLite, MariaDB or MySQL. It never
//! oversells.
//!
//! ```
//! use std::time::Duration;
//!
//! use stock::Inventory;
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), stock::Error> {
//! # let folder = tempfile::tempdir().unwrap();
//! # std::env::set_current_dir(&folder).unwrap();
//! let inventory = Inventory::builder("sqlite:shop.db").open().await?;
//! inventory.create("TEE-M", 10).await?;
//!
//! // Two shirts are locked for 15 minutes. A retry with the same request id counts once.
//! let order = inventory.order("42");
//! let lines = [("TEE-M", 2)];
//! let cart = order.lock(lines).replace().expires_in(Duration::from_secs(15 * 60));
//! cart.request_id("42-cart-1").await?;
//!
//! // The payment names its lines, so it also works after the cart has expired.
//! order.reserve().lines(lines).reference("pay-1").request_id("42-paid").await?;
//! assert_eq!(inventory.get("TEE-M").await?.available(), 8);
//! # Ok(())
//! # }
//! ```
//!
//! A stock record has the units of a variant in a warehouse: available, locked for an order, or
//! reserved for a paid one. Operations move units between these [`domain::levels`]. Each request is
//! all or nothing, and each change has a log entry in the same transaction.
//!
//! [`Inventory`] is the only entry that most programs need:
//!
//! | to | use | it returns |
//! |---|---|---|
//! | open it, and choose locks and cache | [`Inventory::builder`] | [`Inventory`] |
//! | create records | [`Inventory::create`], [`Inventory::create_all`] | [`StockRecord`](domain::record::StockRecord) |
//! | read a record, by SKU or by [`RecordName`] | [`Inventory::get`] | [`StockRecord`](domain::record::StockRecord) |
//! | lock, pay, cancel or ship an order | [`Inventory::order`] | [`Order`](inventory::Order), whose calls give an [`Answer`](domain::unit_of_work::Answer) |
//! | book deliveries and losses | [`Inventory::add`], [`Inventory::remove`] | [`Adjustment`](inventory::Adjustment) |
//! | apply any operations together | [`Inventory::apply`] | [`Answer`](domain::unit_of_work::Answer) |
//! | list records, changes and holds | [`Inventory::list`], [`Inventory::log`], [`Inventory::open_holds`] | [`Page`](store::Page) |
//! | tell a sold-out item from an outage | [`Error::code`] | [`Code`](domain::code::Code) |
//!
//! The database keeps the stock correct: every transaction locks the row, and updates it only if
//! its version is unchanged. So a failed lock node costs a retry, and never a unit.
//!
//! [`inventory`] has the calls, and [`domain`] their plain data.
//!
//! The default feature `service` has the HTTP service and the program `stock`. A program that needs
//! only [`Inventory`] builds faster with `default-features = false`.

#![cfg_attr(
    not(feature = "service"),
    allow(
        dead_code,
        unused_imports,
        reason = "the service and the program use the rest"
    )
)]
#![cfg_attr(
    not(feature = "internals"),
    allow(unreachable_pub, reason = "`internals` exports these items")
)]

mod cache;
// The code of the `stock` binary lives in this library. In a separate crate, it would compile most
// of the library's code again, and take a minute to build.
#[cfg(feature = "service")]
#[doc(hidden)]
pub mod cli;
pub mod domain;
mod engine;
mod error_chain;
mod expiry;
mod failpoint;
#[cfg(feature = "service")]
mod files;
mod finish_on_drop;
#[cfg(feature = "service")]
mod forwarding;
mod instance;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub mod internals;
pub mod inventory;
mod metrics;
#[cfg(feature = "service")]
mod pinned_tls;
mod redis;
pub mod redis_address;
mod redis_owner;
mod repository;
#[cfg(feature = "service")]
mod service;
mod settings;
pub mod store;
mod timing;

#[doc(no_inline)]
pub use redlock::Redlock;

#[doc(inline)]
pub use self::{
    domain::code::{self, Code},
    domain::hold::{ExpiredLine, Expiry, Held, Hold, HoldState},
    domain::levels::StockLevels,
    domain::log::{LogEntry, LoggedEntry},
    domain::note::{Note, Reason, Reference},
    domain::operation::{Id, Operation, Quantity, StockKey},
    domain::record::StockRecord,
    domain::request::{Change, ExpiresIn, OrderId, Request, RequestId},
    domain::sku::{Sku, WithSku},
    domain::unit_of_work::Answer,
    inventory::{
        Adjustment, Basket, Call, ChangePage, Created, EarlierAnswer, Error, Inventory,
        InventoryBuilder, Line, LineStatus, LockOrder, MoveOrder, NewRecord, Order, OrderStatus,
        OrderTotals, RecordName, RepositoryKind, Selection,
    },
    redis_address::RedisAddress,
    store::feed::ChangeCursor,
    store::{Page, PageSize},
};

/// Runs the example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
