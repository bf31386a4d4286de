{{- include "harepost.applyDefaults" . -}}
{{- with .Values.monitoring.serviceMonitor -}}
{{- if .enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "harepost.metadata" (dict "root" $ "labels" .labels) }}
spec:
  # The label job is the service's name. The alerts need no credentials.
  selector:
    matchLabels: { {{- include "harepost.selector" $ -}} }
  endpoints:
    - port: http
      path: /metrics
      scheme: {{ include "harepost.scheme" $ }}
      interval: {{ .interval }}
      {{- with .tlsConfig }}
      tlsConfig:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      relabelings:
        # The alerts expect that only instance differs between nodes, and that a restart keeps it.
        - action: replace
          sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name]
          separator: /
          targetLabel: instance
        - {action: labeldrop, regex: pod}
        {{- with .relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
