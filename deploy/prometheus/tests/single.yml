# Alerts of a single server. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
  - name: healthy, without a data limit
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_data_bytes{job="harepost",instance="n1"}'
        values: 95+0x20
      - series: 'harepost_data_limit_bytes{job="harepost",instance="n1"}'
        values: 0+0x20
      - series: 'harepost_deliveries_finished_total{job="harepost",instance="n1",status="dead_letter"}'
        values: 0+1x20
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="failed"}'
        values: 0+10x20
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="delivered"}'
        values: 0+90x20
      - series: 'harepost_sends_refused_total{job="harepost",instance="n1",reason="rate_limit"}'
        values: 0+9x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a short restart
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x18 0 0
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a failing endpoint is named as far as the metrics allow
    interval: 1m
    input_series:
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: 0+60x20
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1",customer="Acme",url="https://acme.example/hooks",console_url="https://hooks.example/console/apps/app_1/endpoints/ep_1?account_id=acc_1"}'
        values: 1+0x20
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_2"}'
        values: 2400+60x20
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_2",application="app_2"}'
        values: 1+0x20
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_3"}'
        values: 0+30x20
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_3",application="app_3"}'
        values: 1+0x20
    alert_rule_test:
      - alertname: HarepostEndpointFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels:
              {severity: ticket, job: harepost, account: acc_1, destination: "flow:ep_1", application: app_1, customer: Acme,
               url: "https://acme.example/hooks", console_url: "https://hooks.example/console/apps/app_1/endpoints/ep_1?account_id=acc_1"}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostendpointfailing
              summary: https://acme.example/hooks of customer Acme has been failing for 20m 0s
              console: https://hooks.example/console/apps/app_1/endpoints/ep_1?account_id=acc_1
          - exp_labels: {severity: ticket, job: harepost, account: acc_1, destination: "flow:ep_2", application: app_2}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostendpointfailing
              summary: flow:ep_2 of customer app_2 has been failing for 1h 0m 0s
              console: /console/search?q=flow:ep_2
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostEndpointFailing"}', value: 2}

  - name: destinations fall behind, and only the default limit counts
    interval: 1m
    input_series:
      - series: 'harepost_destinations_behind{job="harepost",instance="n1",limit="default"}'
        values: 1+0x20
      - series: 'harepost_destinations_behind{job="harepost",instance="n1",limit="parallelism"}'
        values: 3+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDestinationBehind"}', value: 1}

  - name: a damaged state file
    interval: 1m
    input_series:
      - series: 'harepost_state_damaged_files{job="harepost",instance="n1"}'
        values: 0+0x19 1
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostStateDamaged"}', value: 1}

  - name: the proxy is down, and the resolver was for a minute
    interval: 1m
    input_series:
      - series: 'harepost_outage{job="harepost",instance="n1",cause="proxy"}'
        values: 0+0x16 1+0x3
      - series: 'harepost_outage{job="harepost",instance="n1",cause="resolver"}'
        values: 0+0x18 1+0x1
      - series: 'harepost_outage{job="harepost",instance="n1",cause="sockets"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostOutage",cause="proxy"}', value: 1}

  - name: a clock that has leapt back
    interval: 1m
    input_series:
      - series: 'harepost_clock_leap_seconds{job="harepost",instance="n1"}'
        values: 0+0x17 -3600+0x2
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostClockLeapt"}', value: 1}

  - name: schedules that are late, and that missed runs before the first scrape
    interval: 1m
    input_series:
      - series: 'harepost_schedule_lag_seconds{job="harepost",instance="n1"}'
        values: 0+60x20
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n1",outcome="missed"}'
        values: _x15 7+0x5
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n2",outcome="missed"}'
        values: 7+0x20
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostSchedulesLate",instance="n1"}', value: 1}
          - {labels: '{alertname="HarepostScheduledRunsMissed",instance="n1"}', value: 1}

  - name: sources that fail, that the leader lacks, that lag, and that work
    interval: 1m
    input_series:
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n1",source="fails"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="fails"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n1",source="works"}'
        values: 1+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="works"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n1",source="lags"}'
        values: 1+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="lags"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="unread"}'
        values: 0+0x20
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n1",source="fails"}'
        values: 0+60x20
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n1",source="lags"}'
        values: 0+60x20
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n1",source="works"}'
        values: 1+0x20
      - series: 'harepost_source_refused{job="harepost",instance="n1",source="lags"}'
        values: 3+0x20
      - series: 'harepost_source_refused{job="harepost",instance="n1",source="works"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname, source) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostSourceDown",source="fails"}', value: 1}
          - {labels: '{alertname="HarepostSourceDown",source="unread"}', value: 1}
          - {labels: '{alertname="HarepostSourceLags",source="lags"}', value: 1}
          - {labels: '{alertname="HarepostSourceRefusesRequests",source="lags"}', value: 1}

  - name: down
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n1"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDown"}', value: 1}

  - name: a dead or rate-limited destination has a backlog
    interval: 1m
    input_series:
      - series: 'harepost_oldest_due_delivery_age_seconds{job="harepost",instance="n1"}'
        values: 0+60x20
      - series: 'harepost_dispatch_lag_seconds{job="harepost",instance="n1"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: deliveries wait for the server
    interval: 1m
    input_series:
      - series: 'harepost_dispatch_lag_seconds{job="harepost",instance="n1"}'
        values: 0+60x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostFallsBehind"}', value: 1}

  - name: the data is at its limit
    interval: 1m
    input_series:
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 0+0x20
      - series: 'harepost_data_bytes{job="harepost",instance="n1"}'
        values: 100+0x20
      - series: 'harepost_data_limit_bytes{job="harepost",instance="n1"}'
        values: 100+0x20
      - series: 'harepost_sends_refused_total{job="harepost",instance="n1",reason="storage"}'
        values: 0+9x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostTakesNoSends"}', value: 1}
          - {labels: '{alertname="HarepostRefusesSends"}', value: 1}
          - {labels: '{alertname="HarepostDataNearLimit"}', value: 1}
    alert_rule_test:
      - alertname: HarepostTakesNoSends
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: harepost, instance: n1, severity: page}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposttakesnosends
              summary: "Sends are refused for lack of space: the disk is full, or the data is at --max-data-bytes; /readyz says which"

  - name: all attempts fail
    interval: 1m
    input_series:
      - series: 'harepost_deliveries_finished_total{job="harepost",instance="n1",status="dead_letter"}'
        values: 0+10x20
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="failed"}'
        values: 0+50x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDeadLetters"}', value: 1}
          - {labels: '{alertname="HarepostManyFailedAttempts"}', value: 1}

  - name: one client certificate has a week left, and another three
    interval: 1m
    input_series:
      - series: 'harepost_certificate_expiry_seconds{job="harepost",instance="n1",account="acc_1",holder="credential:erp"}'
        values: 604800-60x70
      - series: 'harepost_certificate_expiry_seconds{job="harepost",instance="n1",account="acc_1",holder="ep_1"}'
        values: 1814400-60x70
    promql_expr_test:
      - expr: count by (alertname, holder) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HarepostReceiverCertificateExpires",holder="credential:erp"}', value: 1}

  - name: the certificate has a week left
    interval: 1m
    input_series:
      - series: 'harepost_tls_certificate_not_after_timestamp_seconds{job="harepost",instance="n1"}'
        values: 604800+0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HarepostCertificateExpires"}', value: 1}

  - name: the API fails and refuses
    interval: 1m
    input_series:
      - series: 'harepost_api_requests_total{job="harepost",instance="n1",route="/v1/send",code="500"}'
        values: 0+1x20
      - series: 'harepost_api_connections_refused_total{job="harepost",instance="n1"}'
        values: 0+1x20
      - series: 'harepost_api_large_bodies_refused_total{job="harepost",instance="n1"}'
        values: 0+1x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostServerErrors"}', value: 1}
          - {labels: '{alertname="HarepostConnectionsRefused"}', value: 1}
          - {labels: '{alertname="HarepostLargeBodiesRefused"}', value: 1}

  - name: syncs are slow
    interval: 1m
    input_series:
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="0.25"}'
        values: 0+0x20
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="1"}'
        values: 0+60x20
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="+Inf"}'
        values: 0+60x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostSlowDisk"}', value: 1}

  - name: values that stay just short of their alerts
    interval: 1m
    input_series:
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: _x60 0+60x10
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1"}'
        values: _x60 1+0x10
      - series: 'harepost_destinations_behind{job="harepost",instance="n1",limit="default"}'
        values: 0+0x64 1+0x5
      - series: 'harepost_outage{job="harepost",instance="n1",cause="proxy"}'
        values: 0+0x69 1
      - series: 'harepost_state_damaged_files{job="harepost",instance="n1"}'
        values: 0+0x70
      - series: 'harepost_clock_leap_seconds{job="harepost",instance="n1"}'
        values: 0+0x70
      - series: 'harepost_schedule_lag_seconds{job="harepost",instance="n1"}'
        values: 59+0x70
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n1",outcome="missed"}'
        values: 3+0x70
      - series: 'harepost_schedule_runs_total{job="harepost",instance="n1",outcome="skipped"}'
        values: 0+1x70
      - series: 'harepost_schedule_errors_total{job="harepost",instance="n1"}'
        values: 0+0x70
      - series: 'harepost_tls_certificate_not_after_timestamp_seconds{job="harepost",instance="n1"}'
        values: 1296000+0x70
      - series: 'harepost_certificate_expiry_seconds{job="harepost",instance="n1",account="acc_1",holder="ep_1"}'
        values: 1296000-60x70
      - series: 'harepost_api_requests_total{job="harepost",instance="n1",route="/v1/send",code="500"}'
        values: 2+0x70
      - series: 'harepost_api_requests_total{job="harepost",instance="n1",route="/v1/send",code="400"}'
        values: 0+9x70
      - series: 'harepost_api_connections_refused_total{job="harepost",instance="n1"}'
        values: 0+0x67 5+0x2
      - series: 'harepost_api_large_bodies_refused_total{job="harepost",instance="n1"}'
        values: 0+0x67 5+0x2
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="0.25"}'
        values: 0+999x70
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="1"}'
        values: 0+1000x70
      - series: 'harepost_log_sync_duration_seconds_bucket{job="harepost",instance="n1",le="+Inf"}'
        values: 0+1000x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []
