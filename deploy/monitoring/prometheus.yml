global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [rules.yml]
scrape_configs:
  # Dashboards for Kafka's JMX exporter select by this job name and by an env label.
  - job_name: kafka-broker
    static_configs:
      - targets: ["kvorum-1:8080", "kvorum-2:8080", "kvorum-3:8080"]
        labels: {env: kvorum}
