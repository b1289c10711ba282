# Cases for `promtool test rules`.
rule_files: [../../deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: the database turns read-only
    interval: 1m
    input_series:
      - series: stock_sweeps_total{instance="a", outcome="done"}
        values: 0+60x5 300+0x25
      - series: stock_sweeps_total{instance="a", outcome="failed"}
        values: 0+0x5 60+60x25
    alert_rule_test:
      - eval_time: 30m
        alertname: StockHoldsStayLocked
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: No instance is unlocking the units of expired orders }
  - name: no pass has succeeded since the start
    interval: 1m
    input_series:
      - series: stock_sweeps_total{instance="a", outcome="failed"}
        values: 0+60x30
    alert_rule_test:
      - eval_time: 30m
        alertname: StockHoldsStayLocked
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: No instance is unlocking the units of expired orders }
  - name: the instance with the turn hangs
    interval: 1m
    input_series:
      - series: stock_sweeps_total{instance="a", outcome="done"}
        values: 300+0x30
      - series: stock_sweeps_total{instance="b", outcome="elsewhere"}
        values: 0+60x30
    alert_rule_test:
      - eval_time: 30m
        alertname: StockHoldsStayLocked
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: No instance is unlocking the units of expired orders }
  - name: one instance fails, and another one unlocks the holds
    interval: 1m
    input_series:
      - series: stock_sweeps_total{instance="a", outcome="failed"}
        values: 0+60x30
      - series: stock_sweeps_total{instance="b", outcome="done"}
        values: 0+60x30
    alert_rule_test:
      - eval_time: 30m
        alertname: StockHoldsStayLocked
        exp_alerts: []
  - name: an instance restarts, and later stays down
    interval: 1m
    input_series:
      - series: up{job="stock", instance="a"}
        values: 1 0 1+0x7 0+0x20
      - series: up{job="other", instance="b"}
        values: 0+0x30
    alert_rule_test:
      - eval_time: 1m
        alertname: StockInstanceDown
        exp_alerts: []
      - eval_time: 15m
        alertname: StockInstanceDown
        exp_alerts:
          - exp_labels: { severity: critical, job: stock, instance: a }
            exp_annotations: { summary: "a is not responding" }
  - name: one of two pods is deleted, and later the other
    interval: 1m
    input_series:
      - series: up{job="stock", instance="a"}
        values: 1 stale
      - series: up{job="stock", instance="b"}
        values: 1+0x9 stale
      - series: up{job="other", instance="c"}
        values: 1+0x30
    alert_rule_test:
      - eval_time: 9m
        alertname: StockNoInstanceUp
        exp_alerts: []
      - eval_time: 12m
        alertname: StockNoInstanceUp
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: No instance is responding }
  - name: the only host of a quiet shop restarts, and later stays down
    interval: 1m
    input_series:
      - series: stock_database_up{instance="a", host="db1"}
        values: 1 0 1+0x7 0+0x20
      - series: stock_database_writable{instance="a"}
        values: 1 0 1+0x7 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: StockDatabaseDown
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseDown
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot use any database host" }
      - eval_time: 15m
        alertname: StockDatabaseRejectsWrites
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseHostDown
        exp_alerts: []
  - name: one of two instances cannot use the standby
    interval: 1m
    input_series:
      - series: stock_database_up{instance="a", host="db1"}
        values: 1+0x30
      - series: stock_database_up{instance="a", host="db2"}
        values: 1 0 1+0x7 0+0x20
      - series: stock_database_up{instance="b", host="db2"}
        values: 1+0x30
      - series: stock_database_writable{instance="a"}
        values: 1+0x30
    alert_rule_test:
      - eval_time: 1m
        alertname: StockDatabaseHostDown
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseHostDown
        exp_alerts:
          - exp_labels: { severity: warning, host: db2 }
            exp_annotations: { summary: "The database host db2 cannot be used" }
      - eval_time: 15m
        alertname: StockDatabaseDown
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseRejectsWrites
        exp_alerts: []
  - name: a switchover succeeds, and later a replica is left writable
    interval: 1m
    input_series:
      - series: stock_database_primaries{instance="a"}
        values: 1 2 1+0x7 2+0x20
      - series: stock_database_primaries{instance="b"}
        values: 1+0x30
    alert_rule_test:
      - eval_time: 1m
        alertname: StockDatabaseHasSeveralPrimaries
        exp_alerts: []
      - eval_time: 8m
        alertname: StockDatabaseHasSeveralPrimaries
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseHasSeveralPrimaries
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "2 database hosts accept writes" }
  - name: a failover succeeds, and later no replica is promoted
    interval: 1m
    input_series:
      - series: stock_database_up{instance="a", host="db1"}
        values: 1 0 1+0x7 0+0x20
      - series: stock_database_up{instance="a", host="db2"}
        values: 1+0x30
      - series: stock_database_writable{instance="a"}
        values: 1 0 1+0x7 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: StockDatabaseRejectsWrites
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseRejectsWrites
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot write to the database: it is read-only, full or locked, or its commits are waiting for a replica" }
  - name: one commit is slow, and later the semi-synchronous replica is lost
    interval: 1m
    input_series:
      - series: stock_database_up{instance="a", host="db1"}
        values: 1+0x30
      - series: stock_database_up{instance="a", host="db2"}
        values: 1+0x8 0+0x20
      - series: stock_database_writable{instance="a"}
        values: 1 0 1+0x6 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: StockDatabaseRejectsWrites
        exp_alerts: []
      - eval_time: 15m
        alertname: StockDatabaseRejectsWrites
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot write to the database: it is read-only, full or locked, or its commits are waiting for a replica" }
  - name: one lock node of three fails, and later a second one
    interval: 1m
    input_series:
      - series: redlock_node_votes{instance="a", node="n1"}
        values: 1 0 1+0x7 0+0x20
      - series: redlock_node_votes{instance="a", node="n2"}
        values: 1+0x19 0+0x10
      - series: redlock_node_votes{instance="a", node="n3"}
        values: 1+0x30
    alert_rule_test:
      - eval_time: 1m
        alertname: StockLockNodeMissing
        exp_alerts: []
      - eval_time: 15m
        alertname: StockLockNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations: { summary: "The lock node n1 is not voting" }
      - eval_time: 15m
        alertname: StockWritesFail
        exp_alerts: []
      - eval_time: 25m
        alertname: StockWritesFail
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has no quorum of lock nodes, so busy records sell more slowly" }
  - name: an item is sold out and a few requests fail, and later many fail
    interval: 1m
    input_series:
      - series: stock_http_requests_total{status="200"}
        values: 0+500x30
      - series: stock_http_requests_total{status="409"}
        values: 0+500x30
      - series: stock_http_requests_total{status="503"}
        values: 0+5x15 100+25x14
    alert_rule_test:
      - eval_time: 15m
        alertname: StockRequestsFail
        exp_alerts: []
      - eval_time: 30m
        alertname: StockRequestsFail
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "Over 1% of requests, or of changes, are failing" }
  - name: a few orders fail beside 150 reads for each order, and later all orders fail
    interval: 1m
    input_series:
      - series: stock_http_requests_total{method="GET", route="/v1/stocks", status="200"}
        values: 0+30000x30
      - series: stock_http_requests_total{method="POST", route="/v1/orders/{order_id}/lock", status="200"}
        values: 0+199x15 2985+0x14
      - series: stock_http_requests_total{method="POST", route="/v1/orders/{order_id}/lock", status="500"}
        values: 0+1x15 215+200x14
    alert_rule_test:
      - eval_time: 15m
        alertname: StockRequestsFail
        exp_alerts: []
      - eval_time: 30m
        alertname: StockRequestsFail
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "Over 1% of requests, or of changes, are failing" }
  - name: only reads of the feed take long, and later changes do too
    interval: 1m
    input_series:
      - series: stock_http_request_seconds_bucket{method="GET", le="0.5"}
        values: 0+0x30
      - series: stock_http_request_seconds_bucket{method="GET", le="1"}
        values: 0+100x30
      - series: stock_http_request_seconds_bucket{method="GET", le="+Inf"}
        values: 0+100x30
      - series: stock_http_request_seconds_bucket{method="POST", le="0.5"}
        values: 0+100x15 1590+90x14
      - series: stock_http_request_seconds_bucket{method="POST", le="1"}
        values: 0+100x30
      - series: stock_http_request_seconds_bucket{method="POST", le="+Inf"}
        values: 0+100x30
    alert_rule_test:
      - eval_time: 15m
        alertname: StockSlow
        exp_alerts: []
      - eval_time: 30m
        alertname: StockSlow
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "Over 1% of changes take longer than half a second" }
  - name: an item is sold out, and later the queue stays full
    interval: 1m
    input_series:
      - series: stock_http_problems_total{instance="a", code="insufficient_stock"}
        values: 0+100x30
      - series: stock_http_problems_total{instance="a", code="overloaded"}
        values: 3+0x15 10+10x14
    alert_rule_test:
      - eval_time: 15m
        alertname: StockOverloaded
        exp_alerts: []
      - eval_time: 30m
        alertname: StockOverloaded
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a is rejecting requests because too many are waiting" }
  - name: the cache restarts, and later stays down
    interval: 1m
    input_series:
      - series: stock_cache_connected{instance="a"}
        values: 1 0 1+0x7 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: StockCacheDisconnected
        exp_alerts: []
      - eval_time: 20m
        alertname: StockCacheDisconnected
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a cannot reach the Redis for the shared cache" }
  - name: the database rejects one accepted order
    interval: 1m
    input_series:
      - series: stock_diverged_total{instance="a"}
        values: 0+0x9 1+0x80
    alert_rule_test:
      - eval_time: 9m
        alertname: StockOrdersLost
        exp_alerts: []
      - eval_time: 10m
        alertname: StockOrdersLost
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "The database rejected orders that had already been accepted" }
      - eval_time: 80m
        alertname: StockOrdersLost
        exp_alerts: []
