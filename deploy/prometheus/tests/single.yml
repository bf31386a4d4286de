# Alerts of a single server. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
  - name: healthy, without backups
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="no_backups",severity="notice"}'
        values: 1+0x20
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_company_dead_letters_total{job="harepost",instance="n1"}'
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

  - name: late deliveries of the company, and of a customer
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="deliveries_overdue",severity="notice"}'
        values: 2+0x60
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="deliveries_overdue",severity="warning"}'
        values: 0+0x9 1+0x50
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="HarepostDeliveriesLate"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="HarepostDeliveriesLate"}', value: 1}

  - name: a short restart
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="no_backups",severity="notice"}'
        values: 0+0x18 stale
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x18 0 0
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a failing endpoint is named as far as the metrics allow
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="endpoint_failing",severity="warning"}'
        values: 2+0x20
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="endpoint_blocked",severity="warning"}'
        values: 1+0x20
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: 0+60x20
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1",owner="company",customer="Acme",url="https://acme.example/hooks",console_url="https://hooks.example/console/apps/app_1/endpoints/ep_1?account_id=acc_1"}'
        values: 1+0x20
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_2"}'
        values: 2400+60x20
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_2",application="app_2",owner="company"}'
        values: 1+0x20
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_3"}'
        values: _x10 0+60x10
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_3",application="app_3",owner="company"}'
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
              summary: https://acme.example/hooks of the inbox Acme has been failing for 20m 0s
              console: https://hooks.example/console/apps/app_1/endpoints/ep_1?account_id=acc_1
          - exp_labels: {severity: ticket, job: harepost, account: acc_1, destination: "flow:ep_2", application: app_2}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostendpointfailing
              summary: flow:ep_2 of the inbox app_2 has been failing for 1h 0m 0s
              console: /console/search?q=flow:ep_2
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostEndpointFailing"}', value: 2}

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

  - name: all attempts fail
    interval: 1m
    input_series:
      - series: 'harepost_company_dead_letters_total{job="harepost",instance="n1"}'
        values: 0+10x20
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="failed"}'
        values: 0+50x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDeadLetters"}', value: 1}
          - {labels: '{alertname="HarepostManyFailedAttempts"}', value: 1}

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
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="endpoint_failing",severity="warning"}'
        values: 0+0x59 1+0x10
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="destination_behind",severity="warning"}'
        values: 0+0x64 1+0x5
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="outage",severity="error"}'
        values: 0+0x69 1
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="dead_letters",severity="warning"}'
        values: 3+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_differs",severity="warning"}'
        values: 0+0x50 2+0x19
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: _x60 0+60x10
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1",owner="company"}'
        values: _x60 1+0x10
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

  - name: the server is overloaded
    interval: 1m
    input_series:
      - series: 'harepost_sends_refused_total{job="harepost",instance="n1",reason="overload"}'
        values: 0+9x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostRefusesSends"}', value: 1}

  - name: a server of 0.3.0 has no conditions
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostConditionsMissing"}', value: 1}
