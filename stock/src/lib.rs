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
//! let cart = order.lock(lines).replace().expires_in(Duration::from_mins(15));
//! cart.request_id("42-cart-1").await?;
//!
//! // The payment names its lines, so it also works after the cart has expired.
//! order.reserve().lines(lines).reference("pay-1").request_id("42-paid").await?;
//! assert_eq!(inventory.get("TEE-M").await?.available(), 8);
//! # Ok(())
//! # }
//! ```
//!
//! # The stock and its terms
//!
//! A *record* has the units of one item, or *variant*, in one warehouse. You name it by the
//! variant's *SKU*, or by a [`RecordName`] if it is not in warehouse 0. Each unit is *available*,
//! *locked* for an unpaid order, or *reserved* for a paid one. The units that one order has in a
//! record are its *hold*.
//!
//! A change is a [`Call`], which is sent when you await it. It is all or nothing, and is written to
//! the *log* in the same transaction. Give it a *request id*, and it is applied only once, however
//! often you retry it.
//!
//! The database keeps the stock correct, so any number of programs can share it, also with
//! `stock serve`. They need no Redis.
//!
//! # Start here
//!
//! Everything is a method of [`Inventory`], and every type is in the root of this crate.
//!
//! | to | call |
//! |---|---|
//! | open the database, and set a timeout, a cache or locks | [`builder`](Inventory::builder) |
//! | create items | [`create`](Inventory::create), [`create_all`](Inventory::create_all) |
//! | show what is available | [`get`](Inventory::get), or [`levels`](Inventory::levels) for many items |
//! | set a cart | [`order`](Inventory::order), then [`lock`](Order::lock) |
//! | pay, ship, cancel or take back an order | [`reserve`](Order::reserve), [`deduct`](Order::deduct), [`cancel`](Order::cancel), [`return_lines`](Order::return_lines) |
//! | see what became of an order | [`status`](Order::status) |
//! | list the carts, or the orders that are paid and not shipped | [`open_orders`](Inventory::open_orders) |
//! | book received goods, a loss or a count | [`add`](Inventory::add), [`remove`](Inventory::remove), [`count`](Inventory::count) |
//! | book a delivery or a transfer of several lines | [`basket`](Inventory::basket) |
//! | keep another system up to date | [`latest_cursor`](Inventory::latest_cursor), [`changes`](Inventory::changes) |
//! | list records, their changes or their holds | [`list`](Inventory::list), [`log`](Inventory::log), [`open_holds`](Inventory::open_holds) |
//! | tell a sold-out item from an outage | [`Error::code`], [`Error::sku`], [`Error::is_retryable`] |
//! | answer a readiness probe, and shut down | [`health`](Inventory::health), [`close`](Inventory::close) |
//!
//! # Crate features
//!
//! The default feature `service` has the HTTP service and the program `stock`. A program that needs
//! only [`Inventory`] builds faster with `default-features = false`.
//!
//! # Pages in the repository
//!
//! In the crate's `docs` folder, `library.md` covers retries, the change feed and testing, and
//! `orders.md` explains late and duplicate payments.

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
mod domain;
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
mod inventory;
mod metrics;
#[cfg(feature = "service")]
mod pinned_tls;
mod redis;
mod redis_address;
mod redis_owner;
mod repository;
mod rw_lock;
#[cfg(feature = "service")]
mod service;
mod settings;
mod store;
mod timestamp;
mod timing;

#[doc(no_inline)]
pub use redlock::Redlock;

pub use self::{
    domain::code::Code,
    domain::hold::{ExpiredLine, Expiry, Held, Hold, HoldState},
    domain::levels::StockLevels,
    domain::log::{LogEntry, LoggedEntry},
    domain::note::{InvalidText, MAX_REASON, MAX_REFERENCE, Note, Reason, Reference},
    domain::operation::{
        Id, InvalidId, InvalidOperation, InvalidQuantity, InvalidStockKey, MAX_INTEGER, Operation,
        Quantity, StockKey,
    },
    domain::record::StockRecord,
    domain::request::{
        Change, ExpiresIn, InvalidRequest, MAX_CHANGES, MAX_EXPIRES_IN, MAX_ID, MAX_ORDER_RECORDS,
        MAX_WAREHOUSES, OrderId, Request, RequestId,
    },
    domain::sku::{InvalidSku, MAX_SKU, Sku, WithSku},
    domain::unit_of_work::Answer,
    inventory::{
        Adjustment, Basket, Call, ChangePage, Created, EarlierAnswer, Error, Inventory,
        InventoryBuilder, Line, LineStatus, LockOrder, MAX_NEW_RECORDS, MoveOrder, NewRecord,
        Order, OrderStatus, OrderTotals, RecordName, Selection, ShortLine,
    },
    redis_address::RedisAddress,
    settings::RepositoryKind,
    store::feed::ChangeCursor,
    store::{MAX_PAGE, OpenOrder, OrderSelection, Page, PageSize},
};

/// Runs the example of the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// Runs the examples of the library's page.
#[cfg(doctest)]
#[doc = include_str!("../docs/library.md")]
struct LibraryPage;
