# One server with one disk. Replicas stay at 1: two servers cannot share a data
# directory, and the second one is refused.
#
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/harepost.yaml
apiVersion: v1
kind: Service
metadata:
  name: harepost
  labels: {app.kubernetes.io/name: harepost}
spec:
  selector: {app.kubernetes.io/name: harepost}
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: harepost
  labels: {app.kubernetes.io/name: harepost}
spec:
  serviceName: harepost
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
  template:
    metadata:
      labels: {app.kubernetes.io/name: harepost}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # service links would set HAREPOST_ variables
      # --drain-delay, --drain-timeout, plus 2 s of possible overrun.
      terminationGracePeriodSeconds: 50
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: harepost
          image: harepost:latest # replace with your image, pinned by digest
          args: [serve]
          env:
            - {name: HAREPOST_DATA_DIR, value: /data/harepost}
            - {name: HAREPOST_LISTEN, value: ":8080"}
            - {name: HAREPOST_LOG_FORMAT, value: json}
            - {name: HAREPOST_DRAIN_DELAY, value: 5s}
            - name: HAREPOST_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: {name: harepost, key: admin-token}
            - {name: GOMEMLIMIT, value: 900MiB}
          ports:
            - {name: http, containerPort: 8080}
          # Allow time for recovery, which replays the log before the server responds.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 150
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
---
# Draining the Kubernetes node blocks until an operator moves this pod.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harepost
spec:
  maxUnavailable: 0
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
