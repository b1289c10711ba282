# Two instances of the service and five lock nodes. The database and the cache are not included: see the ConfigMap.
#
#   kubectl create secret generic stock --from-literal=DATABASE_PASSWORD=… \
#     --from-literal=STOCK_TOKENS=read:…,order:…,admin:…
#   kubectl create secret generic stock-monitor --from-literal=token=$(openssl rand -hex 16)
#   kubectl create secret generic lock-node --from-literal=password=$(openssl rand -hex 16)
#   kubectl apply -f kubernetes.yaml
#
# Prometheus needs only the secret `stock-monitor`: see pod-monitor.yaml. The password of the lock nodes is a part of
# URLs, so it may have only letters and digits.

apiVersion: v1
kind: ConfigMap
metadata:
  name: stock
data:
  DATABASE_URL: mysql://stock@mysql/stock
  REDIS_HOST: redis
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
      # The defaults of STOCK_DRAIN (5 s) and STOCK_SHUTDOWN_TIMEOUT (20 s), and 10 s to release the locks.
      terminationGracePeriodSeconds: 40
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: stock
          # Build it with the Dockerfile of the project, and push it to a registry of yours.
          image: stock:0.3.0
          envFrom:
            - configMapRef: { name: stock }
            - secretRef: { name: stock }
          env:
            - { name: STOCK_BIND, value: "0.0.0.0:8080" }
            - name: SHOP_TOKENS
              valueFrom:
                secretKeyRef: { name: stock, key: STOCK_TOKENS }
            - name: MONITOR_TOKEN
              valueFrom:
                secretKeyRef: { name: stock-monitor, key: token }
            - { name: STOCK_TOKENS, value: "$(SHOP_TOKENS),monitor:$(MONITOR_TOKEN)" }
            - name: NODE_PASSWORD
              valueFrom:
                secretKeyRef: { name: lock-node, key: password }
            - name: REDLOCK_NODES
              value: "redis://:$(NODE_PASSWORD)@lock-node-0.lock-node,redis://:$(NODE_PASSWORD)@lock-node-1.lock-node,\
                redis://:$(NODE_PASSWORD)@lock-node-2.lock-node,redis://:$(NODE_PASSWORD)@lock-node-3.lock-node,\
                redis://:$(NODE_PASSWORD)@lock-node-4.lock-node"
          ports:
            - { name: http, containerPort: 8080 }
          # /healthz also answers during migrations, while /readyz keeps requests away.
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 300
          # Fails only if the process hangs. It does not check the database or the lock nodes, so their outage restarts nothing.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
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
          # `stock import -` keeps a copy of its input there.
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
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
          args: ["--save", "", "--appendonly", "no", "--maxmemory", "192mb", "--maxmemory-policy", "noeviction",
            "--requirepass", "$(REDISCLI_AUTH)"]
          env:
            # redis-cli reads this variable, too.
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: { name: lock-node, key: password }
          ports:
            - { name: redis, containerPort: 6379 }
          # A node is ready when it votes. So neither an update nor the drain of a machine takes the next node before that.
          # Redis counts whole seconds, which adds two to the restart guard. With a STOCK_LOCK_TTL above 10, wait for that
          # time and four seconds.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - test "$(redis-cli info server | sed -n 's/^uptime_in_seconds:\([0-9]*\).*/\1/p')" -ge 13
            periodSeconds: 2
            timeoutSeconds: 2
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
  # Instances connect to a node during its restart guard.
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
---
# Only the instances reach the lock nodes. The network plugin of the cluster must support such policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lock-node
spec:
  podSelector:
    matchLabels: { app: lock-node }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: stock }
      ports:
        - { protocol: TCP, port: 6379 }
