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
  - name: conditions of two nodes and of the leader
    interval: 1m
    input_series:
      - series: 'harepost_conditions{instance="n1",kind="storage_low",severity="warning"}'
        values: 1
      - series: 'harepost_conditions{instance="n2",kind="storage_low",severity="warning"}'
        values: 1
      - series: 'harepost_conditions{instance="n1",kind="dead_letters",severity="warning"}'
        values: 0
    promql_expr_test:
      - expr: <Conditions/A>
        eval_time: 1m
        exp_samples:
          - {labels: '{kind="storage_low",severity="warning"}', value: 2}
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
  - name: n2 has replaced n1 as the leader two minutes ago
    interval: 1m
    input_series:
      - series: 'harepost_messages_accepted_total{job="harepost",instance="n1"}'
        values: 0+480x58 27840+0x1
      - series: 'harepost_messages_accepted_total{job="harepost",instance="n2"}'
        values: 0+0x58 480+480x1
      - series: 'harepost_messages_without_deliveries_total{job="harepost",instance="n1"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_messages_without_deliveries_total{job="harepost",instance="n2"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_message_deliveries_total{job="harepost",instance="n1"}'
        values: 0+960x58 55680+0x1
      - series: 'harepost_message_deliveries_total{job="harepost",instance="n2"}'
        values: 0+0x58 960+960x1
      - series: 'harepost_deliveries_filtered_total{job="harepost",instance="n1"}'
        values: 0+120x58 6960+0x1
      - series: 'harepost_deliveries_filtered_total{job="harepost",instance="n2"}'
        values: 0+0x58 120+120x1
      - series: 'harepost_transformations_total{job="harepost",instance="n1",result="applied"}'
        values: 0+240x58 13920+0x1
      - series: 'harepost_transformations_total{job="harepost",instance="n2",result="applied"}'
        values: 0+0x58 240+240x1
      - series: 'harepost_token_requests_total{job="harepost",instance="n1",result="failure"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_token_requests_total{job="harepost",instance="n2",result="failure"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_endpoints_failing{job="harepost",instance="n1"}'
        values: 13+0x58 stale
      - series: 'harepost_endpoints_failing{job="harepost",instance="n2"}'
        values: _x59 12 12
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 6+0x58 stale
      - series: 'harepost_applications_failing{job="harepost",instance="n2"}'
        values: _x59 5 5
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="disabled"}'
        values: 31+0x58 stale
      - series: 'harepost_endpoints{job="harepost",instance="n2",state="disabled"}'
        values: _x59 30 30
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 201+0x58 stale
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n2"}'
        values: _x59 200 200
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: 600+0x60
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n2",account="acc_1",destination="flow:ep_1"}'
        values: _x59 660 720
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1"}'
        values: 1+0x60
      - series: 'harepost_endpoint_info{job="harepost",instance="n2",account="acc_1",destination="flow:ep_1",application="app_1"}'
        values: _x59 1 1
      - series: 'harepost_endpoints_disabled_total{job="harepost",instance="n1"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_endpoints_disabled_total{job="harepost",instance="n2"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_operational_webhooks_lost_total{job="harepost",instance="n1"}'
        values: 0+120x58 6960+0x1
      - series: 'harepost_operational_webhooks_lost_total{job="harepost",instance="n2"}'
        values: 0+0x58 120+120x1
      - series: 'harepost_certificates_expiring{job="harepost",instance="n1"}'
        values: 4+0x58 0 0
      - series: 'harepost_certificates_expiring{job="harepost",instance="n2"}'
        values: 0+0x58 3 3
      - series: 'harepost_schedules_active{job="harepost",instance="n1"}'
        values: 41+0x58 0 0
      - series: 'harepost_schedules_active{job="harepost",instance="n2"}'
        values: 0+0x58 40 40
      - series: 'harepost_schedules_failing{job="harepost",instance="n1"}'
        values: 3+0x58 stale
      - series: 'harepost_schedules_failing{job="harepost",instance="n2"}'
        values: _x59 2 2
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n1",outcome="made"}'
        values: 0+240x58 13920+0x1
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n2",outcome="made"}'
        values: 0+0x58 240+240x1
      - series: 'harepost_schedule_errors_total{job="harepost",instance="n1"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_schedule_errors_total{job="harepost",instance="n2"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_schedule_lag_seconds{job="harepost",instance="n1"}'
        values: 10+0x58 0 0
      - series: 'harepost_schedule_lag_seconds{job="harepost",instance="n2"}'
        values: 0+0x58 9 9
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 1+0x58 0 0
      - series: 'harepost_source_up{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 1 1
      - series: 'harepost_source_accepted_total{job="harepost",instance="n1",source="outbox"}'
        values: 0+480x58 27840+0x1
      - series: 'harepost_source_accepted_total{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 480+480x1
      - series: 'harepost_source_errors_total{job="harepost",instance="n1",source="outbox"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_source_errors_total{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_source_pending{job="harepost",instance="n1",source="outbox"}'
        values: 71+0x58 NaN NaN
      - series: 'harepost_source_pending{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 70 70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_dropped",severity="warning"}'
        values: 2+0x58 stale
      - series: 'harepost_conditions{job="harepost",instance="n2",kind="source_dropped",severity="warning"}'
        values: _x59 1 1
      - series: 'harepost_source_refused{job="harepost",instance="n1",source="outbox"}'
        values: 4+0x58 0 0
      - series: 'harepost_source_refused{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 3 3
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n1",source="outbox"}'
        values: 7+0x58 0 0
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x58 6 6
      - series: 'harepost_backup_age_seconds{job="harepost",instance="n1"}'
        values: 4001+0x58 stale
      - series: 'harepost_backup_age_seconds{job="harepost",instance="n2"}'
        values: _x59 4000 4000
      - series: 'harepost_backup_log_age_seconds{job="harepost",instance="n1"}'
        values: 5+0x58 stale
      - series: 'harepost_backup_log_age_seconds{job="harepost",instance="n2"}'
        values: _x59 4 4
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 401+0x58 stale
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n2"}'
        values: _x59 400 400
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="succeeded"}'
        values: 0+60x58 3480+0x1
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n2",result="succeeded"}'
        values: 0+0x58 60+60x1
      - series: 'harepost_backup_size_bytes{job="harepost",instance="n1"}'
        values: 1025+0x58 stale
      - series: 'harepost_backup_size_bytes{job="harepost",instance="n2"}'
        values: _x59 1024 1024
      - series: 'harepost_backup_duration_seconds{job="harepost",instance="n1"}'
        values: 26+0x58 stale
      - series: 'harepost_backup_duration_seconds{job="harepost",instance="n2"}'
        values: _x59 25 25
      - series: 'harepost_trace_spans_total{job="harepost",instance="n1",result="exported"}'
        values: 0+960x58 55680+0x1
      - series: 'harepost_trace_spans_total{job="harepost",instance="n2",result="exported"}'
        values: 0+0x58 960+960x1
    promql_expr_test:
      - expr: <Messages accepted/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 8}
      - expr: <Messages accepted/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: <Deliveries of messages/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 16}
      - expr: <Deliveries of messages/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 2}
      - expr: <Calls of scripts/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{result="applied"}', value: 4}
      - expr: <Requests for OAuth2 tokens/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{result="failure"}', value: 1}
      - expr: <Failing endpoints/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 12}
      - expr: <Failing endpoints/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 5}
      - expr: <Enabled and disabled endpoints/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{state="disabled"}', value: 30}
      - expr: <Enabled and disabled endpoints/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 200}
      - expr: <Longest failures of endpoints/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{application="app_1",destination="flow:ep_1"}', value: 720}
      - expr: <Endpoints that need attention/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 3600}
      - expr: <Endpoints that need attention/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 7200}
      - expr: <Endpoints that need attention/C>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 3}
      - expr: <Active and failing schedules/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 40}
      - expr: <Active and failing schedules/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 2}
      - expr: <Runs in the last hour/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{outcome="made"}', value: 14400}
      - expr: <Runs in the last hour/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 3600}
      - expr: <Wait of the oldest due run/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 9}
      - expr: <Sources being read/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 1}
      - expr: <Requests from sources/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 8}
      - expr: <Requests from sources/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 1}
      - expr: <Requests at sources/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 70}
      - expr: <Requests at sources/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 3}
      - expr: <Conditions of sources/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{kind="source_dropped"}', value: 1}
      - expr: <Lag of sources/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{source="outbox"}', value: 6}
      - expr: <Age of the newest backup/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 4000}
      - expr: <Age of the newest backup/B>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 400}
      - expr: <Age of the continuous backup/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 4}
      - expr: <Backups in the last hour/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{result="succeeded"}', value: 3600}
      - expr: <Size of the last backup/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 1024}
      - expr: <Duration of the last backup/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{}', value: 25}
      - expr: <Spans/A>
        eval_time: 60m
        exp_samples:
          - {labels: '{result="exported"}', value: 16}
