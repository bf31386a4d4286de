# Three nodes, each with its own disk. The cluster tolerates the loss of any one.
#
#	harepost cluster certs --out certs --node harepost-0 --node harepost-1 --node harepost-2
#	mv certs/ca-key.pem somewhere-safe/
#	kubectl create secret generic harepost-nodes --from-file=certs
#	kubectl create secret generic harepost --from-literal=admin-token=$(openssl rand -hex 24) \
#	  --from-literal=join-token=$(openssl rand -hex 24)
#	kubectl apply -f deploy/kubernetes/cluster.yaml
#	kubectl rollout status deployment/harepost-updater
#
# Name your image in two places: the updater, which restarts the pods after a change, needs it too.
# Clients use the service harepost. Every node accepts every request.
#
# Generated from deploy/helm/harepost by `make manifests`. Edit only a copy.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: harepost
  labels:
    app.kubernetes.io/name: harepost
spec:
  # A drain takes one node at a time, so the others stay a majority.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: harepost}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: harepost-updater
  labels:
    app.kubernetes.io/name: harepost
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: harepost-updater
  labels:
    app.kubernetes.io/name: harepost
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [harepost]}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: [harepost]}
  - {apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: [harepost-0, harepost-1, harepost-2, harepost-3, harepost-4, harepost-5, harepost-6, harepost-7, harepost-8]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: [harepost-0, harepost-1, harepost-2, harepost-3, harepost-4, harepost-5, harepost-6, harepost-7, harepost-8]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: harepost-updater
  labels:
    app.kubernetes.io/name: harepost
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: harepost-updater}
subjects:
  - {kind: ServiceAccount, name: harepost-updater}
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
# Nodes find each other through this headless service, even before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: harepost-nodes
  labels:
    app.kubernetes.io/name: harepost
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: harepost}
  ports:
    - name: cluster
      port: 7400
      targetPort: cluster
---
# The updater replaces an outdated pod while all others are ready. It is itself ready only while
# all pods are updated and ready, so its rollout ends when theirs does.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: harepost-updater
  labels:
    app.kubernetes.io/name: harepost
spec:
  replicas: 1
  strategy: {type: Recreate}
  # The StatefulSet's change may arrive after this one.
  minReadySeconds: 10
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {app.kubernetes.io/name: harepost-updater}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: harepost-updater
    spec:
      serviceAccountName: harepost-updater
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: updater
          image: harepost:latest # replace with your image, pinned by digest
          args: [cluster, update-pods, harepost]
          readinessProbe:
            httpGet: {path: /readyz, port: 8080}
            periodSeconds: 2
            failureThreshold: 1
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: harepost
  labels:
    app.kubernetes.io/name: harepost
spec:
  serviceName: harepost-nodes
  replicas: 3
  # Start all pods together: a node of a new cluster is not ready without the others.
  podManagementPolicy: Parallel
  # A rolling update continues when the updated node has caught up.
  minReadySeconds: 10
  # Kubernetes would restart a pod while another is down. A partition above all pods leaves the
  # restarts to the updater.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 1000}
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
      # Each pod gets its own machine if there are enough that it may run on. With fewer, pods share
      # one, and its loss stops the cluster.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # or a tainted machine counts as an empty one
          labelSelector:
            matchLabels: {app.kubernetes.io/name: harepost}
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
            - name: HAREPOST_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - {name: HAREPOST_CLUSTER_ADDR, value: ":7400"}
            - {name: HAREPOST_CLUSTER_ADVERTISE, value: "$(HAREPOST_NODE_ID).harepost-nodes:7400"}
            - {name: HAREPOST_JOIN, value: "harepost-0.harepost-nodes:7400,harepost-1.harepost-nodes:7400,harepost-2.harepost-nodes:7400"}
            - {name: HAREPOST_BOOTSTRAP_EXPECT, value: "3"}
            - {name: HAREPOST_CLUSTER_CERT, value: "/certs/$(HAREPOST_NODE_ID).pem"}
            - {name: HAREPOST_CLUSTER_KEY, value: "/certs/$(HAREPOST_NODE_ID)-key.pem"}
            - {name: HAREPOST_CLUSTER_CA, value: "/certs/ca.pem"}
            - name: HAREPOST_JOIN_TOKEN
              valueFrom:
                secretKeyRef:
                  key: join-token
                  name: harepost
            - {name: HAREPOST_MAX_BODY_BYTES_IN_FLIGHT, value: "100663296"}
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
            - {name: cluster, containerPort: 7400}
          # A new node waits for the others. A restarted node replays its log or
          # receives a snapshot.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 450
            periodSeconds: 2
          # Every node is briefly unready during an election. Three failed probes
          # take longer than that.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 3
            periodSeconds: 2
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
            - {name: certs, mountPath: /certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: "harepost-nodes", defaultMode: 288} # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
