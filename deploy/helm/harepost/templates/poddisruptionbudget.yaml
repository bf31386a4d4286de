{{- include "harepost.applyDefaults" . -}}
{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "harepost.metadata" (dict "root" .) }}
spec:
  {{- if eq (include "harepost.replicas" .) "1" }}
  # Draining the Kubernetes node blocks until an operator moves this pod.
  maxUnavailable: 0
  {{- else }}
  # A drain takes one node at a time, so the others stay a majority.
  maxUnavailable: 1
  {{- end }}
  selector:
    matchLabels: { {{- include "harepost.selector" . -}} }
{{- end }}
