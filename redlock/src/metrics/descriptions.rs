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
        help: "requests for a lock, each counted once at its end; `cancelled` if its future was dropped",
    },
    Metric {
        name: "redlock_attempts_total",
        kind: Kind::Counter,
        labels: "`outcome`: `won`, `contended`, `unavailable`, `invalid`",
        help: "rounds of acquisition whose caller waited to the end",
    },
    Metric {
        name: "redlock_votes_total",
        kind: Kind::Counter,
        labels: "`vote`: `yes`, `no`, `failed`, `silent`",
        help: "responses of nodes when a round of acquisition was decided",
    },
    Metric {
        name: "redlock_round_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from the first byte of a round until it was decided",
    },
    Metric {
        name: "redlock_wait_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from the request for a lock until the caller held it",
    },
    Metric {
        name: "redlock_held_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "time from the start of a lease's validity until its end: a release, a hand-over or a loss",
    },
    Metric {
        name: "redlock_validity_left_seconds",
        kind: Kind::Histogram,
        labels: "",
        help: "remaining validity of a lease when it was released",
    },
    Metric {
        name: "redlock_command_seconds",
        kind: Kind::Histogram,
        labels: "`node`",
        help: "time from sending a command to a node until its response was read",
    },
    Metric {
        name: "redlock_handovers_total",
        kind: Kind::Counter,
        labels: "",
        help: "leases handed from task to task inside the process",
    },
    Metric {
        name: "redlock_renewals_total",
        kind: Kind::Counter,
        labels: "`outcome`: `extended`, `failed`, `lost`",
        help: "renewals and extensions of leases",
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
