group: {enabled: false}
networkPolicy:
  relayClients: [{podSelector: {matchLabels: {app: prometheus}}}]
metrics:
  serviceMonitor: {enabled: true}
  prometheusRule: {enabled: true}
  dashboards: {enabled: true}
relay:
  config: {kafka: {bootstrap_servers: "kafka:9092"}}
relays:
  orders:
    config: {database: {conninfo: host=db dbname=orders}}
  orders-old:
    replicas: 0
    config: {database: {conninfo: "mysql://relay@old/orders"}}
