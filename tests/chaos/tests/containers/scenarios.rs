//! The scenarios whose servers are containers.

use crate::support::scenarios::scenarios;

scenarios! {
    lock_containers: "lock-containers",
    stock_containers: "stock-containers",
}
