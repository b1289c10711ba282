//! The settings of a simulated network.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The network between one handle and its node. The default is a perfect network without latency.
///
/// ```
/// use std::time::Duration;
/// use redlock::{Redlock, SimNetwork, SimNode};
///
/// let node = SimNode::new("far away");
/// let slow = SimNetwork::new().latency(Duration::from_millis(1)..=Duration::from_millis(9)).loss(0.01);
/// let redlock = Redlock::builder().node(node.over(slow, 42)).build()?;
/// # Ok::<(), redlock::ConfigError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
#[must_use]
pub struct SimNetwork {
    pub(super) latency: RangeInclusive<Duration>,
    pub(super) request_loss: f64,
    pub(super) reply_loss: f64,
    pub(super) notice: Duration,
}

impl Default for SimNetwork {
    fn default() -> Self {
        Self {
            latency: Duration::ZERO..=Duration::ZERO,
            request_loss: 0.0,
            reply_loss: 0.0,
            notice: Duration::from_secs(5),
        }
    }
}

impl SimNetwork {
    /// Creates a perfect network without latency.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the latency of every request and every response. The default is zero.
    pub fn latency(mut self, latency: RangeInclusive<Duration>) -> Self {
        self.latency = latency;
        self
    }

    /// Sets the probability of loss for both requests and responses. The default is zero.
    pub fn loss(mut self, probability: f64) -> Self {
        (self.request_loss, self.reply_loss) = (probability, probability);
        self
    }

    /// Sets the probability that a request is lost. Use 1.0 to simulate a partition in that
    /// direction. The default is zero.
    pub fn request_loss(mut self, probability: f64) -> Self {
        self.request_loss = probability;
        self
    }

    /// Sets the probability that a response is lost. Use 1.0 to simulate a partition in that
    /// direction. The default is zero.
    pub fn reply_loss(mut self, probability: f64) -> Self {
        self.reply_loss = probability;
        self
    }

    /// Sets the longest it can take a client to notice that a connection is dead. The default is
    /// 5 s.
    pub fn notice(mut self, notice: Duration) -> Self {
        self.notice = notice;
        self
    }
}
