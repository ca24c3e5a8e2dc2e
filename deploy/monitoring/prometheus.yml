# Scrapes a server on the same host. For a cluster, list the admin address of every node.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: catena
    # Add "scheme: https" if the nodes have a certificate.
    static_configs:
      - targets: ["127.0.0.1:9001"]
