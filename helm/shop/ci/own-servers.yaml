# Databases and brokers that exist. Each Secret has the key `password`.
postgres: {enabled: false}
kafka: {enabled: false}
order: {database: "postgresql://orders@db.example.com/orders?sslmode=require", existingSecret: orders-login}
inventory: {database: "postgresql://inventory@db.example.com/inventory?sslmode=require", existingSecret: inventory-login}
shipping: {database: "postgresql://shipping@db.example.com/shipping?sslmode=require", existingSecret: shipping-login, brokers: "kafka.example.com:9092"}
concordat:
  test: {accept: []}
  relay:
    existingSecret: orders-login
    config:
      database: {conninfo: "postgresql://orders@db.example.com/orders?sslmode=require"}
      kafka: {bootstrap_servers: "kafka.example.com:9092"}
