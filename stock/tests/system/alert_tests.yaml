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
            exp_annotations: { summary: No instance gives back the units of expired orders }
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
            exp_annotations: { summary: No instance gives back the units of expired orders }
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
            exp_annotations: { summary: No instance gives back the units of expired orders }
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
