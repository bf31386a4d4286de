# Alerts of endpoints, inboxes and sources. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
  - name: one customer has hundreds of failing endpoints
    interval: 1m
    input_series:
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 0+0x30 1+0x30
      - series: 'harepost_endpoints_failing{job="harepost",instance="n1"}'
        values: 0+0x30 500+0x30
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 2+0x61
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: []

  - name: a large platform always has some failing customers
    interval: 1m
    input_series:
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 80+1x60
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 5000+0x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []

  - name: a surge of failing customers, although most are idle
    interval: 1m
    input_series:
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 20+0x59 200+0x19 20+0x10
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 5000+0x90
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 69m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 81m
        exp_samples: []
    alert_rule_test:
      - alertname: HarepostManyEndpointsFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: harepost, severity: page}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyendpointsfailing
              summary: Endpoints of 200 customers are failing; look for a cause that they share

  - name: a third of the customers fail through a failover
    interval: 1m
    input_series:
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 30+0x14 stale
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 90+0x14 stale
      - series: 'harepost_applications_failing{job="harepost",instance="n2"}'
        values: _x17 30+0x13
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n2"}'
        values: _x17 90+0x13
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsFailing"}', value: 1}

  - name: two leaders in a row do not add up
    interval: 1m
    input_series:
      - series: 'harepost_applications_failing{job="harepost",instance="n1"}'
        values: 6+0x14
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n1"}'
        values: 10+0x14
      - series: 'harepost_applications_failing{job="harepost",instance="n2"}'
        values: _x13 6+0x17
      - series: 'harepost_applications_with_endpoints{job="harepost",instance="n2"}'
        values: _x13 10+0x17
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="disabled"}'
        values: 400+0x14
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="enabled"}'
        values: 100+0x14
      - series: 'harepost_endpoints{job="harepost",instance="n2",state="disabled"}'
        values: _x13 400+0x17
      - series: 'harepost_endpoints{job="harepost",instance="n2",state="enabled"}'
        values: _x13 100+0x17
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: endpoints are disabled in bulk, across a failover
    interval: 1m
    input_series:
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="disabled"}'
        values: 40+0x9 46+0x4 stale
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="enabled"}'
        values: 500+0x14 stale
      - series: 'harepost_endpoints{job="harepost",instance="n2",state="disabled"}'
        values: _x17 52+0x70
      - series: 'harepost_endpoints{job="harepost",instance="n2",state="enabled"}'
        values: _x17 488+0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostManyEndpointsDisabled"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
    alert_rule_test:
      - alertname: HarepostManyEndpointsDisabled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: harepost, severity: ticket}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyendpointsdisabled
              summary: 12 endpoints were disabled within an hour, and get no messages

  - name: a large platform disables an endpoint each minute, and restarts
    interval: 1m
    input_series:
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="disabled"}'
        values: 900+1x30 stale _x2 934+1x30
      - series: 'harepost_endpoints{job="harepost",instance="n1",state="enabled"}'
        values: 50000+0x30 stale _x2 50000+0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []

  - name: an operational webhook is lost after a restart
    interval: 1m
    input_series:
      - series: 'harepost_operational_webhooks_lost_total{job="harepost",instance="n1"}'
        values: 3+0x19 0+0x4 1+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="HarepostOperationalWebhooksLost"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []

  - name: a source accepts nothing, although its lag is unknown
    interval: 1m
    input_series:
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1+0x30
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 1+0x30
      - series: 'harepost_source_pending{job="harepost",instance="n1",source="outbox"}'
        values: 70+0x30
      - series: 'harepost_source_accepted_total{job="harepost",instance="n1",source="outbox"}'
        values: 0+100x10 1000+0x19
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x30
      - series: 'harepost_source_up{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x30
      - series: 'harepost_source_pending{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x30
      - series: 'harepost_source_accepted_total{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HarepostSourceStuck"}', value: 1}
    alert_rule_test:
      - alertname: HarepostSourceStuck
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: harepost, source: outbox, severity: page}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcestuck
              summary: 70 requests wait at the source outbox, and none has been accepted for ten minutes

  - name: a busy source moves to a new leader
    interval: 1m
    input_series:
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1+0x9 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 1+0x9 0+0x20
      - series: 'harepost_source_pending{job="harepost",instance="n1",source="outbox"}'
        values: 70+0x9 0+0x20
      - series: 'harepost_source_accepted_total{job="harepost",instance="n1",source="outbox"}'
        values: 0+100x9 900+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x9 1+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x10 1+0x19
      - series: 'harepost_source_pending{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x10 70+0x19
      - series: 'harepost_source_accepted_total{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x10 100+100x19
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: an idle source
    interval: 1m
    input_series:
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 1+0x30
      - series: 'harepost_source_pending{job="harepost",instance="n1",source="outbox"}'
        values: 0+0x30
      - series: 'harepost_source_accepted_total{job="harepost",instance="n1",source="outbox"}'
        values: 5+0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: a source that cannot be read is not also stuck
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_failing",severity="error"}'
        values: 1+0x30
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 0+0x30
      - series: 'harepost_source_pending{job="harepost",instance="n1",source="outbox"}'
        values: 70+0x30
      - series: 'harepost_source_accepted_total{job="harepost",instance="n1",source="outbox"}'
        values: 5+0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HarepostSourceDown"}', value: 1}

  - name: an endpoint fails through a failover, and recovers
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="endpoint_failing",severity="warning"}'
        values: 1+0x19 stale
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1"}'
        values: 0+60x19 stale
      - series: 'harepost_endpoint_info{job="harepost",instance="n1",account="acc_1",destination="flow:ep_1",application="app_1",owner="company"}'
        values: 1+0x19 stale
      - series: 'harepost_conditions{job="harepost",instance="n2",kind="endpoint_failing",severity="warning"}'
        values: _x21 1+0x9 0+0x10
      - series: 'harepost_endpoint_failing_seconds{job="harepost",instance="n2",account="acc_1",destination="flow:ep_1"}'
        values: _x22 1320+60x8 stale
      - series: 'harepost_endpoint_info{job="harepost",instance="n2",account="acc_1",destination="flow:ep_1",application="app_1",owner="company"}'
        values: _x22 1+0x8 stale
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="HarepostEndpointFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HarepostEndpointFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []

  - name: strangers send wrong signatures all the time, and one body is too large
    interval: 1m
    input_series:
      - series: 'harepost_inbox_refusals_total{job="harepost",instance="n1",reason="wrong_signature"}'
        values: 0+100x60
      - series: 'harepost_inbox_refusals_total{job="harepost",instance="n1",reason="too_large"}'
        values: 0+0x60
      - series: 'harepost_inbox_refusals_total{job="harepost",instance="n2",reason="too_large"}'
        values: 0+0x19 1+0x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples: []
      - expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostInboxRefusesRequests",reason="too_large"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 36m
        exp_samples: []

  - name: alerts name their subjects
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="outage",severity="error"}'
        values: 1+0x70
      - series: 'harepost_outage{job="harepost",instance="n1",cause="proxy"}'
        values: 1+0x70
      - series: 'harepost_outage{job="harepost",instance="n1",cause="sockets"}'
        values: 0+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_unreachable",severity="error"}'
        values: 1+0x70
      - series: 'harepost_cluster_peer_reachable{job="harepost",instance="n1",node="n2"}'
        values: 0+0x70
      - series: 'harepost_cluster_peer_reachable{job="harepost",instance="n1",node="n3"}'
        values: 1+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_behind",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_cluster_peer_lag_entries{job="harepost",instance="n1",node="n3"}'
        values: 20000+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_failing",severity="error"}'
        values: 1+0x70
      - series: 'harepost_source_up{job="harepost",instance="n1",source="outbox"}'
        values: 0+0x70
      - series: 'harepost_source_up{job="harepost",instance="n1",source="stream"}'
        values: 1+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_lagging",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_source_lag_seconds{job="harepost",instance="n1",source="stream"}'
        values: 90+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_refused",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_source_refused{job="harepost",instance="n1",source="stream"}'
        values: 2+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="certificate_expiring",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_certificate_expiry_seconds{job="harepost",instance="n1",account="acc_1",holder="credential:erp",owner="company"}'
        values: 86400+0x70
      - series: 'harepost_certificate_expiry_seconds{job="harepost",instance="n1",account="acc_1",holder="ep_1",owner="customer"}'
        values: 86400+0x70
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="storage_low",severity="warning"}'
        values: 1+0x70
    promql_expr_test:
      - expr: count by (alertname, cause, node, source, holder, instance) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="HarepostOutage",cause="proxy"}', value: 1}
          - {labels: '{alertname="HarepostNodeAway",node="n2"}', value: 1}
          - {labels: '{alertname="HarepostNodeFallsBehind",node="n3"}', value: 1}
          - {labels: '{alertname="HarepostSourceDown",source="outbox"}', value: 1}
          - {labels: '{alertname="HarepostSourceLags",source="stream"}', value: 1}
          - {labels: '{alertname="HarepostSourceRefusesRequests",source="stream"}', value: 1}
          - {labels: '{alertname="HarepostReceiverCertificateExpires",holder="credential:erp"}', value: 1}
          - {labels: '{alertname="HarepostDataNearLimit",instance="n1"}', value: 1}
