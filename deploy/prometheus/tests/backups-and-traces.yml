# Alerts of scheduled backups and traces. Each test lists all alerts that fire.
rule_files: [../rules.yml]
evaluation_interval: 1m
tests:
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

  - name: a backup follows a long downtime
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="backup_overdue",severity="error"}'
        values: 1+0x5 0+0x15
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: an early retry of a backup succeeds
    interval: 1m
    input_series:
      - series: 'harepost_conditions{job="harepost",instance="n1",kind="backup_failing",severity="warning"}'
        values: 1+0x15 0+0x25
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: []
