{{/* Refuses a text of the wrong form. The schema could, but Helm would show only the pattern. */}}
{{- define "harepost.validateForms" -}}
{{- $name := list `[a-z0-9]([-a-z0-9.]*[a-z0-9])?` "the name of an object, in small letters, digits, - and ." -}}
{{- $key := list `[-._a-zA-Z0-9]+` "the key within the Secret, in letters, digits, -, _ and ." -}}
{{- $digest := `sha256:[0-9a-f]{64}` -}}
{{- $tag := `\w[-.\w]{0,127}` -}}
{{- $repository := `([-.\w]+(:\d+)?/|\[[0-9a-f:]+\](:\d+)?/)?[a-z0-9][-a-z0-9._]*(/[a-z0-9][-a-z0-9._]*)*` -}}
{{- $image := list (printf "%s(:%s)?(@%s|@sha256)?" $repository $tag $digest) "an image without a scheme, in small letters, such as registry.example.com/harepost" -}}
{{- $forms := dict
  "fullnameOverride" (list `[a-z]([-a-z0-9]{0,50}[a-z0-9])?` "at most 52 small letters, digits and -, beginning with a letter")
  "image.repository" $image
  "image.tag" (list (printf "%s(@%s)?" $tag $digest) "only the tag, in letters, digits, -, _ and .; a digest belongs into image.digest")
  "image.digest" (list $digest "sha256: and 64 hexadecimal digits")
  "updater.image" $image
  "auth.existingSecret" $name
  "auth.adminTokenKey" $key
  "auth.joinTokenKey" $key
  "cluster.existingSecret" $name
  "persistence.size" (list `\d+(\.\d+)?[MGT]i?` "a size with its unit, such as 20Gi")
  "persistence.storageClass" $name
  "persistence.dataDir" (list `/data(/\w[-.\w]*)*` "a path on the volume, without a final slash, such as /data/harepost")
  "encryption.existingSecret" $name
  "encryption.key" $key
  "tls.existingSecret" $name
  "ingress.className" $name
  "ingress.host" (list (first $name) "one host's name in small letters, without a scheme, port or wildcard, such as webhooks.example.com")
  "ingress.pathPrefix" (list `(/\w[-\w]*)+` "a path without a final slash, such as /hooks, or nothing")
  "ingress.tlsSecret" $name
  "inboxes.url" (list `https?://[-.\w]+(:\d+)?(/\w[-\w]*)*` "a URL without a query or a final slash, such as https://in.example.com")
  "inboxes.ingress.className" $name
  "inboxes.ingress.host" (list (first $name) "one host's name in small letters, without a scheme, port or wildcard, such as in.example.com")
  "inboxes.ingress.tlsSecret" $name
  "backup.to" (list `s3://[^/]+.*|/.+` "s3://bucket/prefix, or a directory such as /backups")
  "backup.schedule" (list `auto|\s*((CRON_)?TZ=\S+\s+)?(@.+|\S+(\s+\S+){4})\s*` "five cron fields, such as \"0 3 * * *\", or auto")
  "backup.existingClaim" $name
  "backup.s3.endpoint" (list `(https?://|\$\().+` "a URL, such as https://s3.example.com")
  "backup.s3.existingSecret" $name
  "tracing.endpoint" (list `(https?://|\$\()[^?#]+` "a URL without a query or fragment, also for grpc, such as http://collector:4318")
  "tracing.samplerArg" (list `0?\.\d+|0|1(\.0+)?|[1-9](\.\d+)?e-\d+` "a share from 0 to 1, such as 0.01")
  "monitoring.serviceMonitor.interval" (list `(\d+(ms|s|m|h))+` "a duration with its unit, such as 30s")
  "serviceAccount.name" $name
  "priorityClassName" $name -}}
{{- range $path, $form := $forms -}}
  {{- $value := $.Values -}}
  {{- range splitList "." $path }}{{ $value = get $value . }}{{ end -}}
  {{- if and (toString $value) (not (regexMatch (printf "^(%s)$" (first $form)) (toString $value))) -}}
    {{- fail (printf "%s is %q: write %s" $path (toString $value) (last $form)) -}}
  {{- end -}}
  {{- if contains "${" (toString $value) -}}
    {{- fail (printf "%s is %q, but Kubernetes expands only $(NAME): write that, or the value itself" $path (toString $value)) -}}
  {{- end -}}
{{- end -}}
{{- if include "harepost.isOldImage" .Values.updater.image -}}
  {{- fail (printf "updater.image %s has no updater: name an image of 0.4.0 or later" .Values.updater.image) -}}
{{- end -}}

{{- $objects := include "harepost.name" . -}}
{{- if not (and (regexMatch `^[a-z]` $objects) (kindIs "string" (first (fromYamlArray (printf "[%s]" $objects))))) -}}
  {{- fail (printf "a service cannot have the name %s: set fullnameOverride to a name that begins with a letter, and that YAML reads as text" $objects) -}}
{{- end -}}

{{- $monitoring := .Values.monitoring -}}
{{- range $path, $labels := dict
  "commonLabels" .Values.commonLabels "podLabels" .Values.podLabels "nodeSelector" .Values.nodeSelector
  "monitoring.serviceMonitor.labels" $monitoring.serviceMonitor.labels
  "monitoring.prometheusRule.labels" $monitoring.prometheusRule.labels
  "monitoring.dashboard.labels" $monitoring.dashboard.labels -}}
  {{- range $key, $value := $labels -}}
    {{- if not (regexMatch `^([a-zA-Z0-9]([-.\w]{0,61}[a-zA-Z0-9])?)?$` $value) -}}
      {{- fail (printf "%s.%s is %q: write at most 63 letters, digits, -, _ and ., or use an annotation" $path $key $value) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
