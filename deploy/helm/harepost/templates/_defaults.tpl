{{/*
Gives each empty value its default, in place. Every template begins with it. Helm deletes a key that
is null, and with --reuse-values has no key that is newer than the release.
*/}}
{{- define "harepost.applyDefaults" -}}
{{- include "harepost.dropNulls" .Values -}}
{{- include "harepost.fillValues" (dict "values" .Values "defaults" (.Files.Get "files/defaults.yaml" | fromYaml) "prefix" "") -}}
{{- $secrets := list -}}
{{- range .Values.imagePullSecrets }}{{ $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}{{ end -}}
{{- $_ := set .Values "imagePullSecrets" $secrets -}}
{{- range .Values.tolerations -}}
  {{- if not (kindIs "invalid" .value) }}{{ include "harepost.requireText" (dict "values" . "key" "value" "prefix" "tolerations[].") }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "harepost.dropNulls" -}}
{{- range $key, $value := . -}}
  {{- if kindIs "invalid" $value -}}
    {{- $_ := unset $ $key -}}
  {{- else if and (kindIs "map" $value) (ne $key "global") -}}
    {{- include "harepost.dropNulls" $value -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "harepost.fillValues" -}}
{{- /* Null removes these values, or a part of them. */ -}}
{{- range $key, $default := omit .defaults "resources" "podSecurityContext" "securityContext" -}}
  {{- if eq (toString (get $.values $key)) "" }}{{ $_ := set $.values $key $default }}{{ end -}}
  {{- $value := get $.values $key -}}
  {{- $prefix := printf "%s%s." $.prefix $key -}}
  {{- if regexMatch `(?i)(labels|annotations|nodeSelector)$` $key -}}
    {{- range keys $value }}{{ include "harepost.requireText" (dict "values" $value "key" . "prefix" $prefix) }}{{ end -}}
  {{- else if kindIs "map" $default -}}
    {{- include "harepost.fillValues" (dict "values" $value "defaults" $default "prefix" $prefix) -}}
  {{- else if and (kindIs "string" $default) (ne $key "samplerArg") -}}
    {{- include "harepost.requireText" (dict "values" $.values "key" $key "prefix" $.prefix) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses a number or a boolean where text is meant, because its spelling is lost: YAML reads 1.10 as
1.1, and off as false. Only an integer from --set is exact, and becomes text.
*/}}
{{- define "harepost.requireText" -}}
{{- $value := get .values .key -}}
{{- if kindIs "int64" $value -}}
  {{- $_ := set .values .key (toString $value) -}}
{{- else if not (kindIs "string" $value) -}}
  {{- fail (printf "%s%s must be text, but was read as %s: put it in quotes, or use --set-string" .prefix .key (toJson $value)) -}}
{{- end -}}
{{- end -}}
