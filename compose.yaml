# The example shop: three nodes, three services with a database each, Kafka and the relay. See docs/operating/compose.md.
#
#   docker compose up      or      podman compose up
#
# It is for trying things out: it has no TLS and no tokens, so its ports are open only to this machine.
#
# Every program waits for what it needs, and no container exits after a task. Implementations of Compose differ in how
# they treat the conditions of depends_on and containers that have exited.
name: concordat

x-check: &check
  interval: 5s
  timeout: 10s
  retries: 3
  start_period: 5m

# One service builds each image, because two builds of one tag collide. No registry has these images.
x-node: &node
  image: concordat:0.10.0
  pull_policy: never
  healthcheck:
    <<: *check
    test: [CMD, /usr/bin/concordat, --server, "http://127.0.0.1:8700", participant, list]

x-node-settings: &node-settings
  CONCORDAT_NODE__CLUSTER_NAME: shop
  CONCORDAT_NODE__MEMBERS: 1,node1:8701,http://node1:8700;2,node2:8701,http://node2:8700;3,node3:8701,http://node3:8700
  CONCORDAT_LOG__PEER_LISTEN: 0.0.0.0:8701
  CONCORDAT_API__INSECURE: "true"
  CONCORDAT_LOGGING__FORMAT: text

x-example: &example
  image: concordat-examples:0.10.0
  pull_policy: never

x-participant-settings: &participant-settings
  SERVICE_LISTEN: 0.0.0.0:8080
  SERVICE_COORDINATORS: http://node1:8700,http://node2:8700,http://node3:8700
  SERVICE_DRAIN_NOTICE_MS: "0" # there is no load balancer

x-database: &database
  image: postgres:17
  command: [postgres, -c, max_prepared_transactions=300, -c, log_checkpoints=off]
  environment:
    POSTGRES_USER: shop
    POSTGRES_PASSWORD: shop
  healthcheck:
    <<: *check
    # By TCP, because the temporary server of the first start also answers on the socket.
    test: [CMD, pg_isready, --host, 127.0.0.1, --username, shop]

services:
  node1:
    <<: *node
    build: .
    environment:
      <<: *node-settings
      CONCORDAT_NODE__ID: "1"
    ports: ["127.0.0.1:${NODE1_PORT:-8700}:8700"]
    volumes: ["node1:/var/lib/concordat"]

  node2:
    <<: *node
    environment:
      <<: *node-settings
      CONCORDAT_NODE__ID: "2"
    ports: ["127.0.0.1:${NODE2_PORT:-8702}:8700"]
    volumes: ["node2:/var/lib/concordat"]

  node3:
    <<: *node
    environment:
      <<: *node-settings
      CONCORDAT_NODE__ID: "3"
    ports: ["127.0.0.1:${NODE3_PORT:-8703}:8700"]
    volumes: ["node3:/var/lib/concordat"]

  order:
    <<: *example
    build: {context: ., target: examples}
    command: [/usr/bin/order-service]
    environment:
      <<: *participant-settings
      SERVICE_ADVERTISE: http://order:8080
      SERVICE_DATABASE: postgresql://shop:shop@order-db/shop
    ports: ["127.0.0.1:${ORDER_PORT:-8710}:8080"]
    depends_on: [order-db, node1, node2, node3]

  inventory:
    <<: *example
    command: [/usr/bin/inventory-service]
    environment:
      <<: *participant-settings
      SERVICE_ADVERTISE: http://inventory:8080
      SERVICE_DATABASE: postgresql://shop:shop@inventory-db/shop
    ports: ["127.0.0.1:${INVENTORY_PORT:-8711}:8080"]
    depends_on: [inventory-db, node1, node2, node3]

  shipping:
    <<: *example
    command: [/usr/bin/shipping-service]
    environment:
      SERVICE_DATABASE: &shipments postgresql://shop:shop@shipping-db/shop
      SERVICE_KAFKA: kafka:9092
    healthcheck:
      <<: *check
      test: [CMD, /usr/bin/concordat, inbox, status, --database, *shipments]
    depends_on: [shipping-db, kafka]

  relay:
    <<: *node
    command: [/usr/bin/concordat-relay]
    environment:
      CONCORDAT_RELAY_DATABASE__CONNINFO: host=order-db dbname=shop user=shop
      CONCORDAT_RELAY_KAFKA__BOOTSTRAP_SERVERS: kafka:9092
      CONCORDAT_RELAY_HTTP__ADDRESS: 0.0.0.0
      CONCORDAT_RELAY_LOG__FORMAT: text
      PGPASSWORD: shop
    healthcheck:
      <<: *check
      test: [CMD, /usr/bin/concordat, --relay, "http://127.0.0.1:9464", outbox, status]
    depends_on: [order-db, kafka]

  order-db:
    <<: *database
    volumes: ["order-db:/var/lib/postgresql/data"]

  inventory-db:
    <<: *database
    volumes: ["inventory-db:/var/lib/postgresql/data"]

  shipping-db:
    <<: *database
    volumes: ["shipping-db:/var/lib/postgresql/data"]

  kafka:
    image: &kafka apache/kafka:4.4.0
    environment:
      KAFKA_NODE_ID: "1"
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://localhost:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: "1"
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0"
      KAFKA_HEAP_OPTS: -Xmx384m
      KAFKA_LOG4J_ROOT_LOGLEVEL: WARN
      KAFKA_LOG4J_LOGGERS: kafka=WARN,org.apache.kafka=WARN
    healthcheck:
      <<: *check
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/9092"]
    volumes: ["kafka:/var/lib/kafka/data"]

  # Creates the topic and prints the addresses. It is also the health check of order and inventory, whose image has no
  # program that could ask them.
  welcome:
    image: *kafka
    command:
      - bash
      - -c
      - |
        trap 'exit 0' TERM INT
        rm -f /tmp/ready
        is_ready() (
          exec 3<>"/dev/tcp/$$1/$$2" && printf 'GET /readyz HTTP/1.1\r\nHost: %s\r\n\r\n' "$$1" >&3 &&
            read -r -t 5 _ status _ <&3 && [[ $$status == 200 ]]
        ) 2>/dev/null
        until (exec 3<>/dev/tcp/kafka/9092) 2>/dev/null && /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 \
            --create --if-not-exists --topic outbox.event.order --partitions 4; do
          sleep 1
        done
        while true; do
          if ! { is_ready order 8080 && is_ready inventory 8080 && is_ready relay 9464; }; then
            rm -f /tmp/ready
          elif [[ ! -e /tmp/ready ]]; then
            echo 'The shop is ready. docs/operating/compose.md shows how to place an order.'
            echo '  console    http://127.0.0.1:${NODE1_PORT:-8700}/console/'
            echo '  order      http://127.0.0.1:${ORDER_PORT:-8710}'
            echo '  inventory  http://127.0.0.1:${INVENTORY_PORT:-8711}'
            touch /tmp/ready
          fi
          sleep 2 & wait
        done
    healthcheck:
      <<: *check
      test: [CMD, test, -e, /tmp/ready]
    depends_on: [order, inventory, shipping, relay]

volumes:
  node1: {}
  node2: {}
  node3: {}
  order-db: {}
  inventory-db: {}
  shipping-db: {}
  kafka: {}
