{{/* The servers' image. The repository may bring its own tag or digest. */}}
{{- define "harepost.image" -}}
{{- with .Values.image -}}
{{- $digest := regexFind `@sha256:.*` .repository | trimPrefix "@" -}}
{{- $name := regexReplaceAll `@sha256:.*` .repository "" -}}
{{- /* A colon before a slash belongs to the registry's port. */ -}}
{{- $tag := regexFind `:[^/]*$` $name | trimPrefix ":" -}}
{{- if and $digest .digest (ne $digest .digest) -}}
  {{- fail (printf "image.repository has the digest %s, and image.digest is %s: remove one" $digest .digest) -}}
{{- else if and $digest .tag (ne $tag .tag) -}}
  {{- fail (printf "image.repository has a digest, so image.tag %s has no effect: remove one" .tag) -}}
{{- else if or $digest .digest -}}
  {{ $name }}@{{ $digest | default .digest }}
{{- else if and $tag .tag (ne $tag .tag) -}}
  {{- fail (printf "image.repository has the tag %s, and image.tag is %s: remove one" $tag .tag) -}}
{{- else if $tag -}}
  {{ $name }}
{{- else -}}
  {{ $name }}:{{ .tag | default $.Chart.AppVersion }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if an image's tag names a release without the updater and the memory budget. */}}
{{- define "harepost.isOldImage" -}}
{{- if regexMatch `:v?0\.[123]\.0([-@][^/]*)?$` . }}true{{ end -}}
{{- end -}}

{{/* The same for the servers' image. */}}
{{- define "harepost.hasOldImage" -}}
{{- include "harepost.isOldImage" (include "harepost.image" .) -}}
{{- end -}}

{{/* Not empty if the updater, and not Kubernetes, restarts the pods after a change. */}}
{{- define "harepost.hasUpdater" -}}
{{- $hasCommand := or .Values.updater.image (not (include "harepost.hasOldImage" .)) -}}
{{- if and .Values.updater.enabled $hasCommand (ne (include "harepost.replicas" .) "1") }}true{{ end -}}
{{- end -}}
