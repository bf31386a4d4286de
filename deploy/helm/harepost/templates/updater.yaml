{{- include "harepost.applyDefaults" . -}}
{{- if include "harepost.hasUpdater" . -}}
{{- $v := .Values -}}
{{- $set := include "harepost.name" . -}}
{{- $name := printf "%s-updater" $set -}}
{{- $metadata := include "harepost.metadata" (dict "root" . "suffix" "-updater") -}}
{{- /* Every pod that a cluster can have, so that kubectl scale needs no new rights. */ -}}
{{- $pods := list -}}
{{- range until 9 }}{{ $pods = append $pods (printf "%s-%d" $set .) }}{{ end -}}
apiVersion: v1
kind: ServiceAccount
{{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $set }}]}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: [{{ $set }}]}
  - {apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: [{{ join ", " $pods }}]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: [{{ join ", " $pods }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
# The updater replaces an outdated pod while all others are ready. It is itself ready only while
# all pods are updated and ready, so its rollout ends when theirs does.
apiVersion: apps/v1
kind: Deployment
{{ $metadata }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  # The StatefulSet's change may arrive after this one.
  minReadySeconds: 10
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels:
        {{- merge (dict "app.kubernetes.io/name" $name) $v.commonLabels | toYaml | nindent 8 }}
      {{- /* A change of the servers starts a rollout here too, for which helm --wait and GitOps tools wait. */}}
      annotations: {checksum/statefulset: {{ include (print .Template.BasePath "/statefulset.yaml") . | sha256sum | quote }}}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      {{- range $field := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
      {{- with get $v $field }}
      {{- dict $field . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- with pick $v.affinity "nodeAffinity" }}
      {{- dict "affinity" . | toYaml | nindent 6 }}
      {{- end }}
      {{- with $v.podSecurityContext }}
      {{- dict "securityContext" . | toYaml | nindent 6 }}
      {{- end }}
      containers:
        - name: updater
          image: {{ $v.updater.image | default (include "harepost.image" .) }}
          {{- with $v.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [cluster, update-pods, {{ $set }}]
          readinessProbe:
            httpGet: {path: /readyz, port: 8080}
            periodSeconds: 2
            failureThreshold: 1
          {{- with $v.updater.resources }}
          {{- dict "resources" . | toYaml | nindent 10 }}
          {{- end }}
          {{- with $v.securityContext }}
          {{- dict "securityContext" . | toYaml | nindent 10 }}
          {{- end }}
{{- end }}
