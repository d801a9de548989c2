# The target `examples` of the Dockerfile.
image:
  repository: concordat-examples
  # The default is the chart's appVersion.
  tag: ""
  # Applies to all pods but those of `concordat`.
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Passwords and tokens are derived from this text. If empty, the chart generates a random one, which upgrades keep.
seed: ""
# If true, the chart creates no Secrets, because they exist. See the README.
existingSecrets: false

# Each service has a libpq connection string or URL as `database`. The key `password` of its `existingSecret` holds the password.
order:
  replicas: 2
  database: postgresql://orders@shop-postgres/orders
  existingSecret: shop-orders-database
  # A Secret with tls.crt, tls.key and ca.crt for shop-order.NAMESPACE.svc. If empty, the chart or cert-manager creates one.
  tlsSecret: ""
  # As `podDisruptionBudget` of the Concordat chart. By default one pod may be down, and unready pods may always be evicted.
  podDisruptionBudget: {}
  resources: &service
    requests: {cpu: 50m, memory: 64Mi}
    limits: {cpu: "1", memory: 256Mi}
inventory:
  replicas: 2
  database: postgresql://inventory@shop-postgres/inventory
  existingSecret: shop-inventory-database
  tlsSecret: ""
  podDisruptionBudget: {}
  resources: *service
shipping:
  replicas: 1
  database: postgresql://shipping@shop-postgres/shipping
  existingSecret: shop-shipping-database
  # host:port of some brokers, separated by commas.
  brokers: shop-kafka:9092
  resources: *service

# One server with the three databases, for trying out. `helm test` uses its image in any case.
postgres:
  enabled: true
  image: postgres:17
  size: 2Gi
  storageClassName: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {cpu: "2", memory: 1Gi}

# One broker, for trying out.
kafka:
  enabled: true
  image: apache/kafka:4.4.0
  size: 2Gi
  storageClassName: ""
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {cpu: "2", memory: 1Gi}

# The coordinators and the relay. See docs/reference/chart.md.
concordat:
  # The shop creates the Secrets with these names.
  tls:
    existingSecret: shop-certificates
  access:
    existingSecret: shop-callers
    operatorTokenSecret: shop-operator
    viewerTokenSecret: shop-viewer
    groupSecret: shop-group
  test:
    check: true
    # The shop's single PostgreSQL server has no standby and no backups. With your own servers, set this to [].
    accept: [no-standby, no-archive, no-restore-point]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {cpu: "2"}
  metrics:
    services:
      order:
        podLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: order}
        port: https
        tlsHost: "shop-order.{{ .Release.Namespace }}.svc"
      inventory:
        podLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: inventory}
        port: https
        tlsHost: "shop-inventory.{{ .Release.Namespace }}.svc"
      shipping:
        podLabels: {app.kubernetes.io/name: shop, app.kubernetes.io/component: shipping}
        port: metrics
  backup:
    enabled: true
  relay:
    enabled: true
    existingSecret: shop-orders-database
    tokenSecret: shop-relay
    config:
      database:
        conninfo: postgresql://orders@shop-postgres/orders
        password_file: /etc/concordat/secrets/password
      kafka:
        bootstrap_servers: shop-kafka:9092
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {cpu: "1"}
