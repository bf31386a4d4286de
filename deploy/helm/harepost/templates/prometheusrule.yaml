{{- include "harepost.applyDefaults" . -}}
{{- $values := .Values.monitoring.prometheusRule -}}
{{- if $values.enabled -}}
{{- /* Every selector gets this scope, or each release would also alert for the others. */ -}}
{{- $scope := printf "job=%q,namespace=%q" (include "harepost.name" .) .Release.Namespace -}}
{{- $groups := (.Files.Get "files/rules.yml" | fromYaml).groups -}}
{{- $unknown := $values.disabled -}}
{{- range $group := $groups -}}
  {{- $rules := list -}}
  {{- range .rules -}}
    {{- $expr := regexReplaceAll `job="harepost",? *` .expr "" -}}
    {{- $expr = regexReplaceAll `\b(up|(?:harepost|process|go)_\w+)\b(?:\{([^}]*)\})?` $expr (printf "${1}{%s,${2}}" $scope) -}}
    {{- $_ := set . "expr" (replace ",}" "}" $expr) -}}
    {{- /* Aggregations drop the namespace, by which Alertmanager routes. */ -}}
    {{- $_ := set . "labels" (merge (dict "namespace" $.Release.Namespace) $values.alertLabels (.labels | default dict)) -}}
    {{- if not (has .alert $values.disabled) }}{{ $rules = append $rules . }}{{ end -}}
    {{- $unknown = without $unknown .alert -}}
  {{- end -}}
  {{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- with $unknown -}}
{{- fail (printf "monitoring.prometheusRule.disabled has %s, which is no alert: docs/alerts.md lists the names" (first .)) -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "harepost.metadata" (dict "root" . "labels" $values.labels) }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
