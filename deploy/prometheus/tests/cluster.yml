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

  - name: no leader is not a lack of space
    interval: 1m
    input_series:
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

  - name: the leader's disk is full
    interval: 1m
    input_series:
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 0+0x20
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
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostTakesNoSends"}', value: 1}
    alert_rule_test:
      - alertname: HarepostTakesNoSends
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: harepost, instance: n1, severity: page}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposttakesnosends
              summary: "Sends are refused for lack of space: the disk is full, or the data is at --max-data-bytes; /readyz says which"

  - name: a follower does not catch up
    interval: 1m
    input_series:
      - series: 'harepost_accepting_sends{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n1"}'
        values: 1+0x20
      - series: 'harepost_accepting_sends{job="harepost",instance="n2"}'
        values: 0+0x20
      - series: 'harepost_cluster_leads{job="harepost",instance="n2"}'
        values: 0+0x20
      - series: 'harepost_cluster_has_leader{job="harepost",instance="n2"}'
        values: 1+0x20
      - series: 'harepost_cluster_peer_lag_entries{job="harepost",instance="n1",node="n2"}'
        values: 20000+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostNodeNotReady"}', value: 1}
          - {labels: '{alertname="HarepostNodeFallsBehind"}', value: 1}

  - name: a follower is down
    interval: 1m
    input_series:
      - series: 'up{job="harepost",instance="n3"}'
        values: 0+0x20
      - series: 'harepost_cluster_peer_reachable{job="harepost",instance="n1",node="n3"}'
        values: 0+0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostDown"}', value: 1}
          - {labels: '{alertname="HarepostNodeAway"}', value: 1}

  - name: a burst of dead letters spans a change of leader
    interval: 1m
    input_series:
      - series: 'harepost_deliveries_finished_total{job="harepost",instance="n1",status="dead_letter"}'
        values: 0+0x10 70+0x9
      - series: 'harepost_deliveries_finished_total{job="harepost",instance="n2",status="dead_letter"}'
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

  - name: a node's certificate has a week left
    interval: 1m
    input_series:
      - series: 'harepost_cluster_certificate_not_after_timestamp_seconds{job="harepost",instance="n1"}'
        values: 604800+0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HarepostClusterCertificateExpires"}', value: 1}

  - name: a follower restarts, one election follows, and certificates have 15 days left
    interval: 1m
    input_series:
      - series: 'harepost_cluster_peer_reachable{job="harepost",instance="n1",node="n2"}'
        values: 1+0x68 0 0
      - series: 'harepost_cluster_peer_lag_entries{job="harepost",instance="n1",node="n2"}'
        values: 0+0x65 20000+0x4
      - series: 'harepost_cluster_elections_won_total{job="harepost",instance="n1"}'
        values: 1+0x68 2 2
      - series: 'harepost_cluster_certificate_not_after_timestamp_seconds{job="harepost",instance="n1"}'
        values: 1296000+0x70
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []
