# Whatever can be switched on.
commonLabels: {example.com/cost-center: "4711"}
commonAnnotations: {example.com/owner: money}
tls:
  issuerRef: {name: company, kind: ClusterIssuer}
  phase: prefer
acceptUnencryptedTraffic: true
access: {existingSecret: callers, operatorTokenSecret: operator, groupSecret: group, viewerTokenSecret: viewer}
listenAddress: "[::]"
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}, spec: {ipFamilyPolicy: PreferDualStack}}
ingress:
  enabled: true
  className: nginx
  host: transactions.example.com
  tlsSecret: transactions
  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}
httpRoute:
  enabled: true
  parentRefs: [{name: public, namespace: gateways}]
  hostnames: [transactions.example.com]
  caConfigMap: authority
storage: {storageClassName: fast, size: 20Gi, labels: {backup: nightly}, annotations: {example.com/keep: 30d}}
migrations:
  - {name: orders, database: host=db dbname=orders user=owner, existingSecret: orders-owner}
probes: {readiness: {periodSeconds: 1}}
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app.kubernetes.io/name: concordat}}}
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}]}}}
nodeSelector: {pool: money}
tolerations: [{key: money, operator: Exists}]
priorityClassName: important
serviceAccountName: concordat
imagePullSecrets: [{name: registry}]
podAnnotations: {example.com/team: money}
podLabels: {team: money}
podSpec: {runtimeClassName: gvisor, hostAliases: [{ip: 10.0.0.1, hostnames: [ledger]}]}
containerSecurityContext: {privileged: false}
extraEnv: [{name: TZ, value: UTC}]
extraEnvFrom: [{secretRef: {name: more}}]
extraVolumes: [{name: more, emptyDir: {}}]
extraVolumeMounts: [{name: more, mountPath: /more}]
extraContainers:
  - name: logs
    image: logs:1
    resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {cpu: 10m, memory: 16Mi}}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
jobs:
  priorityClassName: urgent
  podAnnotations: {sidecar.istio.io/inject: "false"}
  extraEnv: [{name: TZ, value: UTC}]
networkPolicy:
  clients: [{podSelector: {matchLabels: {app: shop}}}]
  relayClients: [{podSelector: {matchLabels: {app: prometheus}}}]
  extraIngress: [{ports: [{port: 15008}]}]
  egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8}}]}]
metrics:
  serviceMonitor: {enabled: true, labels: {release: prometheus}, endpoint: {scrapeTimeout: 10s}}
  prometheusRule: {enabled: true, labels: {release: prometheus}}
  dashboards: {enabled: true}
relay:
  enabled: true
  existingSecret: relay
  tls: true
  config:
    database: {conninfo: host=db dbname=orders user=relay, password_file: /etc/concordat/secrets/password}
    kafka: {bootstrap_servers: "kafka:9092"}
  podLabels: {team: events}
  extraVolumes: [{name: authority, configMap: {name: authority}}]
  extraVolumeMounts: [{name: authority, mountPath: /authority}]
relays:
  payments:
    replicas: 1
    config: {database: {conninfo: host=db dbname=payments user=relay}}
backup: {enabled: true, schedule: "@daily", timeZone: Europe/Berlin, keep: 7, storageClassName: elsewhere}
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: "{{ .Release.Name }}-more"}
    data: {region: north}
