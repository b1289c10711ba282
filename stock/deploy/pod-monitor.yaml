# Lets the Prometheus Operator scrape the instances of kubernetes.yaml, with their `monitor` token. Without the operator,
# mount the secret `stock-monitor` in Prometheus, and name its file as `authorization.credentials_file`.
# kube-prometheus-stack ignores this file unless `metadata` has `labels: { release: NAME }`, with the name of your Helm
# release.

apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: stock
spec:
  # The alerts expect the job `stock`.
  jobLabel: app
  selector:
    matchLabels: { app: stock }
  podMetricsEndpoints:
    - port: http
      authorization:
        type: Bearer
        credentials: { name: stock-monitor, key: token }
