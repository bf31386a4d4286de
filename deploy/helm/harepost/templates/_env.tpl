{{/* The variables that follow from the chart's own values. */}}
{{- define "harepost.chartEnv" -}}
{{- $name := include "harepost.name" . -}}
{{- $secret := include "harepost.authSecret" . -}}
{{- $env := .Values.env -}}
{{- if .Values.cluster.enabled }}
{{- $join := list }}
{{- range until (int .Values.cluster.nodes) }}
{{- $join = append $join (printf "%s-%d.%s-nodes:7400" $name . $name) }}
{{- end }}
- name: HAREPOST_NODE_ID
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- {name: HAREPOST_CLUSTER_ADDR, value: ":7400"}
- {name: HAREPOST_CLUSTER_ADVERTISE, value: "$(HAREPOST_NODE_ID).{{ $name }}-nodes:7400"}
- {name: HAREPOST_JOIN, value: {{ join "," $join | quote }}}
- {name: HAREPOST_BOOTSTRAP_EXPECT, value: {{ quote .Values.cluster.nodes }}}
- {name: HAREPOST_CLUSTER_CERT, value: /certs/$(HAREPOST_NODE_ID).pem}
- {name: HAREPOST_CLUSTER_KEY, value: /certs/$(HAREPOST_NODE_ID)-key.pem}
- {name: HAREPOST_CLUSTER_CA, value: /certs/ca.pem}
- name: HAREPOST_JOIN_TOKEN
  valueFrom:
    secretKeyRef: {name: {{ quote $secret }}, key: {{ quote .Values.auth.joinTokenKey }}}
{{- if not (hasKey $env "HAREPOST_MAX_BODY_BYTES_IN_FLIGHT") }}
# 96 MiB. Each follower may forward the same amount to the leader.
- {name: HAREPOST_MAX_BODY_BYTES_IN_FLIGHT, value: "100663296"}
{{- end }}
{{- end }}
- {name: HAREPOST_DATA_DIR, value: {{ .Values.persistence.dataDir }}}
- {name: HAREPOST_LISTEN, value: ":8080"}
{{- if not (hasKey $env "HAREPOST_LOG_FORMAT") }}
- {name: HAREPOST_LOG_FORMAT, value: json}
{{- end }}
- {name: HAREPOST_DRAIN_DELAY, value: {{ int .Values.shutdown.drainDelaySeconds }}s}
- {name: HAREPOST_DRAIN_TIMEOUT, value: {{ int .Values.shutdown.drainTimeoutSeconds }}s}
- name: HAREPOST_ADMIN_TOKEN
  valueFrom:
    secretKeyRef: {name: {{ quote $secret }}, key: {{ quote .Values.auth.adminTokenKey }}}
{{- $memory := dig "limits" "memory" "" (.Values.resources | default dict) }}
{{- if and $memory (not (hasKey $env "GOMEMLIMIT")) }}
# About nine tenths of the memory limit.
- {name: GOMEMLIMIT, value: {{ div (mul (include "harepost.mebibytes" $memory) 900) 1024 }}MiB}
{{- end }}
{{- if .Values.tls.existingSecret }}
- {name: HAREPOST_TLS_CERT, value: /tls/tls.crt}
- {name: HAREPOST_TLS_KEY, value: /tls/tls.key}
{{- end }}
{{- if .Values.encryption.existingSecret }}
- {name: HAREPOST_ENCRYPTION_KEY_FILE, value: /encryption/{{ .Values.encryption.key }}}
{{- end }}
{{- with .Values.ingress }}
{{- if and .enabled (not (hasKey $env "HAREPOST_PUBLIC_URL")) }}
- {name: HAREPOST_PUBLIC_URL, value: "{{ .scheme }}://{{ .host }}{{ .pathPrefix }}"}
{{- end }}
{{- end }}
{{- if .Values.backup.to }}
{{- include "harepost.backupEnv" .Values.backup }}
{{- end }}
{{- if .Values.tracing.endpoint }}
{{- include "harepost.tracingEnv" . }}
{{- end }}
{{- end -}}

{{- define "harepost.backupEnv" }}
- {name: HAREPOST_BACKUP_TO, value: {{ quote .to }}}
- {name: HAREPOST_BACKUP_SCHEDULE, value: {{ quote .schedule }}}
- {name: HAREPOST_BACKUP_KEEP_LAST, value: {{ quote .keepLast }}}
- {name: HAREPOST_BACKUP_KEEP_DAYS, value: {{ quote .keepDays }}}
- {name: HAREPOST_BACKUP_KEEP_WEEKS, value: {{ quote .keepWeeks }}}
{{- with .s3.endpoint }}
- {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
{{- end }}
{{- with .s3.region }}
- {name: AWS_REGION, value: {{ quote . }}}
{{- end }}
{{- with $secret := .s3.existingSecret }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- name: {{ . }}
  valueFrom:
    secretKeyRef: {name: {{ quote $secret }}, key: {{ . }}}
{{- end }}
{{- end }}
{{- end -}}

{{- define "harepost.tracingEnv" }}
{{- with .Values.tracing }}
- {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: {{ quote .endpoint }}}
- {name: OTEL_EXPORTER_OTLP_PROTOCOL, value: {{ quote .protocol }}}
- {name: OTEL_SERVICE_NAME, value: {{ .serviceName | default (include "harepost.name" $) | quote }}}
{{- with .sampler }}
- {name: OTEL_TRACES_SAMPLER, value: {{ quote . }}}
{{- end }}
{{- with toString .samplerArg }}
- {name: OTEL_TRACES_SAMPLER_ARG, value: {{ quote . }}}
{{- end }}
{{- if .receivers }}
- {name: HAREPOST_TRACE_RECEIVERS, value: "true"}
{{- end }}
{{- end }}
{{- end -}}

{{/* The variables of the value env. References come first, so that a text can use one as $(NAME). */}}
{{- define "harepost.userEnv" -}}
{{- range $name, $value := .Values.env }}
{{- if kindIs "map" $value }}
- name: {{ quote $name }}
  {{- toYaml $value | nindent 2 }}
{{- end }}
{{- end }}
{{- range $name, $value := .Values.env }}
{{- if not (kindIs "map" $value) }}
{{- /* toJson writes a large number without an exponent. */}}
- {name: {{ quote $name }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}}
{{- end }}
{{- end }}
{{- end -}}

{{/* Converts a quantity of memory, such as 1.5Gi, to MiB. */}}
{{- define "harepost.mebibytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[kKMGT]i?$" (toString .) -}}
{{- divf (mulf (trimSuffix $unit (toString .)) (get $units $unit)) 1048576 | int64 -}}
{{- end -}}
