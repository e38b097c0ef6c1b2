# Scrapes a secure three-node cluster. See docs/how-to/monitor.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Use one job per cluster. The alert rules expect its name to start with "flaredb".
  - job_name: flaredb
    # For a cluster without TLS, remove scheme, tls_config and authorization.
    scheme: https
    tls_config:
      ca_file: flaredb-ca.crt
    authorization:
      credentials_file: flaredb.token
    static_configs:
      - targets:
          - db1.example.com:20180
          - db2.example.com:20180
          - db3.example.com:20180
