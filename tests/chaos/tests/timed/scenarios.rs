//! The scenario that measures throughput.

use crate::support::scenarios::scenarios;

scenarios! {
    load: "load",
}
