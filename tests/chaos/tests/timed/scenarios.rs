//! The scenarios that measure throughput or round trips.

use crate::support::scenarios::scenarios;

scenarios! {
    load: "load",
    stock_slow_writer: "stock-slow-writer",
}
