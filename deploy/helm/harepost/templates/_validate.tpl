{{/* Refuses combinations of values that cannot work. values.schema.json checks each value alone. */}}
{{- define "harepost.validate" -}}
{{- $v := .Values -}}

{{- if and $v.cluster.enabled (eq (mod $v.cluster.nodes 2) 0) -}}
{{- fail (printf "cluster.nodes is %v, which tolerates no more failures than one node fewer: set it to 3 or 5" $v.cluster.nodes) -}}
{{- end -}}
{{- if and (not $v.cluster.enabled) (gt (int $v.cluster.nodes) 3) -}}
{{- fail (printf "cluster.nodes is %v, but there would be one server: set cluster.enabled" $v.cluster.nodes) -}}
{{- end -}}
{{- if and $v.ingress.enabled (not $v.ingress.host) -}}
{{- fail "the ingress has no host: set ingress.host to the name that customers use, such as webhooks.example.com" -}}
{{- end -}}
{{- if and $v.serviceAccount.annotations (not $v.serviceAccount.create) -}}
{{- fail "serviceAccount.annotations has no effect: set serviceAccount.create, or annotate your own account" -}}
{{- end -}}
{{- range list "podLabels" "commonLabels" -}}
{{- if hasKey (get $v .) "app.kubernetes.io/name" -}}
{{- fail (printf "%s has app.kubernetes.io/name, which selects the pods: remove it" .) -}}
{{- end -}}
{{- end -}}
{{- with $v.tracing -}}
{{- if and (not .endpoint) (or .receivers .sampler) -}}
{{- fail "traces have no collector: set tracing.endpoint" -}}
{{- end -}}
{{- if and (toString .samplerArg) (not (hasSuffix "traceidratio" .sampler)) -}}
{{- fail "tracing.samplerArg has no effect: set tracing.sampler to parentbased_traceidratio or traceidratio" -}}
{{- end -}}
{{- end -}}
{{- with $v.monitoring -}}
{{- if and .prometheusRule.enabled (not .serviceMonitor.enabled) -}}
{{- fail "the alerts need the labels of the ServiceMonitor: set monitoring.serviceMonitor.enabled" -}}
{{- end -}}
{{- if and .serviceMonitor.enabled $v.tls.existingSecret (not .serviceMonitor.tlsConfig) -}}
{{- fail "Prometheus calls the pods' addresses, which the certificate does not name: set monitoring.serviceMonitor.tlsConfig.serverName" -}}
{{- end -}}
{{- end -}}
{{- include "harepost.validateBackup" . -}}
{{- include "harepost.validateEnv" . -}}

{{- /* Kubernetes would refuse this change only after Helm has applied the other objects. */ -}}
{{- $name := include "harepost.name" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if ne .spec.serviceName (include "harepost.governingService" $) -}}
{{- fail (printf "the StatefulSet %s cannot change between one server and a cluster: set cluster.enabled=%t, or follow \"Convert a server to a cluster\" in docs/kubernetes.md" $name (not $v.cluster.enabled)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "harepost.validateBackup" -}}
{{- with .Values.backup -}}
{{- $isDirectory := hasPrefix "/" .to -}}
{{- if not (regexMatch `^((CRON_)?TZ=\S+\s+)?(@.+|\S+(\s+\S+){4})$` (trim .schedule)) -}}
{{- fail (printf "backup.schedule is %q: write five cron fields, such as \"0 3 * * *\"" .schedule) -}}
{{- end -}}
{{- if and (or .s3.endpoint .s3.region .s3.existingSecret) (not (hasPrefix "s3://" .to)) -}}
{{- fail "backup.s3 has no effect: set backup.to to s3://bucket/prefix" -}}
{{- end -}}
{{- if and .existingClaim (not $isDirectory) -}}
{{- fail "backup.existingClaim is not mounted: set backup.to to a directory, such as /backups" -}}
{{- end -}}
{{- if $isDirectory -}}
{{- $directory := printf "%s/" (clean .to) -}}
{{- if hasPrefix "/data/" $directory -}}
{{- fail (printf "backup.to %s is on the data's volume, and would be lost with it: use /backups with backup.existingClaim" .to) -}}
{{- end -}}
{{- $isMounted := .existingClaim -}}
{{- range $.Values.extraVolumeMounts -}}
{{- $isMounted = or $isMounted (and (not .readOnly) (hasPrefix (printf "%s/" (clean .mountPath)) $directory)) -}}
{{- end -}}
{{- if not $isMounted -}}
{{- fail (printf "backup.to %s is on no writable volume: set backup.existingClaim, or mount one with extraVolumeMounts" .to) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "harepost.validateEnv" -}}
{{- /* Ports, mounts, probes and the grace period depend on these variables. */ -}}
{{- $valueFor := dict
  "^HAREPOST_DATA_DIR$" "persistence.dataDir"
  "^HAREPOST_LISTEN$" "service.port"
  "^HAREPOST_(ADMIN|JOIN)_TOKEN(_FILE)?$" "auth.existingSecret"
  "^HAREPOST_DRAIN_" "shutdown"
  "^HAREPOST_TLS_(CERT|KEY)$" "tls.existingSecret"
  "^HAREPOST_BACKUP_TO$" "backup.to"
  "^HAREPOST_(NODE_ID|JOIN|BOOTSTRAP_EXPECT|CLUSTER_(ADDR|ADVERTISE|CERT|KEY|CA))$" "cluster" -}}
{{- range $name, $value := .Values.env -}}
{{- range $pattern, $instead := $valueFor -}}
{{- if regexMatch $pattern $name -}}
{{- fail (printf "env.%s belongs to the chart: use the value %s" $name $instead) -}}
{{- end -}}
{{- end -}}
{{- if and (regexMatch "^(HAREPOST_.*_SECRET|AWS_SECRET_ACCESS_KEY|AWS_SESSION_TOKEN)$" $name) (not (kindIs "map" $value)) -}}
{{- fail (printf "env.%s would be readable in the StatefulSet: put it into a Secret, and use valueFrom.secretKeyRef" $name) -}}
{{- end -}}
{{- end -}}
{{- range include "harepost.chartEnv" . | fromYamlArray -}}
{{- if hasKey $.Values.env .name -}}
{{- fail (printf "env.%s is also set by the value backup, tracing or encryption: remove it from env" .name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
