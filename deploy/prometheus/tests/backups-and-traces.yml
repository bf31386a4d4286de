# Alerts of scheduled backups and traces. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
  - name: a backup takes an hour
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 0+60x60 0+0x10
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="succeeded"}'
        values: 4+0x60 5+0x10
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="failed"}'
        values: 0+0x71
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []

  - name: a backup follows a long downtime
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 30000+60x5 0+0x15
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a backup is overdue through a failover
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 7200+60x14 stale
      - series: 'harepost_backup_age_seconds{job="harepost",instance="n1"}'
        values: 93600+60x14 stale
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n2"}'
        values: _x17 8220+60x13
      - series: 'harepost_backup_age_seconds{job="harepost",instance="n2"}'
        values: _x17 94620+60x13
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="HarepostBackupOld"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HarepostBackupOld"}', value: 1}
    alert_rule_test:
      - alertname: HarepostBackupOld
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: harepost, severity: ticket}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupold
              summary: A scheduled backup is overdue by 2h 30m 0s; the newest is 1d 2h 30m 0s old

  - name: a restored copy writes into the same folder until it is stopped
    interval: 1m
    input_series:
      - series: 'harepost_backup_deletion_blocked{job="harepost",instance="n1"}'
        values: 0+0x10 1+0x10 0+0x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostBackupsNotDeleted"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: there has never been a backup
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 7200+60x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HarepostBackupOld"}', value: 1}
    alert_rule_test:
      - alertname: HarepostBackupOld
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: harepost, severity: ticket}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupold
              summary: A scheduled backup is overdue by 2h 30m 0s; none is known

  - name: every retry fails, until one succeeds
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 0+60x91 0+0x10
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="succeeded"}'
        values: 4+0x91 5+0x10
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="failed"}'
        values: 0 1 2+0x1 3+0x3 4+0x7 5+0x15 6+0x29 7+0x40
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="HarepostBackupFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 61m
        exp_samples:
          - {labels: '{alertname="HarepostBackupFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 91m
        exp_samples:
          - {labels: '{alertname="HarepostBackupFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 92m
        exp_samples: []

  - name: the first retry succeeds
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 0 60 120 0+0x67
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="succeeded"}'
        values: 4 4 4 5+0x67
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="failed"}'
        values: 0 1+0x69
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 62m
        exp_samples: []

  - name: a new leader succeeds before its first scrape
    interval: 1m
    input_series:
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n1"}'
        values: 0+60x9 stale
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="succeeded"}'
        values: 4+0x50
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n1",result="failed"}'
        values: 0 1 2+0x1 3+0x46
      - series: 'harepost_backup_overdue_seconds{job="harepost",instance="n2"}'
        values: _x11 0+0x39
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n2",result="succeeded"}'
        values: _x11 1+0x39
      - series: 'harepost_scheduled_backups_total{job="harepost",instance="n2",result="failed"}'
        values: _x11 0+0x39
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []

  - name: one node drops a tenth of its spans
    interval: 1m
    input_series:
      - series: 'harepost_trace_spans_total{job="harepost",instance="n1",result="exported"}'
        values: 0+900x20
      - series: 'harepost_trace_spans_total{job="harepost",instance="n1",result="dropped"}'
        values: 0+100x20
      - series: 'harepost_trace_spans_total{job="harepost",instance="n2",result="exported"}'
        values: 0+1000x20
      - series: 'harepost_trace_spans_total{job="harepost",instance="n2",result="dropped"}'
        values: 0+1x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HarepostSpansDropped"}', value: 1}
    alert_rule_test:
      - alertname: HarepostSpansDropped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: harepost, instance: n1, severity: ticket}
            exp_annotations:
              runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostspansdropped
              summary: n1 drops 10% of its spans, so traces are incomplete

  - name: the collector restarts
    interval: 1m
    input_series:
      - series: 'harepost_trace_spans_total{job="harepost",instance="n1",result="exported"}'
        values: 0+1000x20
      - series: 'harepost_trace_spans_total{job="harepost",instance="n1",result="dropped"}'
        values: 0+0x4 800+0x15
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
