# Scrapes both instances of docker-compose.yml, with the `monitor` token in config/token.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [/etc/prometheus/alerts.yaml]

scrape_configs:
  - job_name: stock
    authorization:
      type: Bearer
      credentials_file: /run/secrets/stock_token
    static_configs:
      - targets: ["stock-1:8080", "stock-2:8080"]
