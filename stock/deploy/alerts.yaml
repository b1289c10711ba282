# Alerts for Prometheus: name this file under `rule_files`, and the scrape job `stock`. docs/monitoring.md explains what to do.
# The Prometheus Operator loads rules only from a PrometheusRule. Put `groups` under the `spec` of one, and for
# kube-prometheus-stack, give it the label `release` with the name of your Helm release.
# Scrape at least once a minute, because a rate needs two samples. Keep the window of each `rate` shorter than its alert's
# `for`, or a brief problem starts the alert after it is over.
groups:
  - name: stock
    rules:
      - alert: StockInstanceDown
        expr: up{job="stock"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not responding"
      - alert: StockNoInstanceUp
        # Unlike StockInstanceDown, this also fires if Prometheus finds no target, as when every pod is gone.
        expr: absent(up{job="stock"} == 1)
        # Longer than a new Prometheus takes for its first scrape.
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No instance is responding"
      - alert: StockDatabaseDown
        expr: max by (instance) (stock_database_up) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use any database host"
      - alert: StockDatabaseRejectsWrites
        expr: max by (instance) (stock_database_writable) == 0 and max by (instance) (stock_database_up) == 1
        # Longer than the election of a new primary.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write to the database: it is read-only, full or locked, or its commits are waiting for a replica"
      - alert: StockDatabaseHasSeveralPrimaries
        expr: max(stock_database_primaries) > 1
        # Longer than a switchover.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} database hosts accept writes"
      - alert: StockDatabaseHostDown
        # An instance without any host is left to StockDatabaseDown.
        expr: min by (host) (stock_database_up == 0 and on (instance) stock_database_up == 1)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The database host {{ $labels.host }} cannot be used"
      - alert: StockWritesFail
        # Despite the name, writes succeed under row locks.
        expr: sum by (instance) (redlock_node_votes) <= count by (instance) (redlock_node_votes) / 2
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no quorum of lock nodes, so busy records sell more slowly"
      - alert: StockLockNodeMissing
        expr: max by (node) (redlock_node_votes) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The lock node {{ $labels.node }} is not voting"
      - alert: StockRequestsFail
        # Changes also count by themselves, because the reads of product pages can outnumber them by far.
        expr: >-
          sum(rate(stock_http_requests_total{status=~"5.."}[2m])) > 0.01 * sum(rate(stock_http_requests_total[2m]))
          or sum(rate(stock_http_requests_total{method=~"POST|PUT", route=~"/v1/.*", status=~"5.."}[2m]))
          > 0.01 * sum(rate(stock_http_requests_total{method=~"POST|PUT", route=~"/v1/.*"}[2m]))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Over 1% of requests, or of changes, are failing"
      - alert: StockSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(stock_http_request_seconds_bucket{method="POST"}[2m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of changes take longer than half a second"
      - alert: StockOverloaded
        expr: sum by (instance) (rate(stock_http_problems_total{code="overloaded"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting requests because too many are waiting"
      - alert: StockHoldsStayLocked
        # An instance that has never finished a pass has no series with `done`.
        expr: sum(stock_sweeps_total) unless sum(increase(stock_sweeps_total{outcome="done"}[15m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No instance is unlocking the units of expired orders"
      - alert: StockCacheDisconnected
        expr: stock_cache_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the Redis for the shared cache"
      - alert: StockOrdersLost
        expr: sum(increase(stock_diverged_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "The database rejected orders that had already been accepted"
