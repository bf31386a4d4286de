# Alerts of a cluster. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
  - name: healthy
    interval: 1m
    input_series:
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n2"}'
        values: 1+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n2"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n3"}'
        values: 1+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n3"}'
        values: 0+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n3"}'
        values: 1+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: no leader is one alert
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 0+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 0+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n1"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostNoLeader"}', value: 1}
    alert_rule_test:
      - alertname: HarepostNoLeader
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: harepost, instance: n1, severity: page}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnoleader
              summary: "The node has had no leader for 30 s; sends and deliveries have stopped"

  - name: a burst of dead letters spans a change of leader
    interval: 1m
    input_series:
      - series: 'harepost_company_dead_letters_total{job="harepost",instance="n1"}'
        values: 0+0x10 70+0x9
      - series: 'harepost_company_dead_letters_total{job="harepost",instance="n2"}'
        values: 0+0x12 70+0x7
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDeadLetters"}', value: 1}

  - name: failures span a change of leader
    interval: 1m
    input_series:
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="failed"}'
        values: 0+10x10 100+0x19
      - series: 'harepost_attempts_total{job="harepost",instance="n1",outcome="delivered"}'
        values: 0+0x30
      - series: 'harepost_attempts_total{job="harepost",instance="n2",outcome="failed"}'
        values: 0+0x15 10+10x14
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 28m
        exp_samples:
          - {labels: '{alertname="HarepostManyFailedAttempts"}', value: 1}

  - name: the leader changes often
    interval: 1m
    input_series:
      - series: 'harepost_cluster_elections_won_total{job="harepost",instance="n1"}'
        values: 0+0x9 1 2 3+0x8
      - series: 'harepost_cluster_elections_won_total{job="harepost",instance="n2"}'
        values: 0+0x9 1 2 3+0x8
      - series: 'harepost_cluster_elections_won_total{job="harepost",instance="n3"}'
        values: 0+0x9 1 2 3+0x8
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostManyElections"}', value: 1}

  - name: a follower restarts, and one election follows
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_unreachable",severity="error"}'
        values: 0+0x68 1 1
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_behind",severity="warning"}'
        values: 0+0x65 1+0x4
      - series: 'harepost_cluster_elections_won_total{job="harepost",instance="n1"}'
        values: 1+0x68 2 2
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []

  - name: a follower is not ready, and later far behind
    interval: 1m
    input_series:
      - series: 'harepost_accepting_sends{job="harepost",instance="n2"}'
        values: 0+0x40
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x40
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n2"}'
        values: 1+0x40
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_behind",severity="warning"}'
        values: 0+0x19 1+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="HarepostNodeNotReady"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HarepostNodeNotReady"}', value: 1}
          - {labels: '{alertname="HarepostNodeFallsBehind"}', value: 1}

  - name: a copy raises nothing for what it must not do, until it is activated
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n2",kind="copy",severity="notice"}'
        values: 1+0x19 0+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n2"}'
        values: 0+0x40
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x40
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n2"}'
        values: 1+0x40
      - series: 'harepost_dispatch_lag_seconds{job="harepost",instance="n2"}'
        values: 600+0x40
      - series: 'harepost_source_up{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HarepostNodeNotReady"}', value: 1}
          - {labels: '{alertname="HarepostFallsBehind"}', value: 1}
          - {labels: '{alertname="HarepostSourceDown"}', value: 1}

  - name: a follower is down, and then runs without reaching the leader
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n3"}'
        values: 0+0x20 1+0x19
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="no_backups",severity="notice"}'
        values: 0+0x40
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="node_unreachable",severity="error"}'
        values: 1+0x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDown"}', value: 1}
          - {labels: '{alertname="HarepostNodeAway"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="HarepostNodeAway"}', value: 1}

  - name: the leader lacks a source that a follower has
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="source_failing",severity="error"}'
        values: 0+0x20
      - series: 'harepost_source_up{job="harepost",instance="n2",source="outbox"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostSourceDown"}', value: 1}

  - name: the API's certificate expires on one node, the cluster's on another, and both on a third
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="server_certificate_expiring",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_cluster_certificate_not_after_timestamp_seconds{job="harepost",instance="n1"}'
        values: 1296000+0x70
      - series: 'harepost_conditions{job="harepost",instance="n2",kind="server_certificate_expiring",severity="warning"}'
        values: 1+0x70
      - series: 'harepost_cluster_certificate_not_after_timestamp_seconds{job="harepost",instance="n2"}'
        values: 604800+0x70
      - series: 'harepost_conditions{job="harepost",instance="n3",kind="server_certificate_expiring",severity="warning"}'
        values: 2+0x70
      - series: 'harepost_cluster_certificate_not_after_timestamp_seconds{job="harepost",instance="n3"}'
        values: 604800+0x70
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HarepostCertificateExpires",instance="n1"}', value: 1}
          - {labels: '{alertname="HarepostCertificateExpires",instance="n3"}', value: 1}
          - {labels: '{alertname="HarepostClusterCertificateExpires",instance="n2"}', value: 1}
          - {labels: '{alertname="HarepostClusterCertificateExpires",instance="n3"}', value: 1}
