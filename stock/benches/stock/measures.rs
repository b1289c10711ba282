//! What the bench measures. In a shop, an order and its payment count as one request.

use testkit::measure::{Measure, Unit};

pub(crate) const RATE: Measure = Measure::new("a second", Unit::Number);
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
