# Copy this to /etc/concordat/relay.yaml. All settings: concordat-relay --print-config --config FILE
database:
  conninfo: host=localhost dbname=orders user=relay
  # conninfo: mysql://relay@localhost/orders                 # MySQL and MariaDB
  # require_replica: true                                    # with their semi-synchronous replication
  # password_file: /etc/concordat/relay-database-password    # readable by the user concordat-relay
kafka:
  bootstrap_servers: localhost:9092
http:
  address: 127.0.0.1
  port: 9464
