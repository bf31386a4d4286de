{{- include "harepost.applyDefaults" . -}}
{{- with .Values.ingress -}}
{{- if .enabled -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "harepost.metadata" (dict "root" $ "annotations" .annotations) }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - hosts: [{{ quote .host }}]
      secretName: {{ quote .tlsSecret }}
  {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        # These paths accept neither the admin token nor a console session.
        paths:
          {{- range list "/api/v1" "/console/portal" "/console/assets" }}
          - path: {{ $.Values.ingress.pathPrefix }}{{ . }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "harepost.name" $ }}
                port: {name: http}
          {{- end }}
{{- end }}
{{- end }}
