//! The description of each metric, for the recorder and for the table in docs/reference.md.

struct Metric {
    name: &'static str,
    kind: Kind,
    #[cfg_attr(not(test), expect(dead_code, reason = "only the table shows labels"))]
    labels: &'static str,
    help: &'static str,
}

#[derive(Debug)]
enum Kind {
    Counter,
    Histogram,
}

const METRICS: &[Metric] = &[
    Metric {
        name: "redlock_requests_total",
        kind: Kind::Counter,
        labels: "`outcome`: `acquired`, `contended`, `unavailable`, `invalid`, `cancelled`",
        help: "finished lock requests, each counted once; `cancelled` means that the future was dropped",
    },
    Metric {
        name: "redlock_attempts_total",
        kind: Kind::Counter,
        labels: "`outcome`: `won`, `contended`, `unavailable`, `invalid`",
        help: "acquisition rounds that the caller did not cancel",
    },
    Metric {
        name: "redlock_votes_total",
        kind: Kind::Counter,
        labels: "`vote`: `yes`, `no`, `failed`, `silent`",
        help: "how the nodes had responded when an acquisition round was decided",
    },
    Metric {
        name: "redlock_round_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from a round's first byte to its decision",
    },
    Metric {
        name: "redlock_wait_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from requesting a lock to holding it",
    },
    Metric {
        name: "redlock_held_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from when a lease became valid until it was released, handed over or lost",
    },
    Metric {
        name: "redlock_validity_left_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time left on a lease when it was released",
    },
    Metric {
        name: "redlock_command_seconds",
        kind: Kind::Histogram,
        labels: "`node`",
        help: "time from sending a node a command to reading its response",
    },
    Metric {
        name: "redlock_handovers_total",
        kind: Kind::Counter,
        labels: "",
        help: "leases handed over between tasks in this process",
    },
    Metric {
        name: "redlock_renewals_total",
        kind: Kind::Counter,
        labels: "`outcome`: `extended`, `failed`, `lost`",
        help: "lease renewals and extensions",
    },
    Metric {
        name: "redlock_heals_total",
        kind: Kind::Counter,
        labels: "",
        help: "leases restored on nodes that had lost them",
    },
    Metric {
        name: "redlock_lost_total",
        kind: Kind::Counter,
        labels: "`reason`: `deadline`, `quorum`, `max_hold`",
        help: "leases that ended before they were released",
    },
];

/// Gives the recorder the help text of each metric.
pub(super) fn describe() {
    for metric in METRICS {
        match metric.kind {
            Kind::Counter => metrics::describe_counter!(metric.name, metric.help),
            Kind::Histogram => metrics::describe_histogram!(metric.name, metric.help),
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
