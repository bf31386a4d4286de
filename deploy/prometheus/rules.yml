# Urgent and non-urgent alerts for one job named harepost, which is one server or one
# cluster. Each links to its section of docs/alerts.md, which says what to do.
# Unit tests: promtool test rules tests/*.yml
groups:
  - name: harepost
    rules:
      - alert: HarepostDown
        expr: up{job="harepost"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Harepost does not respond on {{ $labels.instance }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdown
      - alert: HarepostFallsBehind
        expr: harepost_dispatch_lag_seconds > 60
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The server does not keep up; a delivery to a working destination has been due for {{ $value | humanizeDuration }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostfallsbehind
      - alert: HarepostDestinationBehind
        # A destination's own parallelism may be meant to delay it.
        expr: harepost_destinations_behind{limit="default"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} healthy destinations fall behind because of --destination-concurrency; the log has the command that raises it"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdestinationbehind
      - alert: HarepostEndpointFailing
        # The labels customer and url need --metrics-customers, and console_url needs --public-url.
        # Without the label instance, a new leader continues the same alert.
        expr: >-
          max without (instance) (
            (harepost_endpoint_failing_seconds > 900)
            * on (job, instance, account, destination) group_left (application, customer, url, console_url) harepost_endpoint_info
          )
        labels: {severity: ticket}
        annotations:
          summary: "{{ or $labels.url $labels.destination }} of customer {{ or $labels.customer $labels.application }} has been failing for {{ $value | humanizeDuration }}"
          console: '{{ or $labels.console_url (printf "/console/search?q=%s" $labels.destination) }}'
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostendpointfailing
      - alert: HarepostManyEndpointsFailing
        # It counts applications, so that one customer cannot cause it. The median of the last day
        # finds a surge where most applications are idle. Only the leader has these gauges, and
        # last_over_time bridges a restart or a failover.
        expr: >-
          max by (job) (last_over_time(harepost_applications_failing[5m])) >= 10
          and (
            max by (job) (last_over_time(harepost_applications_failing[5m]))
              > 0.2 * max by (job) (last_over_time(harepost_applications_with_endpoints[5m]))
            or max by (job) (last_over_time(harepost_applications_failing[5m]))
              > 3 * quantile_over_time(0.5, max by (job) (harepost_applications_failing)[1d:5m])
          )
        for: 10m
        labels: {severity: page}
        annotations:
          summary: Endpoints of {{ $value }} customers are failing; look for a cause that they share
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyendpointsfailing
      - alert: HarepostManyEndpointsDisabled
        # Unlike the counter, the gauge includes endpoints that were disabled through the API.
        expr: >-
          max by (job) (last_over_time(harepost_endpoints{state="disabled"}[5m]))
          - min by (job) (min_over_time(harepost_endpoints{state="disabled"}[1h]))
          >= clamp_min(0.01 * max by (job) (last_over_time(harepost_endpoints{state="enabled"}[5m])), 10)
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} endpoints were disabled within an hour, and get no messages"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyendpointsdisabled
      - alert: HarepostOperationalWebhooksLost
        expr: sum by (job) (increase(harepost_operational_webhooks_lost_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Operational webhooks could not be stored, so customers may not learn that their endpoints fail
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostoperationalwebhookslost
      - alert: HarepostRefusesSends
        expr: sum by (instance, reason) (rate(harepost_sends_refused_total{reason=~"overload|storage"}[5m])) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Sends are refused for {{ $labels.reason }}: overload means too many concurrent sends or a full disk; storage means --max-data-bytes"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostrefusessends
      - alert: HarepostTakesNoSends
        # A single server or a leader. Other nodes have HarepostNoLeader and HarepostNodeNotReady.
        expr: harepost_accepting_sends == 0 unless harepost_cluster_leads == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Sends are refused for lack of space: the disk is full, or the data is at --max-data-bytes; /readyz says which"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposttakesnosends
      - alert: HarepostOutage
        expr: harepost_outage == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Deliveries wait because of the {{ $labels.cause }} of {{ $labels.instance }}, without using attempts; harepost health has the error"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostoutage
      - alert: HarepostStateDamaged
        expr: harepost_state_damaged_files > 0
        labels: {severity: page}
        annotations:
          summary: A state file is damaged and some deliveries cannot be read; the log names the file
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepoststatedamaged
      - alert: HarepostClockLeapt
        # The operator has one hour. A start after a long downtime looks the same.
        expr: harepost_clock_leap_seconds != 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The clock of {{ $labels.instance }} has leapt by {{ $value | humanizeDuration }}; deletion and expiry do not follow it for an hour; correct it if it is wrong
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostclockleapt
      - alert: HarepostSchedulesLate
        expr: harepost_schedule_lag_seconds > 60
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A run of a schedule has been due for {{ $value | humanizeDuration }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostscheduleslate
      - alert: HarepostScheduledRunsMissed
        # Runs are mostly missed at a start, before the first scrape, so a new series counts too.
        expr: >
          increase(harepost_schedule_runs_total{outcome="missed"}[15m]) > 0
          or (harepost_schedule_runs_total{outcome="missed"} > 0 unless harepost_schedule_runs_total{outcome="missed"} offset 15m)
          or increase(harepost_schedule_errors_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: Schedules on {{ $labels.instance }} have missed runs, or cannot be read
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostscheduledrunsmissed
      - alert: HarepostSchedulesFailing
        expr: max by (job) (last_over_time(harepost_schedules_failing[5m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The runs of {{ $value }} schedules do not arrive
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostschedulesfailing
      - alert: HarepostSourceDown
        # Followers do not read. The second part finds a leader that was not given the source.
        expr: >-
          (harepost_source_up == 0 unless on (job, instance) harepost_cluster_leads == 0)
          or on (job, source) max by (job, source) (harepost_source_up) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The source {{ $labels.source }} is not being read
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcedown
      - alert: HarepostSourceStuck
        # A source that cannot be read has HarepostSourceDown.
        expr: >-
          max by (job, source) (harepost_source_pending > 0 and harepost_source_up == 1)
          unless sum by (job, source) (increase(harepost_source_accepted_total[5m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} requests wait at the source {{ $labels.source }}, and none has been accepted for ten minutes"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcestuck
      - alert: HarepostSourceLags
        expr: harepost_source_lag_seconds > 60 and harepost_source_up == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A request has waited at the source {{ $labels.source }} for {{ $value | humanizeDuration }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcelags
      - alert: HarepostSourceRefusesRequests
        expr: max without (instance) (harepost_source_refused) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The source {{ $labels.source }} has {{ $value }} requests that can never be accepted
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcerefusesrequests
      - alert: HarepostDataNearLimit
        # Without --max-data-bytes the limit is 0, and this alert never fires.
        expr: harepost_data_bytes / (harepost_data_limit_bytes > 0) > 0.9
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The data is at {{ $value | humanizePercentage }} of --max-data-bytes
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdatanearlimit
      - alert: HarepostBackupOld
        # The wait lets the backup finish that follows a long downtime.
        expr: max by (job) (last_over_time(harepost_backup_overdue_seconds[5m])) > 2 * 3600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            A scheduled backup is overdue by {{ $value | humanizeDuration }};
            {{ with printf "min(last_over_time(harepost_backup_age_seconds{job='%s'}[5m]))" $labels.job | query -}}
            the newest is {{ . | first | value | humanizeDuration }} old
            {{- else }}none is known{{ end }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupold
      - alert: HarepostBackupFailing
        # A failed backup is retried at least every 30 minutes. The last line covers a success that
        # came before a node's first scrape.
        expr: >-
          sum by (job) (increase(harepost_scheduled_backups_total{result="failed"}[1h])) > 0
          unless sum by (job) (increase(harepost_scheduled_backups_total{result="succeeded"}[1h])) > 0
          unless max by (job) (harepost_backup_overdue_seconds) == 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: Scheduled backups have been failing for half an hour or more; harepost status has the error
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupfailing
      - alert: HarepostBackupsNotDeleted
        expr: max by (job) (harepost_backup_deletion_blocked) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Another server writes into this one's backups, or old ones cannot be deleted; harepost status says which
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupsnotdeleted
      - alert: HarepostSpansDropped
        expr: >-
          sum by (job, instance) (rate(harepost_trace_spans_total{result="dropped"}[5m]))
          / sum by (job, instance) (rate(harepost_trace_spans_total[5m])) > 0.01
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} drops {{ $value | humanizePercentage }} of its spans, so traces are incomplete"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostspansdropped
      - alert: HarepostCertificateExpires
        expr: harepost_tls_certificate_not_after_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The API's certificate expires in {{ $value | humanizeDuration }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostcertificateexpires
      - alert: HarepostReceiverCertificateExpires
        expr: min by (job, account, holder) (harepost_certificate_expiry_seconds) < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: A certificate of {{ $labels.holder }} in {{ $labels.account }} expires within 14 days, or has expired
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostreceivercertificateexpires
      - alert: HarepostClusterCertificateExpires
        expr: harepost_cluster_certificate_not_after_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The cluster certificate of {{ $labels.instance }}, or its authority, expires in {{ $value | humanizeDuration }}; then other nodes refuse it
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostclustercertificateexpires
      - alert: HarepostServerErrors
        expr: sum by (instance, route) (rate(harepost_api_requests_total{code="500"}[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.route }} responds with 500: see the log of this server, or of the cluster's leader"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostservererrors
      - alert: HarepostDeadLetters
        expr: sum by (job) (increase(harepost_deliveries_finished_total{status="dead_letter"}[15m])) > 100
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} deliveries ran out of attempts in 15 minutes"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdeadletters
      - alert: HarepostManyFailedAttempts
        expr: >-
          sum by (job) (rate(harepost_attempts_total{outcome="failed"}[15m]))
          / sum by (job) (rate(harepost_attempts_total[15m])) > 0.5
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: More than half of all attempts fail
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyfailedattempts
      - alert: HarepostSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(harepost_log_sync_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A sync of the log takes {{ $value | humanizeDuration }} (p99); every send waits for one
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostslowdisk
      - alert: HarepostConnectionsRefused
        expr: rate(harepost_api_connections_refused_total[5m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: More connections than --max-connections
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostconnectionsrefused
      - alert: HarepostLargeBodiesRefused
        expr: rate(harepost_api_large_bodies_refused_total[5m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Large requests are refused because too many are in progress, for one account or in total
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostlargebodiesrefused
      - alert: HarepostNoLeader
        expr: harepost_cluster_has_leader == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: The node has had no leader for 30 s; sends and deliveries have stopped
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnoleader
      - alert: HarepostNodeNotReady
        expr: harepost_accepting_sends == 0 and harepost_cluster_leads == 0 and harepost_cluster_has_leader == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Follower {{ $labels.instance }} knows the leader but is not ready for sends; /readyz says why
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodenotready
      - alert: HarepostNodeAway
        expr: harepost_cluster_peer_reachable == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Node {{ $labels.node }} has not responded to the leader for two minutes; a three-node cluster stops if another node fails
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodeaway
      - alert: HarepostNodeFallsBehind
        expr: harepost_cluster_peer_lag_entries > 10000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.node }} is {{ $value | humanize }} entries behind the leader and does not catch up
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodefallsbehind
      - alert: HarepostManyElections
        expr: sum by (job) (increase(harepost_cluster_elections_won_total[30m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: A leader was elected {{ $value | humanize }} times in half an hour
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyelections
