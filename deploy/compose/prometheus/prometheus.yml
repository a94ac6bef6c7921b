# What is scraped, and how often. Rules: deploy/prometheus/rules, mounted beside this file.
global:
  scrape_interval: 15s
  evaluation_interval: 30s

rule_files:
  - /etc/prometheus/rules/*.yml

scrape_configs:
  # Every copy of a service has an address of its own under the service's name. `agents` is a network alias of all pools.
  - job_name: muster
    dns_sd_configs:
      - names: [manager, api, agents]
        type: A
        port: 9464
        refresh_interval: 15s
    relabel_configs:
      # The service: alerts ask whether there is one.
      - source_labels: [__meta_dns_name]
        target_label: component

  - job_name: rabbitmq
    dns_sd_configs: &brokers
      - names: [rabbitmq]
        type: A
        port: 15692
        refresh_interval: 15s

  # Per queue; the page without families tells sums only.
  - job_name: rabbitmq-queues
    metrics_path: /metrics/detailed
    params:
      family: [queue_coarse_metrics, queue_consumer_count]
    scrape_interval: 30s
    dns_sd_configs: *brokers
