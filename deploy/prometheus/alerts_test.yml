# Run with: promtool test rules deploy/prometheus/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 10s
tests:
  - name: a cluster loses its leader after the scrape at 45 s; in another one, only one node does
    interval: 15s
    input_series:
      - {series: 'warren_cluster_has_leader{instance="a1", job="w"}', values: 1 1 1 1 0x20}
      - {series: 'warren_cluster_has_leader{instance="b1", job="w"}', values: 1 1 1 1 0x20}
      - {series: 'warren_cluster_has_leader{instance="b2", job="w"}', values: 1 0 1x22}
      - {series: 'rabbitmq_identity_info{instance="a1", job="w", rabbitmq_cluster="a", rabbitmq_cluster_permanent_id="1"}', values: 1x24}
      - {series: 'rabbitmq_identity_info{instance="b1", job="w", rabbitmq_cluster="b", rabbitmq_cluster_permanent_id="2"}', values: 1x24}
      - {series: 'rabbitmq_identity_info{instance="b2", job="w", rabbitmq_cluster="b", rabbitmq_cluster_permanent_id="2"}', values: 1x24}
    alert_rule_test:
      - {eval_time: 70s, alertname: WarrenNoLeader}
      - {eval_time: 100s, alertname: WarrenAllNodesDown}
      - eval_time: 100s
        alertname: WarrenNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, rabbitmq_cluster: a, rabbitmq_cluster_permanent_id: "1"}
            exp_annotations:
              summary: "Cluster a has no leader and confirms nothing: start the missing nodes, or see 'Majority lost' in docs/runbooks.md"
  - name: all nodes stop after the scrape at 45 s
    interval: 15s
    input_series:
      - {series: 'warren_cluster_has_leader{instance="a1", job="w"}', values: 1 1 1 1 stale}
    alert_rule_test:
      - eval_time: 100s
        alertname: WarrenAllNodesDown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: Prometheus reaches no Warren node}
  - name: one stream consumer has stalled; another replays old messages and catches up
    interval: 1m
    input_series:
      - {series: 'warren_stream_consumer_max_lag_seconds{instance="stalled"}', values: 0+60x20}
      - {series: 'warren_stream_consumer_max_lag_seconds{instance="replay"}', values: 600+10x20}
      - {series: 'rabbitmq_stream_consumer_max_offset_lag{instance="stalled"}', values: 5x20}
      - {series: 'rabbitmq_stream_consumer_max_offset_lag{instance="replay"}', values: 90000-1000x20}
    alert_rule_test:
      - eval_time: 20m
        alertname: WarrenStreamConsumerFallsBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: stalled}
            exp_annotations:
              summary: "A stream consumer on stalled is more than 5 minutes behind and not catching up: see warrenctl list_stream_consumers"
  - name: a replay does not hide a stalled consumer of the same node
    interval: 1m
    input_series:
      - {series: 'warren_stream_consumer_max_lag_seconds{instance="a1"}', values: 9000-100x20}
      - {series: 'rabbitmq_stream_consumer_max_offset_lag{instance="a1"}', values: 90000-1000x20}
      - {series: 'warren_stream_consumer_stalled_lag_seconds{instance="a1"}', values: 0+60x20}
    alert_rule_test:
      - eval_time: 20m
        alertname: WarrenStreamConsumerFallsBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: a1}
            exp_annotations:
              summary: "A stream consumer on a1 is more than 5 minutes behind and not catching up: see warrenctl list_stream_consumers"
