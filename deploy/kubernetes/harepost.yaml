# One server with one disk.
#
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/harepost.yaml
#
# Generated from deploy/helm/harepost by `make manifests`. Edit only a copy.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harepost
  labels:
    app.kubernetes.io/name: harepost
spec:
  # Draining the Kubernetes node blocks until an operator moves this pod.
  maxUnavailable: 0
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
---
apiVersion: v1
kind: Service
metadata:
  name: harepost
  labels:
    app.kubernetes.io/name: harepost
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
  labels:
    app.kubernetes.io/name: harepost
spec:
  serviceName: harepost
  # Replicas stay at 1: servers that are not a cluster share no data.
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: harepost
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: "8080"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # service links would set HAREPOST_ variables
      # --drain-delay, --drain-timeout, plus 2 s of possible overrun and a margin.
      terminationGracePeriodSeconds: 50
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: harepost
          image: harepost:latest # replace with your image, pinned by digest
          args: [serve]
          env:
            - {name: HAREPOST_DATA_DIR, value: "/data/harepost"}
            - {name: HAREPOST_LISTEN, value: ":8080"}
            - {name: HAREPOST_LOG_FORMAT, value: "json"}
            - {name: HAREPOST_DRAIN_DELAY, value: "5s"}
            - {name: HAREPOST_DRAIN_TIMEOUT, value: "30s"}
            - name: HAREPOST_ADMIN_TOKEN
              valueFrom:
                secretKeyRef:
                  key: admin-token
                  name: harepost
          ports:
            - {name: http, containerPort: 8080}
          # Allow time for recovery, which replays the log before the server responds.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 150
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 3
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            failureThreshold: 6
            periodSeconds: 10
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
