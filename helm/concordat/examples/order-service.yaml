# A whole release `shop` in the namespace `shop`: three nodes, the order service with its tables and relays, backups and monitoring.
# docs/operating/kubernetes.md explains the values, and lists the database roles and the Secrets `orders-*` that must exist first.
# The service's own tables and its Kafka topic must exist too. This file replaces all values of the release, so add your other services to it.
#
#   helm upgrade --install shop helm/concordat --namespace shop --wait --values order-service.yaml
image:
  repository: REGISTRY/concordat
access:
  services:
    order: order.shop.svc

migrations:
  - name: orders
    database: postgresql://owner@db/orders
    existingSecret: orders-owner
    grants: {service: order_service, relay: order_relay, backup: backup}

relays:
  orders:
    existingSecret: orders-relay
    config:
      database:
        conninfo: postgresql://order_relay@db/orders
        password_file: /etc/concordat/secrets/password
      kafka: {bootstrap_servers: "kafka:9092"}

backup:
  extraContainers:
    # This container needs one --database for each service.
    - name: point
      args: [restore-point, hourly, --strict, --state, /backups/hourly.point, --keep, "24", --database, order=$(ORDERS)]
      env:
        - {name: ORDERS, valueFrom: {secretKeyRef: {name: orders-backup, key: url}}}

# Leave this section out if you do not run the Prometheus Operator.
metrics:
  serviceMonitor: {enabled: true, labels: {release: prometheus}}
  prometheusRule: {enabled: true, labels: {release: prometheus}}
  services:
    order: {podLabels: {app: order}, port: https, tlsHost: order.shop.svc}
    # A consumer needs an entry too, or its alerts cannot fire:
    # shipping: {podLabels: {app: shipping}, port: metrics}

# These objects can also go into your service's own chart.
extraObjects:
  - apiVersion: v1
    kind: Service
    metadata: {name: order}
    spec:
      selector: {app: order}
      ports:
        - {name: https, port: 8080}
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: order}
    spec:
      maxUnavailable: 1
      unhealthyPodEvictionPolicy: AlwaysAllow
      selector: {matchLabels: {app: order}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: order}
    spec:
      # Prepared branches keep their locks while no replica runs.
      replicas: 2
      strategy:
        rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
      selector: {matchLabels: {app: order}}
      template:
        metadata:
          labels: {app: order}
        spec:
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector: {matchLabels: {app: order}}
          containers:
            - name: order
              # The Dockerfile's target `examples` builds this image.
              image: REGISTRY/concordat-examples:VERSION
              command: [/usr/bin/order-service]
              env:
                - {name: SERVICE_NAME, value: order}
                - {name: SERVICE_LISTEN, value: "0.0.0.0:8080"}
                - {name: SERVICE_ADVERTISE, value: "https://order.shop.svc:8080"}
                - {name: SERVICE_COORDINATORS, value: "https://shop.shop.svc:8700"}
                - {name: SERVICE_CA, value: /etc/concordat/ca.crt}
                - {name: SERVICE_CERTIFICATE, value: /etc/concordat/tls.crt}
                - {name: SERVICE_KEY, value: /etc/concordat/tls.key}
                - {name: SERVICE_TOKEN_FILE, value: /etc/concordat/token}
                - {name: SERVICE_SECRET_FILE, value: /etc/concordat/secret}
                - {name: SERVICE_DATABASE, value: "postgresql://order_service@db/orders"}
                - {name: SERVICE_PASSWORD_FILE, value: /etc/database/password}
              ports:
                - {name: https, containerPort: 8080}
              # The service listens only when its database answers, and a restart would not bring that sooner.
              startupProbe:
                httpGet: {path: /livez, port: https, scheme: HTTPS}
                periodSeconds: 2
                timeoutSeconds: 5
                failureThreshold: 900
              livenessProbe:
                httpGet: {path: /livez, port: https, scheme: HTTPS}
                timeoutSeconds: 5
                failureThreshold: 6
              readinessProbe:
                httpGet: {path: /readyz, port: https, scheme: HTTPS}
                periodSeconds: 2
                timeoutSeconds: 3
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 256Mi}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: credentials, mountPath: /etc/concordat, readOnly: true}
                - {name: database, mountPath: /etc/database, readOnly: true}
          volumes:
            - {name: credentials, secret: {secretName: shop-service-order, defaultMode: 0440}}
            - {name: database, secret: {secretName: orders-service, defaultMode: 0440}}
