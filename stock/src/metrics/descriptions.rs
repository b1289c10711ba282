//! The description of each metric, for the recorder and for the table in docs/monitoring.md.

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
        name: "stock_build_info",
        kind: MetricKind::Gauge,
        labels: "`version`",
        help: "always 1, labelled with this instance's version",
    },
    MetricDescription {
        name: "stock_requests_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `done`, `refused`, `failed`",
        help: "write requests, by outcome",
    },
    MetricDescription {
        name: "stock_request_seconds",
        kind: MetricKind::Histogram,
        labels: "",
        help: "duration of write requests",
    },
    MetricDescription {
        name: "stock_wait_seconds",
        kind: MetricKind::Histogram,
        labels: "`repository`",
        help: "time that requests spent waiting for a row lock or a lease",
    },
    MetricDescription {
        name: "stock_batch_requests",
        kind: MetricKind::Histogram,
        labels: "`repository`",
        help: "requests applied per transaction",
    },
    MetricDescription {
        name: "stock_commit_seconds",
        kind: MetricKind::Histogram,
        labels: "`repository`",
        help: "time from sending COMMIT to receiving its response",
    },
    MetricDescription {
        name: "stock_conflicts_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "transactions retried after conflicting with another transaction or a duplicate request",
    },
    MetricDescription {
        name: "stock_handovers_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "batches that reused the previous batch's lease",
    },
    MetricDescription {
        name: "stock_leases_total",
        kind: MetricKind::Counter,
        labels: "`repository`, `end`",
        help: "leases that ended with work pending: `yielded` (to give other instances a turn), `stale` (the row had a newer token), or `lost` before a commit",
    },
    MetricDescription {
        name: "stock_alone_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "locked rows whose requests were split from a batch to avoid delaying the rest",
    },
    MetricDescription {
        name: "stock_settled_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "commits whose outcome was recovered after a lost response",
    },
    MetricDescription {
        name: "stock_diverged_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "accepted orders that the database later rejected; see `stock reconcile`",
    },
    MetricDescription {
        name: "stock_overloaded_total",
        kind: MetricKind::Counter,
        labels: "`repository`",
        help: "requests rejected because too many were already waiting",
    },
    MetricDescription {
        name: "stock_is_writer",
        kind: MetricKind::Gauge,
        labels: "",
        help: "1 if this instance is the writer, else 0; there is no writer unless a record is busy",
    },
    MetricDescription {
        name: "stock_forwarded_total",
        kind: MetricKind::Counter,
        labels: "`direction`: `sent`, `received`",
        help: "requests forwarded to the writer",
    },
    MetricDescription {
        name: "stock_cache_reads_total",
        kind: MetricKind::Counter,
        labels: "`level`: `local`, `redis`, `database`",
        help: "reads, by the cache level that served them",
    },
    MetricDescription {
        name: "stock_cache_writes_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `written`, `older`, `dropped`",
        help: "records written to Redis, rejected there as outdated, or dropped because too many were waiting",
    },
    MetricDescription {
        name: "stock_cache_invalidations_total",
        kind: MetricKind::Counter,
        labels: "",
        help: "cache invalidations received from other instances",
    },
    MetricDescription {
        name: "stock_cache_connected",
        kind: MetricKind::Gauge,
        labels: "",
        help: "1 while Redis responds and messages from other instances arrive, else 0",
    },
    MetricDescription {
        name: "stock_database_up",
        kind: MetricKind::Gauge,
        labels: "`host`",
        help: "1 if this instance can at least read from the database host, else 0",
    },
    MetricDescription {
        name: "stock_database_primaries",
        kind: MetricKind::Gauge,
        labels: "",
        help: "database hosts that accept writes, counting a Galera cluster as one",
    },
    MetricDescription {
        name: "stock_database_writable",
        kind: MetricKind::Gauge,
        labels: "",
        help: "1 if the current host accepts writes, has space and completes commits (SQLite: the file is writable and has space), else 0",
    },
    MetricDescription {
        name: "stock_schema_is_newer",
        kind: MetricKind::Gauge,
        labels: "",
        help: "1 if a newer version has migrated the database, so this instance needs upgrading, else 0",
    },
    MetricDescription {
        name: "stock_sweeps_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `done`, `elsewhere`, `failed`",
        help: "sweeps for expired holds; `elsewhere` means it was another instance's turn",
    },
    MetricDescription {
        name: "stock_swept_holds_total",
        kind: MetricKind::Counter,
        labels: "`outcome`: `expired`, `changed`, `failed`",
        help: "expired holds, by outcome",
    },
    MetricDescription {
        name: "stock_http_requests_total",
        kind: MetricKind::Counter,
        labels: "`method`, `route`, `status`",
        help: "completed HTTP requests",
    },
    MetricDescription {
        name: "stock_http_request_seconds",
        kind: MetricKind::Histogram,
        labels: "`method`, `route`",
        help: "duration of HTTP requests",
    },
    MetricDescription {
        name: "stock_http_problems_total",
        kind: MetricKind::Counter,
        labels: "`code`",
        help: "HTTP errors, by error code",
    },
    MetricDescription {
        name: "stock_http_requests_in_flight",
        kind: MetricKind::Gauge,
        labels: "",
        help: "HTTP requests awaiting a response",
    },
    MetricDescription {
        name: "stock_http_connections",
        kind: MetricKind::Gauge,
        labels: "",
        help: "open client connections",
    },
    MetricDescription {
        name: "stock_requests_under_way",
        kind: MetricKind::Gauge,
        labels: "",
        help: "write requests still running, even if their client has disconnected",
    },
    MetricDescription {
        name: "stock_tasks",
        kind: MetricKind::Gauge,
        labels: "",
        help: "tasks in the tokio runtime",
    },
    MetricDescription {
        name: "redlock_leases",
        kind: MetricKind::Gauge,
        labels: "",
        help: "leases that this instance holds",
    },
    MetricDescription {
        name: "redlock_node_up",
        kind: MetricKind::Gauge,
        labels: "`node`",
        help: "1 if the lock node responds, else 0",
    },
    MetricDescription {
        name: "redlock_node_votes",
        kind: MetricKind::Gauge,
        labels: "`node`",
        help: "1 if the lock node votes, else 0",
    },
    MetricDescription {
        name: "redlock_node_seconds",
        kind: MetricKind::Histogram,
        labels: "`node`",
        help: "lock node latency, sampled once per second",
    },
];

/// Gives the recorder the help text of each metric.
pub(super) fn register_help_texts() {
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
    assert_current("stock/docs/monitoring.md", "metrics", &metrics);
}
