{{/* The name of the objects. It leaves space for the suffixes of pods and their revisions. */}}
{{- define "harepost.name" -}}
{{- $name := ternary .Release.Name (printf "%s-harepost" .Release.Name) (contains "harepost" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/*
The selector of the pods. A StatefulSet's selector cannot change, and installations of the plain
manifests have only this label. Its value therefore tells the releases in a namespace apart.
*/}}
{{- define "harepost.selector" -}}
app.kubernetes.io/name: {{ include "harepost.name" . }}
{{- end -}}

{{- define "harepost.labels" -}}
{{ include "harepost.selector" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The metadata of an object. It takes a dict of root, and optionally suffix, labels and annotations. */}}
{{- define "harepost.metadata" -}}
metadata:
  name: {{ include "harepost.name" .root }}{{ .suffix | default "" }}
  labels:
    {{- include "harepost.labels" .root | fromYaml | merge (deepCopy (.labels | default dict)) | toYaml | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{- define "harepost.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end -}}

{{- define "harepost.authSecret" -}}
{{ .Values.auth.existingSecret | default (include "harepost.name" .) }}
{{- end -}}

{{- define "harepost.certsSecret" -}}
{{ .Values.cluster.existingSecret | default (printf "%s-nodes" (include "harepost.name" .)) }}
{{- end -}}

{{/* The service account's name; empty for the namespace's default. */}}
{{- define "harepost.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary (include "harepost.name" .) "" .Values.serviceAccount.create) }}
{{- end -}}

{{/* The service that gives the pods their host names. */}}
{{- define "harepost.governingService" -}}
{{ include "harepost.name" . }}{{ if .Values.cluster.enabled }}-nodes{{ end }}
{{- end -}}

{{- define "harepost.replicas" -}}
{{ ternary (int .Values.cluster.nodes) 1 .Values.cluster.enabled }}
{{- end -}}

{{- define "harepost.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end -}}

{{- define "harepost.servicePort" -}}
{{ .Values.service.port | default (ternary 80 443 (empty .Values.tls.existingSecret)) }}
{{- end -}}
