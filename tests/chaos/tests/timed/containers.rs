//! The scenarios whose servers are containers. Linux may give all containers together no more
//! processor time than one thread of another test, which is too little to recover in time.

use crate::support::scenarios::scenarios;

scenarios! {
    lock_containers: "lock-containers",
    stock_containers: "stock-containers",
}
