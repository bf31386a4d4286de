{{- include "harepost.applyDefaults" . -}}
apiVersion: v1
kind: Service
{{ include "harepost.metadata" (dict "root" . "annotations" .Values.service.annotations) }}
spec:
  {{- if ne .Values.service.type "ClusterIP" }}
  type: {{ .Values.service.type }}
  {{- end }}
  selector: { {{- include "harepost.selector" . -}} }
  ports:
    - name: http
      port: {{ include "harepost.servicePort" . }}
      targetPort: http
      {{- if .Values.tls.existingSecret }}
      appProtocol: https
      {{- end }}
{{- if .Values.cluster.enabled }}
---
# Nodes find each other through this headless service, even before they are ready.
apiVersion: v1
kind: Service
{{ include "harepost.metadata" (dict "root" . "suffix" "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{- include "harepost.selector" . -}} }
  ports:
    - name: cluster
      port: 7400
      targetPort: cluster
{{- end }}
