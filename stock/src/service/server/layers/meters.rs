//! The metrics of requests.

use std::collections::HashMap;
use std::time::Duration;

use axum::http::Method;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use redlock::internals::Mutex;

use crate::metrics::GaugeIncrement;

/// The methods that get their own label value. Clients can invent methods, so the rest count as
/// `other`.
const KNOWN_METHODS: [&str; 7] = ["GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"];

/// Caches the metric handles, because looking one up by its labels in the recorder is slow.
#[derive(Debug)]
pub(super) struct HttpMetrics {
    in_flight: Gauge,
    responses: Mutex<HashMap<ResponseLabels, ResponseMetrics>>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ResponseLabels {
    method: &'static str,
    route: String,
    status: u16,
    code: Option<&'static str>,
}

#[derive(Debug)]
struct ResponseMetrics {
    seconds: Histogram,
    requests: Counter,
    problems: Counter,
}

impl HttpMetrics {
    pub(super) fn new() -> Self {
        Self {
            in_flight: gauge!("stock_http_requests_in_flight"),
            responses: Mutex::default(),
        }
    }

    /// Counts a request as in flight until the returned value is dropped.
    pub(super) fn track_in_flight(&self) -> GaugeIncrement {
        GaugeIncrement::new(self.in_flight.clone())
    }

    /// Counts and times a response. Requests without a route are counted together.
    pub(super) fn count_response(
        &self,
        method: &Method,
        route: Option<&str>,
        status: u16,
        code: Option<&'static str>,
        took: Duration,
    ) {
        let method = KNOWN_METHODS.into_iter().find(|known| method == *known);
        let labels = ResponseLabels {
            method: method.unwrap_or("other"),
            route: route.unwrap_or("none").to_owned(),
            status,
            code,
        };
        let mut responses = self.responses.lock();
        let handles = responses
            .entry(labels)
            .or_insert_with_key(ResponseMetrics::new);
        handles.seconds.record(took.as_secs_f64());
        handles.requests.increment(1);
        handles.problems.increment(1);
    }
}

impl ResponseMetrics {
    fn new(labels: &ResponseLabels) -> Self {
        let route_labels = [
            ("method", labels.method.to_owned()),
            ("route", labels.route.clone()),
        ];
        let status = [("status", labels.status.to_string())];
        let problems = |code| counter!("stock_http_problems_total", "code" => code);
        Self {
            seconds: histogram!("stock_http_request_seconds", &route_labels),
            requests: counter!(
                "stock_http_requests_total",
                &[&route_labels[..], &status].concat()
            ),
            problems: labels.code.map_or_else(Counter::noop, problems),
        }
    }
}
