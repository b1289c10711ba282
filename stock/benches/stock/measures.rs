//! What the bench measures. In a shop, an order and its payment count as one request.

use testkit::measure::{Measure, Unit};

pub(crate) const RATE: Measure = Measure::new("a second", Unit::Number);
pub(crate) const MEAN: Measure = Measure::new("mean", Unit::Seconds);
pub(crate) const P50: Measure = Measure::new("p50", Unit::Seconds);
pub(crate) const P90: Measure = Measure::new("p90", Unit::Seconds);
pub(crate) const P99: Measure = Measure::new("p99", Unit::Seconds);
pub(crate) const FAILED: Measure = Measure::new("failed", Unit::Number);
/// The requests of the instance that served the fewest, relative to the mean.
pub(crate) const LEAST: Measure = Measure::new("least share", Unit::Share);
/// The processor time of all instances for a request.
pub(crate) const PROCESSOR: Measure = Measure::new("processor", Unit::Seconds);
/// The most memory of the largest instance.
pub(crate) const MEMORY: Measure = Measure::new("peak memory", Unit::Bytes);

/// The median latencies of a lone buyer, divided by the time of a round trip.
pub(crate) const ORDER_TRIPS: Measure = Measure::new("round trips of an order", Unit::Number);
pub(crate) const PAYMENT_TRIPS: Measure = Measure::new("round trips of a payment", Unit::Number);
/// From the sending of a request until a consumer of the feed has its change.
pub(crate) const FEED_P99: Measure = Measure::new("delay of the feed p99", Unit::Seconds);

/// The processor time of the database server for an order.
pub(crate) const DATABASE_PROCESSOR: Measure =
    Measure::new("processor of the database", Unit::Seconds);
/// The sum of [`PROCESSOR`] and [`DATABASE_PROCESSOR`].
pub(crate) const BOTH_PROCESSORS: Measure = Measure::new("processor of both", Unit::Seconds);
/// What an order adds to the server's binary log.
pub(crate) const BINARY_LOG: Measure = Measure::new("binary log", Unit::Bytes);
/// What an order adds to the change log.
pub(crate) const ENTRIES: Measure = Measure::new("log entries", Unit::Number);
