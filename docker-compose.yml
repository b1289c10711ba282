# The whole system on one machine: five independent lock nodes, MySQL, the shared cache, two instances of the
# service, and optionally Prometheus. The `admin` token of the service is `for-a-machine-of-ones-own`.
#
#   docker compose up -d --wait                      all but Prometheus: http://127.0.0.1:8081 and :8082
#   docker compose --profile metrics up -d --wait    also Prometheus, http://127.0.0.1:9090
#   docker compose up -d --wait mysql cache redis-1 redis-2 redis-3 redis-4 redis-5
#                                                    the servers alone, for an instance or a demo on the host
#
# With Compose 1.29, write `docker-compose` and leave out --wait. The first build of the service's image takes some
# minutes. STOCK_BUILD_TARGET=host uses the program that `cargo build --release -p stock` has built. Freshly started lock
# nodes vote after about 11 seconds. Until then, instances write under row locks.
#
# Ports are published on the loopback address only. The variable beside each port changes it. 0 chooses a free port, which
# `docker compose port stock-1 8080` shows.

# Five independent masters, not a cluster and not replicas. Nothing is evicted, because two clients could then hold the
# same lock. Nothing is written to disk: a restarted node is empty, and does not vote until the longest lease is over.
# 192 MB hold the token counters of about a million names.
x-lock-node: &lock-node
  image: redis:8
  command: ["redis-server", "--save", "", "--appendonly", "no", "--maxmemory", "192mb", "--maxmemory-policy", "noeviction"]
  restart: unless-stopped
  healthcheck:
    test: ["CMD", "redis-cli", "ping"]
    interval: 2s
    timeout: 2s
    retries: 15

# The instances need a token, because other machines can connect to them.
x-stock: &stock
  image: ${STOCK_IMAGE:-stock}
  # The two public tokens apply only if you have set no token of your own. Compose 1 cannot express this condition.
  entrypoint:
    - sh
    - -c
    - |
      if [ "$$STOCK_API_TOKEN" = for-a-machine-of-ones-own ]; then
        if [ -n "$$STOCK_TOKENS" ]; then
          unset STOCK_API_TOKEN
        else
          export STOCK_TOKENS=monitor:for-prometheus-on-this-machine
        fi
      fi
      exec stock "$$@"
    - stock
  command: ["serve"]
  restart: unless-stopped
  # The service writes no files, and needs no privileges. `stock import -` keeps a copy of its input in /tmp.
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  # Checks the database and the lock nodes, from inside the container.
  healthcheck:
    test: ["CMD", "stock", "health"]
    interval: 2s
    timeout: 4s
    retries: 30
  # The time for a graceful shutdown: see STOCK_SHUTDOWN_TIMEOUT.
  stop_grace_period: 60s
  environment:
    DATABASE_URL: mysql://stock@mysql:3306/stock
    DATABASE_PASSWORD: ${MYSQL_PASSWORD:-stock}
    REDLOCK_NODES: redis://redis-1:6379,redis://redis-2:6379,redis://redis-3:6379,redis://redis-4:6379,redis://redis-5:6379
    # Not read from .env, which switches the guard off for trying out.
    REDLOCK_RESTART_GUARD: max-ttl
    STOCK_LOCK_TTL: ${STOCK_LOCK_TTL:-10}
    REDIS_HOST: cache
    STOCK_REPOSITORY: ${STOCK_REPOSITORY:-redlock}
    STOCK_RESIDENT_LAG: ${STOCK_RESIDENT_LAG:-0}
    # Allowed host names, beside localhost and IP addresses. The default tokens are public, so without this list another
    # website could use the service through a browser, under a host name of its own.
    STOCK_HOSTS: ${STOCK_HOSTS:-stock-1,stock-2}
    # The default tokens are for your own machine. Elsewhere set STOCK_API_TOKEN or STOCK_TOKENS: each turns both off.
    # For Prometheus, add monitor:… to STOCK_TOKENS, and write that token in config/token.
    STOCK_API_TOKEN: ${STOCK_API_TOKEN:-for-a-machine-of-ones-own}
    STOCK_TOKENS: ${STOCK_TOKENS:-}
  depends_on: &servers
    mysql:
      condition: service_healthy
    cache:
      condition: service_healthy

services:
  stock-1:
    <<: *stock
    # Only this service builds the image, because two concurrent builds of one tag can fail with "already exists".
    build:
      # The folder with the Dockerfile and the files that it copies.
      context: ${STOCK_BUILD_CONTEXT:-.}
      target: ${STOCK_BUILD_TARGET:-service}
    ports: ["127.0.0.1:${STOCK_1_PORT:-8081}:8080"]
  stock-2:
    <<: *stock
    # Uses the image that stock-1 has built or pulled.
    pull_policy: never
    depends_on:
      <<: *servers
      # Makes Compose build the image before this service looks for it.
      stock-1:
        condition: service_started
    ports: ["127.0.0.1:${STOCK_2_PORT:-8082}:8080"]

  prometheus:
    image: prom/prometheus:v3.17.0
    profiles: ["metrics"]
    restart: unless-stopped
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./config/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./stock/deploy/alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - ./config/token:/run/secrets/stock_token:ro
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "-", "http://127.0.0.1:9090/-/healthy"]
      interval: 5s
      timeout: 3s
      retries: 15

  # Normally only a cache. With STOCK_REPOSITORY=resident it also accepts orders: then nothing may be evicted, and orders
  # that are neither on its disk nor in the database can be lost.
  cache:
    image: redis:8
    command: ["redis-server", "--save", "", "--appendonly", "yes", "--maxmemory-policy", "noeviction"]
    restart: unless-stopped
    ports: ["127.0.0.1:${CACHE_PORT:-6396}:6379"]
    volumes: ["cache-data:/data"]
    healthcheck:
      test: ["CMD", "redis-cli", "ping"]
      interval: 2s
      timeout: 2s
      retries: 15

  redis-1:
    <<: *lock-node
    ports: ["127.0.0.1:${REDIS_1_PORT:-6391}:6379"]
  redis-2:
    <<: *lock-node
    ports: ["127.0.0.1:${REDIS_2_PORT:-6392}:6379"]
  redis-3:
    <<: *lock-node
    ports: ["127.0.0.1:${REDIS_3_PORT:-6393}:6379"]
  redis-4:
    <<: *lock-node
    ports: ["127.0.0.1:${REDIS_4_PORT:-6394}:6379"]
  redis-5:
    <<: *lock-node
    ports: ["127.0.0.1:${REDIS_5_PORT:-6395}:6379"]

  mysql:
    image: mysql:9
    # Every commit reaches the disk before it is answered. This is also the default. The binary log shows statements, so
    # that a restore can stop before a wrong one.
    command: ["mysqld", "--innodb-flush-log-at-trx-commit=1", "--performance-schema=OFF", "--binlog-rows-query-log-events=ON"]
    restart: unless-stopped
    environment:
      MYSQL_DATABASE: stock
      MYSQL_USER: stock
      # These defaults are for your own machine. Elsewhere, set both.
      MYSQL_PASSWORD: ${MYSQL_PASSWORD:-stock}
      MYSQL_ROOT_PASSWORD: ${MYSQL_ROOT_PASSWORD:-root}
    ports: ["127.0.0.1:${MYSQL_PORT:-3307}:3306"]
    volumes: ["mysql-data:/var/lib/mysql"]
    healthcheck:
      # Checks TCP with the service's user, because a server that is still initializing answers on its socket only.
      test: ["CMD-SHELL", "MYSQL_PWD=\"$$MYSQL_PASSWORD\" mysqladmin ping --host=127.0.0.1 --user=stock --silent"]
      interval: 2s
      timeout: 5s
      retries: 60

volumes:
  cache-data:
  mysql-data:
