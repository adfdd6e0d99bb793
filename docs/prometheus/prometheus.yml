# Scrapes a coord cluster. For the alerts, the name of the job must contain "coord".
# Members answer requests only for names that they know: start them with --allow-host and the names used here, or scrape
# their addresses.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: coord
    static_configs:
      - targets:
          - localhost:7070
          - localhost:7080
          - localhost:7090
