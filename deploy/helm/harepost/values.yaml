# The defaults run one server. docs/kubernetes.md has the steps.
# An empty value means its default, but removes resources, podSecurityContext and securityContext.
# Quote text that looks like a number or a boolean, as in tag: "1.10". A subchart reads nothing from global.

# The name of the objects. Default: the release's name, with -harepost unless it contains that.
# The claims are data-NAME-0 and so on, so a new name starts with empty volumes.
fullnameOverride: ""
# Labels for all objects and pods.
commonLabels: {}

image:
  # Build deploy/Dockerfile, and push it to your registry. The name may end with a tag or digest.
  repository: harepost
  # Default: the chart's appVersion.
  tag: ""
  # sha256:..., which takes the place of the tag.
  digest: ""
  pullPolicy: ""
# Such as [{name: registry}].
imagePullSecrets: []

# The Secret with the tokens. The chart creates no Secret.
auth:
  # Default: the name of the objects.
  existingSecret: ""
  adminTokenKey: admin-token
  # Only a cluster needs it.
  joinTokenKey: join-token

cluster:
  enabled: false
  # 3 nodes tolerate one failure, and 5 two. 1 is a step in a restore or a conversion.
  nodes: 3
  # The Secret with ca.pem, and POD.pem and POD-key.pem for each pod. Default: NAME-nodes.
  existingSecret: ""

# A cluster's updater, which replaces an outdated pod only while all others are ready. It is one more
# pod, with a Role for the cluster's pods, so you need the permission to create Roles. The servers get
# no token for the Kubernetes API.
updater:
  # Without it, Kubernetes restarts a pod even while another is down, so update only while all are ready.
  enabled: true
  # A whole name with a tag, of 0.4.0 or later. Default: the servers' image.
  image: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 128Mi}

# Each pod has a volume of its own, which outlives the release. Kubernetes refuses changes to size,
# storageClass and accessMode; docs/kubernetes.md shows how to grow a volume.
persistence:
  size: 20Gi
  # Default: the default class.
  storageClass: ""
  # ReadWriteOnce for drivers without ReadWriteOncePod, and for Kubernetes below 1.32, which can ignore fsGroup with it.
  accessMode: ReadWriteOncePod
  # The volume is mounted at /data.
  dataDir: /data/harepost

# Encryption at rest.
encryption:
  # A Secret with the output of `harepost encryption-key`.
  existingSecret: ""
  key: keys

# HTTPS on the API's own port. Not needed if TLS ends at the ingress.
tls:
  # A Secret of type kubernetes.io/tls. A renewed certificate needs no restart.
  existingSecret: ""

# Any other setting of `harepost serve`, by the name of its variable:
#
#   HAREPOST_EGRESS_ALLOW: 10.0.0.0/8
#   HAREPOST_SVIX_JWT_SECRET:
#     valueFrom:
#       secretKeyRef: {name: harepost, key: jwt-secret}
#
# It also replaces the chart's HAREPOST_LOG_FORMAT, HAREPOST_MAX_BODY_BYTES_IN_FLIGHT,
# HAREPOST_PUBLIC_URL and HAREPOST_INBOX_URL. A variable, or a value such as tracing.endpoint, may
# use another as $(NAME), such as http://$(NODE):4318 with this one. The server refuses a variable of
# your own that begins with HAREPOST_.
#
#   NODE: {valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
env: {}
# Such as [{secretRef: {name: harepost-settings}}]. The chart's variables and env take precedence.
envFrom: []

service:
  # Every other type opens all paths, also the admin routes and /metrics, outside Kubernetes.
  type: ClusterIP
  # Default: 80, or 443 with tls.
  port: null
  annotations: {}

# Routes only the paths for customers: /api/v1, /console/portal and /console/assets.
ingress:
  enabled: false
  className: ""
  host: ""
  # A path before those, such as /hooks.
  pathPrefix: ""
  # The scheme of the portal's links, which begin with SCHEME://HOST/PREFIX.
  scheme: https
  # A Secret with the host's certificate, unless the controller has its own.
  tlsSecret: ""
  annotations: {}

# A second port, with the Service NAME-inboxes, that serves only the URLs of inboxes and /readyz. It
# may face the internet. It needs an image of 0.4.0 or later.
inboxes:
  enabled: false
  # Where providers reach it, such as https://in.example.com. Default: https://HOST of its ingress.
  url: ""
  service:
    type: ClusterIP
    # Default: 80, or 443 with tls.
    port: null
    annotations: {}
  # Routes only /in, below the path of the url.
  ingress:
    enabled: false
    className: ""
    host: ""
    # A Secret with the host's certificate, unless the controller has its own.
    tlsSecret: ""
    # GitHub sends up to 25 MB, and both controllers that use nginx refuse over 1 MiB by default.
    annotations:
      nginx.ingress.kubernetes.io/proxy-body-size: 25m
      nginx.org/client-max-body-size: 25m

# Scheduled backups.
backup:
  # s3://bucket/prefix, or a directory. Empty: no backups.
  to: ""
  # Five cron fields or a name such as @daily, in UTC unless CRON_TZ=ZONE comes first.
  # Or auto, which skips a night while the continuous backup suffices.
  schedule: "0 3 * * *"
  # The newest backups, and the newest of each of that many days and weeks.
  keepLast: 3
  keepDays: 7
  keepWeeks: 4
  # How often the continuous backup is written; 0 turns it off. This value and the next two need an image of 0.4.0 or later.
  logIntervalSeconds: 5
  # The continuous backup is kept for this many of the newest backups.
  keepLogs: 2
  # In a versioned bucket, also delete the versions of what the server deletes.
  deleteVersions: false
  # A claim to mount at the directory. A cluster needs one with ReadWriteMany.
  existingClaim: ""
  s3:
    # For stores other than Amazon's.
    endpoint: ""
    region: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: workload identity.
    existingSecret: ""

# OpenTelemetry traces.
tracing:
  # The collector, such as http://collector.monitoring:4318. Empty: no traces.
  endpoint: ""
  # Or grpc.
  protocol: http/protobuf
  # Such as parentbased_traceidratio, with the samplerArg 0.01. Default: the server's.
  sampler: ""
  samplerArg: ""
  # Default: the name of the objects.
  serviceName: ""
  # Send the header traceparent to receivers.
  receivers: false

monitoring:
  # For the Prometheus Operator. Without it, the pods have prometheus.io annotations.
  serviceMonitor:
    enabled: false
    # The labels that your Prometheus selects, such as {release: kube-prometheus-stack}.
    labels: {}
    interval: 30s
    # Required with tls, such as {serverName: harepost.example.com}.
    tlsConfig: {}
    relabelings: []
    metricRelabelings: []
  # The alerts of deploy/prometheus/rules.yml, limited to this release. Their label job is the Service's
  # name, and instance is NAMESPACE/POD.
  prometheusRule:
    enabled: false
    labels: {}
    # Labels to add to each alert, such as {team: platform}.
    alertLabels: {}
    # Names of alerts to leave out.
    disabled: []
  # A ConfigMap for Grafana's sidecar.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    annotations: {}

# The server reads the memory limit, and divides it between itself and its script processes.
# If you raise the memory request, raise the limit too.
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 1Gi}

# The two waits of a shutdown. The pod's grace period follows them.
shutdown:
  drainDelaySeconds: 5
  drainTimeoutSeconds: 30

# Timings to replace, such as startup: {failureThreshold: 900}.
probes:
  startup: {}
  readiness: {}
  liveness: {}

podDisruptionBudget:
  # A drain takes one node of a cluster at a time, and does not take a single server.
  enabled: true

serviceAccount:
  create: true
  # Default: the name of the objects, or without create the namespace's default account.
  name: ""
  # For workload identity, such as {eks.amazonaws.com/role-arn: ...}.
  annotations: {}

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# They replace a cluster's spread over machines. One without a labelSelector selects these pods.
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

# For files that settings name, such as HAREPOST_EGRESS_CA.
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraContainers: []
