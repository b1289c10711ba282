# Two instances of the service and five lock nodes. The database and the cache are not included: see the ConfigMap.
#
#   kubectl create secret generic stock --from-literal=DATABASE_PASSWORD=… --from-literal=STOCK_API_TOKEN=…
#   kubectl apply -f kubernetes.yaml

apiVersion: v1
kind: ConfigMap
metadata:
  name: stock
data:
  DATABASE_URL: mysql://stock@mysql/stock
  REDIS_HOST: redis
  REDLOCK_NODES: "redis://lock-node-0.lock-node,redis://lock-node-1.lock-node,redis://lock-node-2.lock-node,\
    redis://lock-node-3.lock-node,redis://lock-node-4.lock-node"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: stock
spec:
  replicas: 2
  selector:
    matchLabels: { app: stock }
  template:
    metadata:
      labels: { app: stock }
    spec:
      # The defaults of STOCK_DRAIN (5 s) and STOCK_SHUTDOWN_TIMEOUT (20 s), and some seconds more.
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: stock
          # Build it with the Dockerfile of the project, and push it to a registry of yours.
          image: stock:0.1.0
          envFrom:
            - configMapRef: { name: stock }
            - secretRef: { name: stock }
          env:
            - { name: STOCK_BIND, value: "0.0.0.0:8080" }
          ports:
            - { name: http, containerPort: 8080 }
          # An instance listens only after migrations and after the waiting orders of an earlier release.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 300
          # Fails only if the process hangs. It does not check the database or the lock nodes, so their outage restarts nothing.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: { cpu: 500m, memory: 128Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
apiVersion: v1
kind: Service
metadata:
  name: stock
spec:
  selector: { app: stock }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: stock
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: stock }
---
# Five independent servers, not a cluster. They keep nothing on disk: a restarted one does not vote for 11 seconds.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lock-node
spec:
  serviceName: lock-node
  replicas: 5
  podManagementPolicy: Parallel
  # An update restarts the next node only when the last one votes again.
  minReadySeconds: 15
  selector:
    matchLabels: { app: lock-node }
  template:
    metadata:
      labels: { app: lock-node }
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      # The nodes run on different machines if possible, so that a lost machine costs only one vote.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: lock-node }
      containers:
        - name: redis
          image: redis:8
          # Below the limit of the container, so that a full node refuses new locks and is not killed.
          args: ["--save", "", "--appendonly", "no", "--maxmemory", "192mb", "--maxmemory-policy", "noeviction", "--protected-mode", "no"]
          ports:
            - { name: redis, containerPort: 6379 }
          readinessProbe:
            exec: { command: [redis-cli, ping] }
            periodSeconds: 2
          resources:
            requests: { cpu: 250m, memory: 64Mi }
            limits: { memory: 256Mi }
---
apiVersion: v1
kind: Service
metadata:
  name: lock-node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: lock-node }
  ports:
    - { name: redis, port: 6379 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lock-node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: lock-node }
