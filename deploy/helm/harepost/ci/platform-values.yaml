# Five nodes with every object of the chart, and the values for scheduling.
commonLabels: {team: platform}
image:
  repository: registry.example.com/harepost
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: IfNotPresent
imagePullSecrets: [{name: registry}]
cluster: {enabled: true, nodes: 5, existingSecret: node-certs}
updater: {image: "registry.example.com/harepost:0.4.0", resources: {limits: {memory: 256Mi}}}
persistence: {size: 100Gi, storageClass: fast, accessMode: ReadWriteOnce}
tls: {existingSecret: api-tls}
envFrom: [{secretRef: {name: settings}}]
env: {HAREPOST_EGRESS_CA: /egress/ca.pem}
service: {annotations: {example.com/owner: platform}}
ingress:
  enabled: true
  className: public
  host: webhooks.example.com
  tlsSecret: webhooks-tls
  annotations: {cert-manager.io/cluster-issuer: public}
backup:
  to: s3://backups/harepost
  schedule: "30 */6 * * *"
  keepWeeks: 0
  logIntervalSeconds: 30
  keepLogs: 3
  deleteVersions: true
  s3: {endpoint: "https://s3.example.com", region: eu-west-1, existingSecret: s3}
tracing: {endpoint: "http://collector:4317", protocol: grpc, sampler: traceidratio, samplerArg: 0}
monitoring:
  serviceMonitor:
    enabled: true
    labels: {release: prometheus}
    tlsConfig: {serverName: harepost.example.com}
    relabelings: [{action: replace, targetLabel: region, replacement: eu}]
    metricRelabelings: [{action: drop, sourceLabels: [__name__], regex: go_gc_.*}]
  prometheusRule:
    enabled: true
    alertLabels: {team: platform}
    disabled: [HarepostFallsBehind]
  dashboard: {enabled: true}
resources:
  limits: {memory: 1.5Gi}
shutdown: {drainTimeoutSeconds: 120}
probes: {startup: {failureThreshold: 900}}
serviceAccount:
  annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/harepost"}
podAnnotations: {example.com/owner: platform}
podLabels: {tier: backend}
priorityClassName: high
nodeSelector: {pool: storage}
tolerations: [{key: storage, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [arm64]}]}]
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}
extraVolumes: [{name: egress, configMap: {name: egress-ca}}]
extraVolumeMounts: [{name: egress, mountPath: /egress, readOnly: true}]
initContainers: [{name: prepare, image: registry.example.com/prepare}]
extraContainers: [{name: proxy, image: registry.example.com/proxy}]
