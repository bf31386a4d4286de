{{/* Converts a quantity, such as 1.5Gi or 500m, to a number. */}}
{{- define "harepost.quantity" -}}
{{- $units := dict "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- $unit := regexFind `[a-zA-Z]+$` (toString .) -}}
{{- mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1) -}}
{{- end -}}

{{/* Refuses resources with which no pod can start. It takes a dict of path and resources. */}}
{{- define "harepost.validateResources" -}}
{{- $resources := .resources | default dict -}}
{{- range $kind := list "requests" "limits" -}}
{{- range $name, $amount := get $resources $kind | default dict -}}
  {{- $path := printf "%s.%s.%s" $.path $kind $name -}}
  {{- if not (regexMatch `^(\d+\.?\d*|\.\d+)([eE][-+]?\d+|m|k|Ki|[MGTP]i?)?$` (toString $amount)) -}}
    {{- fail (printf "%s is %s: write a quantity, such as %s" $path (toJson $amount) (ternary "500m or 2" "512Mi or 2Gi" (eq $name "cpu"))) -}}
  {{- end -}}
  {{- $number := float64 (include "harepost.quantity" $amount) -}}
  {{- if and (eq $name "memory") (gt $number 0.0) (lt $number 1e6) -}}
    {{- fail (printf "%s is %v, which is less than a megabyte: write the unit Mi or Gi" $path $amount) -}}
  {{- end -}}
  {{- $request := dig "requests" $name 0 $resources -}}
  {{- if and (eq $kind "limits") (gt (float64 (include "harepost.quantity" $request)) $number) -}}
    {{- fail (printf "%s.requests.%s is %v, which exceeds %s of %v: set both, because the one that you leave out keeps its default" $.path $name $request $path $amount) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
