# Generated from values.yaml by `make manifests`.
fullnameOverride: ""
commonLabels: {}
image:
  repository: harepost
  tag: ""
  digest: ""
  pullPolicy: ""
imagePullSecrets: []
auth:
  existingSecret: ""
  adminTokenKey: admin-token
  joinTokenKey: join-token
cluster:
  enabled: false
  nodes: 3
  existingSecret: ""
updater:
  enabled: true
  image: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 128Mi}
persistence:
  size: 20Gi
  storageClass: ""
  accessMode: ReadWriteOncePod
  dataDir: /data/harepost
encryption:
  existingSecret: ""
  key: keys
tls:
  existingSecret: ""
env: {}
envFrom: []
service:
  type: ClusterIP
  port: null
  annotations: {}
ingress:
  enabled: false
  className: ""
  host: ""
  pathPrefix: ""
  scheme: https
  tlsSecret: ""
  annotations: {}
inboxes:
  enabled: false
  url: ""
  service:
    type: ClusterIP
    port: null
    annotations: {}
  ingress:
    enabled: false
    className: ""
    host: ""
    tlsSecret: ""
    annotations:
      nginx.ingress.kubernetes.io/proxy-body-size: 25m
      nginx.org/client-max-body-size: 25m
backup:
  to: ""
  schedule: "0 3 * * *"
  keepLast: 3
  keepDays: 7
  keepWeeks: 4
  logIntervalSeconds: 5
  keepLogs: 2
  deleteVersions: false
  existingClaim: ""
  s3:
    endpoint: ""
    region: ""
    existingSecret: ""
tracing:
  endpoint: ""
  protocol: http/protobuf
  sampler: ""
  samplerArg: ""
  serviceName: ""
  receivers: false
monitoring:
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 30s
    tlsConfig: {}
    relabelings: []
    metricRelabelings: []
  prometheusRule:
    enabled: false
    labels: {}
    alertLabels: {}
    disabled: []
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    annotations: {}
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 1Gi}
shutdown:
  drainDelaySeconds: 5
  drainTimeoutSeconds: 30
probes:
  startup: {}
  readiness: {}
  liveness: {}
podDisruptionBudget:
  enabled: true
serviceAccount:
  create: true
  name: ""
  annotations: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraContainers: []
