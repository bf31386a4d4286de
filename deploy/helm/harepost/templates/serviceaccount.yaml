{{- include "harepost.applyDefaults" . -}}
{{- if .Values.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "harepost.metadata" (dict "root" . "name" (include "harepost.serviceAccount" . | quote) "annotations" .Values.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
