//! The steps of one attempt to connect, so that a timeout can name the slow one.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;

/// A step of connecting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectStep {
    /// The caller's function finds the server.
    Factory,
    /// The node asks the URL's hosts for the shards or the primary, and connects to those.
    #[cfg(any(feature = "cluster", feature = "sentinel"))]
    Discovery,
    Lookup,
    Socket,
    #[cfg(feature = "tls-no-provider")]
    TlsHandshake,
    /// The redis crate opens the socket, does the TLS handshake and logs in.
    #[cfg(feature = "tls-no-provider")]
    Delegated,
    Login,
    /// The server loads the script and reports its state.
    FirstResponse,
}

/// Records the steps of one attempt. Clones share the record.
#[derive(Clone)]
pub(crate) struct ConnectProgress(Arc<Mutex<StepTimes>>);

struct StepTimes {
    current: ConnectStep,
    since: Instant,
    /// The slowest step that has finished. It took `longest`.
    slowest: ConnectStep,
    longest: Duration,
    /// What the current step is waiting for, if known.
    explanation: Option<String>,
    /// The advice for a server that does not respond, if the URL may be wrong about TLS.
    tls_advice: Option<String>,
    /// A host name that was looked up before the attempt, with its addresses.
    looked_up: Option<(String, Vec<SocketAddr>)>,
}

impl StepTimes {
    fn tls_advice_for_step(&self) -> Option<&String> {
        let is_unrelated_to_tls = matches!(
            self.current,
            ConnectStep::Lookup | ConnectStep::Socket | ConnectStep::FirstResponse
        );
        self.tls_advice.as_ref().filter(|_| !is_unrelated_to_tls)
    }
}

impl ConnectProgress {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(StepTimes {
            current: ConnectStep::Socket,
            since: Instant::now(),
            slowest: ConnectStep::Socket,
            longest: Duration::ZERO,
            explanation: None,
            tls_advice: None,
            looked_up: None,
        })))
    }

    /// Starts an attempt that has already found the `addresses` of `host`.
    pub(super) fn with_addresses(host: &str, addresses: Vec<SocketAddr>) -> Self {
        let progress = Self::new();
        progress.0.lock().looked_up = Some((host.to_owned(), addresses));
        progress
    }

    /// Returns the addresses of `host`, if the attempt has already found them for this `port`.
    pub(crate) fn addresses_of(&self, host: &str, port: u16) -> Option<Vec<SocketAddr>> {
        let (name, addresses) = self.0.lock().looked_up.clone()?;
        let has_port = addresses.iter().all(|address| address.port() == port);
        (name == host && has_port).then_some(addresses)
    }

    /// Ends the current step, and starts `step`.
    pub(crate) fn start_step(&self, step: ConnectStep) {
        let mut record = self.0.lock();
        let took = record.since.elapsed();
        if took > record.longest {
            record.slowest = record.current;
            record.longest = took;
        }
        record.current = step;
        record.since = Instant::now();
        record.explanation = None;
    }

    /// Sets the message to report if the attempt times out during the current step.
    #[cfg(any(feature = "cluster", feature = "sentinel"))]
    pub(crate) fn set_timeout_message(&self, explanation: String) {
        self.0.lock().explanation = Some(explanation);
    }

    pub(crate) fn set_tls_advice(&self, advice: Option<String>) {
        self.0.lock().tls_advice = advice;
    }

    pub(crate) fn current(&self) -> ConnectStep {
        self.0.lock().current
    }

    /// The advice about TLS, if a mistake there could make the current step fail.
    pub(crate) fn tls_advice_for_step(&self) -> Option<String> {
        self.0.lock().tls_advice_for_step().cloned()
    }

    /// Describes the step that has taken longest, the current one included.
    pub(crate) fn describe_slowest(&self) -> String {
        let record = self.0.lock();
        if record.since.elapsed() < record.longest {
            return record.slowest.to_string();
        }
        let step = record.current;
        match (&record.explanation, record.tls_advice_for_step()) {
            (Some(explanation), _) => explanation.clone(),
            (None, Some(advice)) => format!("{step}; {advice}"),
            (None, None) => step.to_string(),
        }
    }

    /// Returns the error for an attempt that has not connected within `limit`.
    pub(crate) fn timeout_error(&self, limit: Duration) -> NodeError {
        let detail = format!(
            "no connection within {limit:?}: {}",
            self.describe_slowest()
        );
        NodeError::unsent(Cause::Timeout, detail)
    }
}

impl fmt::Display for ConnectStep {
    /// Describes the step as the cause of a timeout.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Factory => "the function that finds the server is slow",
            #[cfg(any(feature = "cluster", feature = "sentinel"))]
            Self::Discovery => "the hosts in the URL are slow to respond",
            Self::Lookup => "the host name lookup is slow",
            Self::Socket => "the host does not accept the connection",
            #[cfg(feature = "tls-no-provider")]
            Self::TlsHandshake => "the TLS handshake is slow",
            #[cfg(feature = "tls-no-provider")]
            Self::Delegated => "the TLS connection or the login is slow",
            Self::Login => "the server does not respond to the login",
            Self::FirstResponse => "the server does not respond to the first commands",
        })
    }
}
