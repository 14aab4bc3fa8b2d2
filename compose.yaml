# Kafka, ZooKeeper and three nodes that run payments.ts from this folder: docs/operate/deploying.md has a module to try,
# then `openssl rand -hex 32 > admin-token`, the same for `cell-secret`, and `docker compose up --build`.
# Kafka and ZooKeeper are one server each here, for trying it out; in earnest use yours.
# With `--profile kafka-alone`, the nodes k1 to k3 run instead, and no ZooKeeper.

x-node: &node
  # Without `image`, each node gets a tag of its own. Builds that write one tag at the same time can fail.
  # "" is the profile that holds when none is chosen.
  profiles: ["", zookeeper]
  build: { context: ., target: executable }
  # Read-only: a node writes to its data volume and nowhere else.
  read_only: true
  command: ["run", "/tasks/payments.ts"]
  # The module of docs/operate/deploying.md keeps its payments here: one volume for all nodes.
  # Each node also has a lock file here, with which it proves after a crash that its last process is dead.
  working_dir: /data
  volumes:
    - .:/tasks:ro # the modules, the node_modules folder beside them, the token and the secret
    - bank:/data
  # A node stops by itself if handlers hang for too long; somebody must start it again.
  restart: unless-stopped
  # A node that is told to stop first lets its handlers end. The log says how long this can take.
  stop_grace_period: 100s
  depends_on:
    kafka: { condition: service_healthy }
    zookeeper: { condition: service_healthy }
  healthcheck:
    # The image's own asks whether the node lives; this one, whether it takes part, so that `up --wait` waits for a cell.
    test: ["CMD", "/usr/local/bin/vouch", "health", "--ready"]
    interval: 5s
    timeout: 5s
    start_period: 60s
    retries: 6

x-node-on-kafka: &node-on-kafka
  <<: *node
  profiles: [kafka-alone]
  depends_on:
    kafka: { condition: service_healthy }

x-environment: &environment
  KAFKA_BROKERS: kafka:9092
  KAFKA_GROUP_ID: payments
  VOUCH_CELL: payments
  VOUCH_PEER_LISTEN: 0.0.0.0:7400
  # Only those who have this secret can join the cell, or read what the nodes tell each other.
  VOUCH_CELL_SECRET_FILE: /tasks/cell-secret
  VOUCH_HTTP_LISTEN: 0.0.0.0:7480
  # Without this token, callers get only the probes and the metrics.
  VOUCH_ADMIN_TOKEN_FILE: /tasks/admin-token

services:
  n1:
    <<: *node
    environment: { <<: *environment, ZOOKEEPER_CONNECT: "zookeeper:2181", VOUCH_NODE_ID: n1, VOUCH_ADVERTISE_HOST: n1 }
    ports: ["127.0.0.1:7481:7480"]
  n2:
    <<: *node
    environment: { <<: *environment, ZOOKEEPER_CONNECT: "zookeeper:2181", VOUCH_NODE_ID: n2, VOUCH_ADVERTISE_HOST: n2 }
    ports: ["127.0.0.1:7482:7480"]
  n3:
    <<: *node
    environment: { <<: *environment, ZOOKEEPER_CONNECT: "zookeeper:2181", VOUCH_NODE_ID: n3, VOUCH_ADVERTISE_HOST: n3 }
    ports: ["127.0.0.1:7483:7480"]

  k1:
    <<: *node-on-kafka
    environment: { <<: *environment, VOUCH_COORDINATOR: kafka, VOUCH_NODE_ID: k1, VOUCH_ADVERTISE_HOST: k1 }
    ports: ["127.0.0.1:7481:7480"]
  k2:
    <<: *node-on-kafka
    environment: { <<: *environment, VOUCH_COORDINATOR: kafka, VOUCH_NODE_ID: k2, VOUCH_ADVERTISE_HOST: k2 }
    ports: ["127.0.0.1:7482:7480"]
  k3:
    <<: *node-on-kafka
    environment: { <<: *environment, VOUCH_COORDINATOR: kafka, VOUCH_NODE_ID: k3, VOUCH_ADVERTISE_HOST: k3 }
    ports: ["127.0.0.1:7483:7480"]

  kafka:
    image: apache/kafka:4.1.0
    restart: unless-stopped
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_NUM_PARTITIONS: 6
      KAFKA_LOG_DIRS: /var/lib/kafka/data
    volumes: ["kafka:/var/lib/kafka/data"]
    healthcheck:
      test: ["CMD", "/opt/kafka/bin/kafka-broker-api-versions.sh", "--bootstrap-server", "kafka:9092"]
      interval: 5s
      timeout: 10s
      retries: 12

  zookeeper:
    image: zookeeper:3.9.3
    profiles: ["", zookeeper]
    restart: unless-stopped
    environment: { ZOO_TICK_TIME: 2000 }
    # The image keeps snapshots in /data, and every change since the last one in /datalog.
    volumes: ["zookeeper:/data", "zookeeper-log:/datalog"]
    healthcheck:
      test: ["CMD", "zkServer.sh", "status"]
      interval: 5s
      timeout: 5s
      retries: 12

volumes: { bank, kafka, zookeeper, zookeeper-log }
