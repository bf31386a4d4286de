# See TestDashboardQueriesCountClusterOnce.
tests:
  - name: a single server
    interval: 1m
    input_series:
      - series: 'harepost_deliveries_pending{job="harepost",instance="n1"}'
        values: 100
      - series: 'harepost_deliveries_in_memory{job="harepost",instance="n1"}'
        values: 7
      - series: 'harepost_log_bytes{job="harepost",instance="n1"}'
        values: 64
    promql_expr_test:
      - expr: <Deliveries pending/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 100}
      - expr: <Deliveries pending/B>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 7}
      - expr: <Size of the log/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="n1"}', value: 64}
  - name: three nodes, of which n3 is behind
    interval: 1m
    input_series:
      - series: 'harepost_deliveries_pending{job="harepost",instance="n1"}'
        values: 100
      - series: 'harepost_deliveries_in_memory{job="harepost",instance="n1"}'
        values: 7
      - series: 'harepost_log_bytes{job="harepost",instance="n1"}'
        values: 64
      - series: 'harepost_deliveries_pending{job="harepost",instance="n2"}'
        values: 100
      - series: 'harepost_deliveries_in_memory{job="harepost",instance="n2"}'
        values: 7
      - series: 'harepost_log_bytes{job="harepost",instance="n2"}'
        values: 64
      - series: 'harepost_deliveries_pending{job="harepost",instance="n3"}'
        values: 900
      - series: 'harepost_deliveries_in_memory{job="harepost",instance="n3"}'
        values: 7
      - series: 'harepost_log_bytes{job="harepost",instance="n3"}'
        values: 64
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0
      - series: 'harepost_cluster_leads{job="harepost",instance="n3"}'
        values: 0
      - series: 'harepost_cluster_peer_lag_entries{job="harepost",instance="n1",node="n3"}'
        values: 800
      - series: 'harepost_cluster_commit_duration_seconds_bucket{job="harepost",instance="n1",le="1"}'
        values: 0 60
      - series: 'harepost_cluster_commit_duration_seconds_bucket{job="harepost",instance="n1",le="+Inf"}'
        values: 0 60
    promql_expr_test:
      - expr: <Deliveries pending/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 100}
      - expr: <Deliveries pending/B>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 7}
      - expr: <Size of the log/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="n1"}', value: 64}
          - {labels: '{instance="n2"}', value: 64}
          - {labels: '{instance="n3"}', value: 64}
      - expr: <Leader/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{instance="n1"}', value: 1}
          - {labels: '{instance="n2"}', value: 0}
          - {labels: '{instance="n3"}', value: 0}
      - expr: <Follower lag in entries/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{node="n3"}', value: 800}
      - expr: <Commit time/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 0.5}
  - name: no leader
    interval: 1m
    input_series:
      - series: 'harepost_deliveries_pending{job="harepost",instance="n1"}'
        values: 100
      - series: 'harepost_deliveries_pending{job="harepost",instance="n2"}'
        values: 100
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 0
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0
    promql_expr_test:
      - expr: <Deliveries pending/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{}', value: 100}
