# Used by watched.yaml. For another cluster, list your brokers as the targets.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
scrape_configs:
- job_name: flotilla
  static_configs:
  - targets: [flotilla-0:9644, flotilla-1:9644, flotilla-2:9644]
rule_files: [/rules/*.yml]
