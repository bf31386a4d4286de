# Three nodes, each with a disk of its own, of which any one may be away.
#
#	harepost cluster certs --out certs --node harepost-0 --node harepost-1 --node harepost-2
#	mv certs/ca-key.pem somewhere-safe/
#	kubectl create secret generic harepost-nodes --from-file=certs
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24) \
#	  --from-literal=join-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/cluster.yaml
#
# Clients use the service harepost: any node takes everything.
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
# By this one the nodes find each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: harepost-nodes
  labels: {app.kubernetes.io/name: harepost}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: harepost}
  ports:
    - name: cluster
      port: 7400
      targetPort: cluster
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: harepost
  labels: {app.kubernetes.io/name: harepost}
spec:
  serviceName: harepost-nodes
  replicas: 3
  # All at once: a node of a new cluster is ready only when the others are there.
  podManagementPolicy: Parallel
  # An update goes on to the next node when the one before has caught up.
  minReadySeconds: 10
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
      enableServiceLinks: false # their variables begin with HAREPOST_ as ours do
      # --drain-delay, --drain-timeout, and the 2 s it may go over.
      terminationGracePeriodSeconds: 50
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: harepost}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: harepost
          image: harepost:latest # yours, by digest
          args: [serve]
          env:
            - name: HAREPOST_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: HAREPOST_CLUSTER_ADDR, value: ":7400"}
            - {name: HAREPOST_CLUSTER_ADVERTISE, value: "$(HAREPOST_NODE_ID).harepost-nodes:7400"}
            - {name: HAREPOST_JOIN, value: "harepost-0.harepost-nodes:7400,harepost-1.harepost-nodes:7400,harepost-2.harepost-nodes:7400"}
            - {name: HAREPOST_BOOTSTRAP_EXPECT, value: "3"}
            - {name: HAREPOST_CLUSTER_CERT, value: /certs/$(HAREPOST_NODE_ID).pem}
            - {name: HAREPOST_CLUSTER_KEY, value: /certs/$(HAREPOST_NODE_ID)-key.pem}
            - {name: HAREPOST_CLUSTER_CA, value: /certs/ca.pem}
            - name: HAREPOST_JOIN_TOKEN
              valueFrom:
                secretKeyRef: {name: harepost, key: join-token}
            - {name: HAREPOST_DATA_DIR, value: /data/harepost}
            - {name: HAREPOST_LISTEN, value: ":8080"}
            - {name: HAREPOST_LOG_FORMAT, value: json}
            - {name: HAREPOST_DRAIN_DELAY, value: 5s}
            # 96 MiB: the leader may have as much again from each of the others.
            - {name: HAREPOST_MAX_BODY_BYTES_IN_FLIGHT, value: "100663296"}
            - name: HAREPOST_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: {name: harepost, key: admin-token}
            - {name: GOMEMLIMIT, value: 900MiB}
          ports:
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 7400}
          # A node of a new cluster waits for the others; one that comes back replays
          # its log, or receives the state of another.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 450
          # Not ready for a moment is every node while one is elected: three
          # failures are longer than that.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 3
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
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: harepost-nodes, defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
---
# Two of three are a majority: a drain takes one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harepost
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
