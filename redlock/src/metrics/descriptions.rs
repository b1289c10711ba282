//! The description of each metric, for the recorder and for the table in docs/reference.md.

struct MetricDescription {
    name: &'static str,
    kind: MetricKind,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the table shows labels"))]
    labels: &'static str,
    help: &'static str,
}

#[derive(Debug)]
enum MetricKind {
    Counter,
    Gauge,
    Histogram,
}

const METRICS: &[MetricDescription] = &[
    MetricDescription {
        name: "redlock_requests_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `acquired`, `contended`, `unavailable`, `invalid`, `cancelled`",
        help: "finished lock requests, each counted once; `cancelled` means that the future was dropped",
    },
    MetricDescription {
        name: "redlock_attempts_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `won`, `contended`, `unavailable`, `invalid`",
        help: "acquisition rounds that the caller did not cancel",
    },
    MetricDescription {
        name: "redlock_votes_total",
        kind: MetricKind::Counter,
        labels: "`vote`: `yes`, `no`, `failed`, `silent`",
        help: "how the nodes had responded when an acquisition round ended",
    },
    MetricDescription {
        name: "redlock_round_seconds",
        kind: MetricKind::Histogram,
        labels: "",
        help: "time from a round's first byte to its end",
    },
    MetricDescription {
        name: "redlock_wait_seconds",
        kind: MetricKind::Histogram,
        labels: "",
        help: "time from requesting a lock to holding it",
    },
    MetricDescription {
        name: "redlock_waiting_tasks",
        kind: MetricKind::Gauge,
        labels: "",
        help: "tasks that are waiting for a lock right now",
    },
    MetricDescription {
        name: "redlock_assigned_names",
        kind: MetricKind::Gauge,
        labels: "",
        help: "names that this process holds through `distribute` right now",
    },
    MetricDescription {
        name: "redlock_held_seconds",
        kind: MetricKind::Histogram,
        labels: "",
        help: "time from when a lease became valid until it was released, handed over or lost",
    },
    MetricDescription {
        name: "redlock_validity_left_seconds",
        kind: MetricKind::Histogram,
        labels: "",
        help: "time left on a lease when it was released",
    },
    MetricDescription {
        name: "redlock_command_seconds",
        kind: MetricKind::Histogram,
        labels: "`node`",
        help: "time from sending a node a command to reading its response",
    },
    MetricDescription {
        name: "redlock_handovers_total",
        kind: MetricKind::Counter,
        labels: "",
        help: "leases handed over between tasks in this process",
    },
    MetricDescription {
        name: "redlock_renewals_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `extended`, `failed`, `lost`",
        help: "lease renewals and extensions",
    },
    MetricDescription {
        name: "redlock_heals_total",
        kind: MetricKind::Counter,
        labels: "",
        help: "leases restored on nodes that had lost them",
    },
    MetricDescription {
        name: "redlock_lost_total",
        kind: MetricKind::Counter,
        labels: "`reason`: `deadline`, `quorum`, `max_hold`",
        help: "leases that ended before they were released",
    },
];

/// Gives the recorder the help text of each metric.
pub(super) fn describe() {
    for metric in METRICS {
        match metric.kind {
            MetricKind::Counter => metrics::describe_counter!(metric.name, metric.help),
            MetricKind::Gauge => metrics::describe_gauge!(metric.name, metric.help),
            MetricKind::Histogram => metrics::describe_histogram!(metric.name, metric.help),
        }
    }
}

#[test]
fn generated_table_of_metrics_is_current() {
    use testkit::documents::{assert_current, table};

    let rows = METRICS.iter().map(|metric| {
        [
            format!("`{}`", metric.name),
            format!("{:?}", metric.kind).to_lowercase(),
            metric.labels.to_owned(),
            metric.help.to_owned(),
        ]
    });
    let metrics = table(["name", "kind", "labels", "what it measures"], rows);
    assert_current("redlock/docs/reference.md", "metrics", &metrics);
}
