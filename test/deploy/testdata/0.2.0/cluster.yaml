# Three nodes, each with its own disk. The cluster tolerates the loss of any one.
#
#	harepost cluster certs --out certs --node harepost-0 --node harepost-1 --node harepost-2
#	mv certs/ca-key.pem somewhere-safe/
#	kubectl create secret generic harepost-nodes --from-file=certs
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24) \
#	  --from-literal=join-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/cluster.yaml
#
# Clients use the service harepost. Every node accepts every request.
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
# Nodes find each other through this headless service, even before they are ready.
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
  # Start all pods together: a node of a new cluster is not ready without the others.
  podManagementPolicy: Parallel
  # A rolling update continues when the updated node has caught up.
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
      enableServiceLinks: false # service links would set HAREPOST_ variables
      # --drain-delay, --drain-timeout, plus 2 s of possible overrun.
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
          image: harepost:latest # replace with your image, pinned by digest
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
            # 96 MiB. Each follower may forward the same amount to the leader.
            - {name: HAREPOST_MAX_BODY_BYTES_IN_FLIGHT, value: "100663296"}
            - name: HAREPOST_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: {name: harepost, key: admin-token}
            - {name: GOMEMLIMIT, value: 900MiB}
          ports:
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 7400}
          # A new node waits for the others. A restarted node replays its log or
          # receives a snapshot.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            failureThreshold: 450
          # Every node is briefly unready during an election. Three failed probes
          # take longer than that.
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
