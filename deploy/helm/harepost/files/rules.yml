# Urgent and non-urgent alerts for one job named harepost, which is one server or one
# cluster. Each links to its section of docs/alerts.md. They need Prometheus 2.42 or newer.
# Unit tests: promtool test rules tests/*.yml
groups:
  # The server decides what is a condition; these alerts only say how long it may last. Those that
  # can move with the leader have no label instance, and keep_firing_for bridges a restart or a
  # failover. Notices raise nothing, and a single customer's trouble is a notice. Where another metric
  # names the subjects, there is one alert for each, or else one for all.
  - name: harepost-conditions
    rules:
      - alert: HarepostTakesNoSends
        expr: harepost_conditions{kind="storage_full"} > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} is full, or its data is at --max-data-bytes; unless it is a follower, sends are refused
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposttakesnosends
      - alert: HarepostDataNearLimit
        expr: harepost_conditions{kind="storage_low"} > 0
        for: 15m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} is nearly full, or --max-data-bytes is too low for its data
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdatanearlimit
      - alert: HarepostStateDamaged
        expr: harepost_conditions{kind="state_damaged"} > 0
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: A state file of {{ $labels.instance }} is damaged and some deliveries cannot be read; the log names the file
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepoststatedamaged
      - alert: HarepostClockLeapt
        expr: harepost_conditions{kind="clock_leapt"} > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: The clock of {{ $labels.instance }} has jumped; if it is wrong, correct it within the hour
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostclockleapt
      - alert: HarepostOutage
        expr: >-
          max by (job, cause) (harepost_outage) > 0 and on (job) harepost_conditions{kind="outage"} > 0
          or on (job) max by (job) (harepost_conditions{kind="outage"}) > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            Deliveries are held up by the server's own {{ or $labels.cause "network, proxy, resolver or sockets" }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostoutage
      - alert: HarepostCertificateExpires
        # The kind counts two certificates. The cluster's has the next alert.
        expr: >-
          harepost_conditions{kind="server_certificate_expiring"} > 1
          or harepost_conditions{kind="server_certificate_expiring"} > 0
          unless on (job, instance) harepost_cluster_certificate_not_after_timestamp_seconds - time() < 14 * 86400
        for: 1h
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The API's certificate of {{ $labels.instance }} expires soon, or has expired
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostcertificateexpires
      - alert: HarepostClusterCertificateExpires
        expr: >-
          harepost_conditions{kind="server_certificate_expiring"} > 0
          and on (job, instance) harepost_cluster_certificate_not_after_timestamp_seconds - time() < 14 * 86400
        for: 1h
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The cluster certificate of {{ $labels.instance }}, or its CA, expires soon; then other nodes refuse it
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostclustercertificateexpires
      - alert: HarepostNodeAway
        expr: >-
          max by (job, node) (harepost_cluster_peer_reachable) == 0 and on (job) harepost_conditions{kind="node_unreachable"} > 0
          or on (job) max by (job) (harepost_conditions{kind="node_unreachable"}) > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            {{ with $labels.node }}Node {{ . }}{{ else }}A node{{ end }} does not respond to the leader; a three-node cluster stops if another node fails
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodeaway
      - alert: HarepostNodeFallsBehind
        expr: >-
          max by (job, node) (harepost_cluster_peer_lag_entries) > 10000 and on (job) harepost_conditions{kind="node_behind"} > 0
          or on (job) max by (job) (harepost_conditions{kind="node_behind"}) > 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ with $labels.node }}Node {{ . }}{{ else }}A node{{ end }} is far behind the leader and does not catch up
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodefallsbehind
      - alert: HarepostBackupOld
        # The wait lets the backup finish that follows a long downtime.
        expr: max by (job) (harepost_conditions{kind="backup_overdue"}) > 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A scheduled backup is overdue
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupold
      - alert: HarepostBackupFailing
        # The wait covers the first retries.
        expr: max by (job) (harepost_conditions{kind="backup_failing"}) > 0 unless on (job) harepost_backup_deletion_blocked > 0
        for: 30m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Scheduled backups have been failing for half an hour or more; harepost status has the error
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupfailing
      - alert: HarepostBackupsNotDeleted
        expr: max by (job) (harepost_conditions{kind="backup_failing"}) > 0 and on (job) harepost_backup_deletion_blocked > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Another server writes into this one's backups, or old ones cannot be deleted; harepost status says which
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostbackupsnotdeleted
      - alert: HarepostLogNotShipped
        expr: max by (job) (harepost_conditions{kind="backup_log_behind"}) > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The backup target lacks the newest data, which a lost disk would cost
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostlognotshipped
      - alert: HarepostTwoServers
        expr: max by (job) (harepost_conditions{kind="backup_lineage_split"}) > 0
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Two servers with the same data have met in the backup target, and may both deliver
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposttwoservers
      - alert: HarepostHeldAsCopy
        expr: max by (job) (harepost_conditions{kind="copy_held"}) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: A restored server holds itself as a copy, so it refuses sends and delivers nothing
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostheldascopy
      - alert: HarepostSourceDown
        # The first part also finds a leader that was not given a source, and so cannot report it. A copy reads none.
        expr: >-
          max by (job, source) (
            harepost_source_up unless on (job, instance) harepost_conditions{kind=~"copy|copy_held"} > 0
          ) == 0
          or on (job) max by (job) (harepost_conditions{kind="source_failing"}) > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: >-
            {{ with $labels.source }}The source {{ . }}{{ else }}A source{{ end }} is not being read
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcedown
      - alert: HarepostSourceLags
        expr: >-
          max by (job, source) (harepost_source_lag_seconds) > 60 and on (job) harepost_conditions{kind="source_lagging"} > 0
          or on (job) max by (job) (harepost_conditions{kind="source_lagging"}) > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ with $labels.source }}The source {{ . }}{{ else }}A source{{ end }} has requests that wait too long
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcelags
      - alert: HarepostSourceRefusesRequests
        expr: >-
          max by (job, source) (harepost_source_refused) > 0 and on (job) harepost_conditions{kind="source_refused"} > 0
          or on (job) max by (job) (harepost_conditions{kind="source_refused"}) > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ with $labels.source }}The source {{ . }}{{ else }}A source{{ end }} has requests that can never be accepted
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostsourcerefusesrequests
      - alert: HarepostDestinationBehind
        expr: max by (job) (harepost_conditions{kind="destination_behind",severity="warning"}) > 0
        for: 10m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} healthy destinations fall behind at their concurrency limit"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdestinationbehind
      - alert: HarepostDeliveriesLate
        # The server has already waited for five minutes.
        expr: max by (job) (harepost_conditions{kind="deliveries_overdue",severity="warning"}) > 0
        for: 1m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} of your own receivers have late deliveries; harepost status --kind deliveries_overdue has the cause"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdeliverieslate
      - alert: HarepostSchedulesLate
        expr: max by (job) (harepost_conditions{kind="schedule_late"}) > 0
        for: 2m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The runs of {{ $value }} schedules are late
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostscheduleslate
      - alert: HarepostScheduledRunsMissed
        expr: max by (job) (harepost_conditions{kind="schedule_missed"}) > 0
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} schedules have missed runs"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostscheduledrunsmissed
      - alert: HarepostSchedulesFailing
        expr: max by (job) (harepost_conditions{kind="schedule_failing"}) > 0
        for: 15m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The runs of {{ $value }} schedules do not arrive
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostschedulesfailing
      - alert: HarepostEndpointFailing
        # These are the endpoints of inboxes and of operational webhooks. The first part needs a token. The labels
        # customer and url need --metrics-customers, and console_url needs --public-url.
        expr: >-
          max without (instance) (
            harepost_endpoint_failing_seconds
            * on (job, instance, account, destination) group_left (application, customer, url, console_url) harepost_endpoint_info{owner="company"}
            and on (job) harepost_conditions{kind=~"endpoint_failing|endpoint_blocked",severity="warning"} > 0
          )
          or on (job) sum by (job) (harepost_conditions{kind=~"endpoint_failing|endpoint_blocked",severity="warning"}) > 0
        for: 15m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ if $labels.destination -}}
            {{ or $labels.url $labels.destination }} of the inbox {{ or $labels.customer $labels.application }} has been failing for {{ $value | humanizeDuration }}
            {{- else }}{{ $value }} of your own endpoints are failing or blocked{{ end }}
          console: '{{ or $labels.console_url (printf "/console/search?q=%s" $labels.destination) }}'
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostendpointfailing
      - alert: HarepostReceiverCertificateExpires
        expr: >-
          min by (job, account, holder) (harepost_certificate_expiry_seconds{owner="company"})
          and on (job) harepost_conditions{kind="certificate_expiring",severity="warning"} > 0
          or on (job) max by (job) (harepost_conditions{kind="certificate_expiring",severity="warning"}) > 0
        for: 1h
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: >-
            A certificate of {{ with $labels.holder }}{{ . }} in {{ $labels.account }}{{ else }}a credential or an inbox's endpoint{{ end }} expires soon, or has expired
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostreceivercertificateexpires
      - alert: HarepostFailuresRemain
        # These are everyday events in a large company, so their owners get time to act. Surges have
        # alerts of their own.
        expr: max by (job, kind) (harepost_conditions{kind=~"dead_letters|destination_failing|endpoint_disabled",severity="warning"}) > 0
        for: 4h
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.kind }} has lasted for hours; harepost status --kind {{ $labels.kind }} lists the {{ $value }} cases"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostfailuresremain
      - alert: HarepostError
        # Every error that has no alert above, including those of later releases.
        expr: >-
          max by (job, kind) (harepost_conditions{
            severity="error",
            kind!~"storage_full|state_damaged|clock_leapt|outage|node_unreachable|backup_overdue|source_failing",
            kind!~"backup_log_behind|copy_held"
          }) > 0
        for: 5m
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: The server reports the error {{ $labels.kind }}; harepost status --kind {{ $labels.kind }} has the cause
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#hareposterror
      - alert: HarepostWarning
        # The same for warnings. The wait covers a rolling upgrade.
        expr: >-
          max by (job, kind) (harepost_conditions{
            severity="warning",
            kind!~"storage_low|server_certificate_expiring|node_behind|backup_failing|source_lagging|source_refused",
            kind!~"destination_behind|deliveries_overdue|schedule_late|schedule_missed|schedule_failing|endpoint_failing|endpoint_blocked",
            kind!~"certificate_expiring|dead_letters|destination_failing|endpoint_disabled|backup_lineage_split"
          }) > 0
        for: 30m
        keep_firing_for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The server reports the warning {{ $labels.kind }}; harepost status --kind {{ $labels.kind }} has the cause
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostwarning

  # What only Prometheus can know: absence, rates, latencies and surges.
  - name: harepost
    rules:
      - alert: HarepostDown
        expr: up{job="harepost"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Harepost does not respond on {{ $labels.instance }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostdown
      - alert: HarepostConditionsMissing
        # Only the leader counts no_backups, so that series stands for all of the leader's.
        expr: >-
          max by (job) (up{job="harepost"}) == 1
          unless on (job) harepost_conditions{kind="no_backups"}
          unless on (job) max by (job) (harepost_cluster_has_leader) == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: No server or leader reports its conditions, so their alerts cannot fire
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostconditionsmissing
      - alert: HarepostFallsBehind
        expr: harepost_dispatch_lag_seconds > 60 unless on (job, instance) harepost_conditions{kind=~"copy|copy_held"} > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The server does not keep up; a delivery to a working destination has been due for {{ $value | humanizeDuration }}
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostfallsbehind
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
      - alert: HarepostInboxRefusesRequests
        # Only the server's own reasons: a stranger can cause the others. It does not wait, because
        # some providers never repeat a request.
        expr: >-
          sum by (job, reason) (increase(harepost_inbox_refusals_total{reason=~"too_large|rate_limited|storage_full|unavailable|suspended"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Inboxes have refused requests as {{ $labels.reason }}, and their providers may not send them again
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostinboxrefusesrequests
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
      - alert: HarepostSpansDropped
        expr: >-
          sum by (job, instance) (rate(harepost_trace_spans_total{result="dropped"}[5m]))
          / sum by (job, instance) (rate(harepost_trace_spans_total[5m])) > 0.01
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} drops {{ $value | humanizePercentage }} of its spans, so traces are incomplete"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostspansdropped
      - alert: HarepostServerErrors
        expr: sum by (instance, route) (rate(harepost_api_requests_total{code="500"}[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.route }} responds with 500: see the log of this server, or of the cluster's leader"
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostservererrors
      - alert: HarepostDeadLetters
        expr: sum by (job) (increase(harepost_company_dead_letters_total[15m])) > 100
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} of your own deliveries became dead letters in 15 minutes"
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
        expr: >-
          harepost_accepting_sends == 0 and harepost_cluster_leads == 0 and harepost_cluster_has_leader == 1
          unless on (job, instance) harepost_conditions{kind=~"copy|copy_held"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Follower {{ $labels.instance }} knows the leader but is not ready for sends; /readyz says why
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostnodenotready
      - alert: HarepostManyElections
        expr: sum by (job) (increase(harepost_cluster_elections_won_total[30m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: A leader was elected {{ $value | humanize }} times in half an hour
          runbook_url: https://github.com/harepost/harepost/blob/main/docs/alerts.md#harepostmanyelections
