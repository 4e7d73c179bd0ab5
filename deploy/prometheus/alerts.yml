# Alerts for Prometheus. Queues are told of by the leader only, so their sums are right over all nodes.
groups:
  # With a scrape interval of 15 s, these fire within a minute. An election takes less than a second.
  - name: warren-leader
    interval: 10s
    rules:
      - alert: WarrenNoLeader
        expr: max by (rabbitmq_cluster, rabbitmq_cluster_permanent_id) (warren_cluster_has_leader * on (instance, job) group_left (rabbitmq_cluster, rabbitmq_cluster_permanent_id) rabbitmq_identity_info) == 0
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.rabbitmq_cluster }} has no leader and confirms nothing: start the missing nodes, or see 'Majority lost' in docs/runbooks.md"
      - alert: WarrenAllNodesDown
        expr: absent(warren_cluster_has_leader)
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "Prometheus reaches no Warren node"
  - name: warren
    rules:
      - alert: WarrenNodeDown
        expr: min by (instance) (rabbitmq_unreachable_cluster_peers_count) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $value }} of the cluster's nodes"
      - alert: WarrenVoterDown
        expr: max by (voter, voter_id) (warren_cluster_voter_down) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Voter {{ $labels.voter }} is down: start it, or run warrenctl forget_cluster_node {{ $labels.voter_id }}"
      - alert: WarrenNodeDiverged
        expr: warren_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has diverged and stopped serving: 'warren reset' repairs it, see docs/runbooks.md"
      - alert: WarrenHistoriesDiffer
        expr: warren_diverged_peers > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} diverged nodes: see 'Node diverged' in docs/runbooks.md"
      - alert: WarrenMemoryAlarm
        expr: rabbitmq_alarms_memory_used_watermark == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on memory: publishers of the whole cluster are blocked"
      - alert: WarrenDiskAlarm
        expr: rabbitmq_alarms_free_disk_space_watermark == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on disk: publishers of the whole cluster are blocked"
      - alert: WarrenVHostNearlyFull
        expr: max by (resource) (warren_vhosts_max_usage_ratio) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A vhost uses more than 80 % of its limit or share of {{ $labels.resource }}: see the virtual hosts in the UI, and docs/limits.md"
      - alert: WarrenVHostRejectsMessages
        expr: max(increase(warren_vhosts_messages_rejected_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Messages are rejected because a vhost or a disk has no room for their copies: the log names the vhost"
      - alert: WarrenDiskFillsUp
        expr: predict_linear(rabbitmq_disk_space_available_bytes[1h], 4 * 3600) < rabbitmq_disk_space_available_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will be low on disk within four hours"
      - alert: WarrenFileDescriptors
        expr: rabbitmq_process_open_fds / rabbitmq_process_max_fds > 0.8 and rabbitmq_process_max_fds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
      - alert: WarrenWrongClock
        expr: abs(warren_clock_skew_seconds) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
      - alert: WarrenClusterTimeAhead
        expr: max(warren_cluster_time_skew_seconds) > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The cluster's time is ahead of the clocks: check them, then run warrenctl reset_cluster_time"
      - alert: WarrenSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(warren_log_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} to bring its log to disk"
      - alert: WarrenSlowConfirms
        expr: histogram_quantile(0.99, sum by (le) (rate(warren_confirm_seconds_bucket[5m]))) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Publishers wait {{ $value | humanizeDuration }} for confirms"
      - alert: WarrenLaggingNode
        expr: scalar(max(rabbitmq_raft_commit_index)) - rabbitmq_raft_last_applied_index > 100000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags {{ $value }} entries behind"
      - alert: WarrenFailedLogins
        expr: sum by (instance, protocol) (rate(rabbitmq_auth_attempts_failed_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value }} logins a second ({{ $labels.protocol }})"
      - alert: WarrenParkedMessages
        expr: sum(rabbitmq_queue_messages_parked) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages exceeded their delivery limit or a limit on routing, and are parked"
      # A replay lags too, but its lag shrinks. The first part finds a stalled consumer during a
      # larger replay; the second, a consumer that keeps reconnecting at the same offset.
      - alert: WarrenStreamConsumerFallsBehind
        expr: >-
          warren_stream_consumer_stalled_lag_seconds > 300 or
          (warren_stream_consumer_max_lag_seconds > 300 and deriv(rabbitmq_stream_consumer_max_offset_lag[5m]) >= 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A stream consumer on {{ $labels.instance }} is more than 5 minutes behind and not catching up: see warrenctl list_stream_consumers"
      - alert: WarrenUnroutableMessages
        expr: sum(rate(rabbitmq_global_messages_unroutable_dropped_total[5m])) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} messages a second reach no queue and are dropped"
