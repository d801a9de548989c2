# Nodes of the group: 1, 3 or 5, or 0 to pause it. The group follows this number, see `resize`.
replicas: 3
group:
  # False: the release has only relays.
  enabled: true

image:
  # An image with concordatd, concordat and concordat-relay in /usr/bin, e.g. made by the Dockerfile.
  repository: concordat
  # Empty: the chart's appVersion.
  tag: ""
  # "sha256:…", used instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Replaces the name of the release in the names of all objects.
nameOverride: ""
# The same; wins over nameOverride.
fullnameOverride: ""
# Labels of every object and every pod.
commonLabels: {}
# Annotations of every object and every pod.
commonAnnotations: {}
# Name of the cluster; nodes of another name are refused. Empty: the release's name.
clusterName: ""
# 6 raises an upgraded group to that level, which ends the way back. Needs an image from 0.6.0 on.
level: ""

# Certificates for localhost and the nodes' six services. By default they come from access.generate or access.initSecret.
tls:
  # A secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # Or let cert-manager make them: its issuer, e.g. {name: company, kind: ClusterIssuer}.
  issuerRef: {}
  # More host names or IPv4 addresses for the certificate of access.generate, e.g. that of a load balancer.
  extraHosts: []
  # Generated certificates and those of cert-manager also name the hosts in this domain.
  clusterDomain: cluster.local
  # True: cert-manager's certificate names *.NAMESPACE.svc instead. Empty: as before the upgrade.
  wildcard: ""
  # Switches TLS on in a running release, with one upgrade for each phase: accept, prefer, require (docs/operating/kubernetes-operations.md). Empty: require.
  phase: ""
# Without certificates nothing between clients, nodes and participants is encrypted. The chart then requires true.
# Use it only in a trusted network.
acceptUnencryptedTraffic: false

# Callers and their roles.
access:
  # True: the chart generates certificates, tokens and the cluster secret, keeps them in upgrades, and sets api.enforce_owners and participants.protect_names. Not for Argo CD.
  generate: false
  # The services for which it generates the Secret RELEASE-service-NAME, each with its host or a list of hosts, e.g. {order: order.shop.svc}.
  services: {}
  # Instead of `generate`: a Secret with a node's folder of `concordat init`. It also sets api.enforce_owners and participants.protect_names.
  initSecret: ""
  # Instead of both: a secret whose key `access` is the access file of docs/reference/api.md.
  existingSecret: ""
  # A secret whose key `token` is an operator's token. `helm test`, backups and the jobs of `resize` use it.
  operatorTokenSecret: ""
  # A secret whose key `token` is a viewer's token, without a line break at its end. Prometheus uses it.
  viewerTokenSecret: ""
  # A secret whose key `secret` is the group's, of which each participant is shown its own (docs/guides/participants.md).
  groupSecret: ""

# What `helm test` does after it has sent a transaction through every node.
test:
  # Whether it runs `concordat check`. Empty: only with access.generate or access.initSecret.
  check: ""
  # Guarantees or conditions that the test accepts, e.g. [no-standby]. config.check.accept also applies to the alert.
  accept: []

# More settings of concordatd by section, as in docs/reference/concordatd.yaml, e.g. {transactions: {default_timeout: 10s}}.
config: {}

# Address on which nodes and relays listen. "[::]" serves IPv6 and IPv4, for pods with only IPv6 addresses or with both.
listenAddress: 0.0.0.0
ports:
  # The REST API.
  api: 8700
  # Between the nodes.
  peer: 8701

# The service for clients.
service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  annotations: {}
  # More members of its spec, e.g. {ipFamilyPolicy: PreferDualStack} or {loadBalancerClass: internal}.
  spec: {}

# Access from outside the cluster. With certificates the controller must speak https to the service; see its annotations.
ingress:
  enabled: false
  className: ""
  annotations: {}
  host: ""
  # A secret with the certificate for that host.
  tlsSecret: ""

# Access from outside the cluster by the Gateway API.
httpRoute:
  enabled: false
  annotations: {}
  # The gateways, e.g. {name: public, namespace: gateways, sectionName: https}.
  parentRefs: []
  hostnames: []
  # Longest time for an answer; a submission may wait for a minute. Empty for a Gateway API before 1.2.
  timeout: 75s
  # A config map whose key `ca.crt` holds the authority of the nodes' certificates. A BackendTLSPolicy (Gateway API 1.4) then
  # makes the gateway speak https to the service.
  caConfigMap: ""

# The decision log. Its disk must honour fsync.
storage:
  # Size of new volumes. An upgrade does not change those that exist: docs/operating/kubernetes-operations.md says how they grow.
  size: 10Gi
  # Empty: the cluster's default.
  storageClassName: ""
  # Labels of the claims, e.g. for backups.
  labels: {}
  # Annotations of the claims.
  annotations: {}
  retention:
    # What `helm uninstall` does with the volumes: Retain or Delete.
    whenDeleted: Retain
    # Ignored: volumes stay when the number of pods falls.
    whenScaled: ""

backup:
  enabled: false
  # In cron's syntax.
  schedule: "17 * * * *"
  # Empty: that of the cluster, usually UTC.
  timeZone: ""
  # How many dated backups stay.
  keep: 24
  # Empty: the chart makes the claim RELEASE-backups, and never deletes it.
  existingClaim: ""
  size: 10Gi
  storageClassName: ""
  # A shell, which checks the volume.
  image: busybox:1.37
  # A backup is held in memory.
  memoryLimit: 1Gi
  # Containers that run after each backup, and see /backups.
  extraContainers: []
restore:
  # A backup for a release without volumes. No node runs meanwhile. Prefer recover.sh.
  file: ""

# Who adds nodes to the group and removes them when the number of pods changes.
resize:
  # nodes: every node asks Kubernetes for that number, so it does not matter who changes it. jobs: an upgrade runs two jobs, and nothing else
  # may change the number; for namespaces in which the chart can make no Role, and not for Argo CD.
  by: nodes
  # Of the jobs: say false for the upgrade that repairs a group of which no node answers.
  enabled: true
  # Of the jobs: how long they try.
  waitSeconds: 300

# Databases of services whose tables for transactions are made, and brought up to date after each upgrade, by
# `concordat schema apply`. Each has a name, a libpq connection string as `database` for the owner of the tables, and a secret
# with the key `password` as `existingSecret`. Its optional `grants` names the roles for `--grant`, e.g. {service: shop, relay: relay}.
migrations: []

resources:
  requests:
    cpu: 500m
    memory: 512Mi
  limits:
    memory: 1Gi

# How long a pod that stops still takes requests, until services and proxies have noticed.
drainNotice: 5s
# The chart raises it to what a node needs: drainNotice, node.drain_deadline and node.leave_deadline.
terminationGracePeriodSeconds: 30
# OnDelete lets an upgrade repair a pod that is not ready, without stopping another one.
updateStrategy:
  type: RollingUpdate
# Limits how many nodes a drain may stop at once.
podDisruptionBudget:
  enabled: true
  # A number or a percentage. A majority of the nodes must keep running.
  maxUnavailable: 1
  # If set, it replaces maxUnavailable.
  minAvailable: ""
  # AlwaysAllow also evicts unready nodes, although they may still vote.
  unhealthyPodEvictionPolicy: IfHealthyBudget
# What differs from the chart's own probes, e.g. {readiness: {periodSeconds: 1}}.
probes:
  startup: {}
  liveness: {}
  readiness: {}

# True where the platform chooses user and group (OpenShift).
omitUserIds: false
# What differs from the chart's own security context of all pods.
podSecurityContext: {}
# What differs from the chart's own security context of all containers.
containerSecurityContext: {}
# For all pods, unless `relay` or `jobs` has its own.
nodeSelector: {}
# For all pods, unless `relay` or `jobs` has its own.
tolerations: []
# For all pods, unless `relay` or `jobs` has its own.
priorityClassName: ""
# For all pods, unless `relay` or `jobs` has its own. Empty: the chart makes the account RELEASE-node for nodes that ask Kubernetes.
serviceAccountName: ""

# Replaces the chart's preference for one node on each machine.
affinity: {}
# Replaces the chart's preference for an even spread over zones.
topologySpreadConstraints: []
# Annotations of the nodes' pods.
podAnnotations: {}
# Labels of the nodes' pods.
podLabels: {}
# More members of the pods' spec, e.g. {runtimeClassName: gvisor, dnsPolicy: Default}.
podSpec: {}
# Environment variables.
extraEnv: []
# Secrets and config maps whose keys become environment variables.
extraEnvFrom: []
# More volumes, e.g. of secrets.
extraVolumes: []
# Where the container sees them.
extraVolumeMounts: []
# More containers beside the chart's own.
extraContainers: []

# Pods that run one command: the jobs of `migrations`, `backup` and `resize`, and `helm test`.
jobs:
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
    limits:
      cpu: 500m
      memory: 128Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""
  # Rules for where these pods run.
  affinity: {}
  podAnnotations: {}
  podLabels: {}
  podSpec: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  # Containers that end by themselves. A sidecar belongs into podSpec.initContainers with restartPolicy: Always, or the job never ends.
  extraContainers: []

networkPolicy:
  enabled: true
  # Clients that may call the API, as peers of a NetworkPolicy, e.g. podSelector: {matchLabels: {app: shop}}. Empty: all.
  clients: []
  # Clients that may call the relay's endpoint. Empty: all.
  relayClients: []
  # More rules for connections to nodes and relays, e.g. for the port of a service mesh: {ports: [{port: 15008}]}.
  extraIngress: []
  # Rules for connections from all pods of the chart, e.g. to participants, databases and brokers. They always reach each other
  # and name servers, and nodes reach the ports 443 and 6443, where the API server of Kubernetes is. Empty: the chart does not restrict them.
  egress: []

metrics:
  # For the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 15s
    # What your Prometheus selects monitors by, e.g. {release: prometheus}.
    labels: {}
    # More members of the endpoint of the nodes, e.g. {scrapeTimeout: 10s}.
    endpoint: {}
    # More members of the endpoint of the relays.
    relayEndpoint: {}
  prometheusRule:
    enabled: false
    # What your Prometheus selects rules by.
    labels: {}
    # A page with a chapter for each alert.
    runbookUrl: docs/operating/trouble.md
    relayRunbookUrl: docs/operating/relay.md
  # Config maps with Grafana dashboards, for its sidecar.
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"

# One relay for the outbox of one PostgreSQL, MySQL or MariaDB database.
relay:
  enabled: false
  # Instances, which share the keys of the outbox. 0 pauses them.
  replicas: 2
  # Settings of concordat-relay by section (database, kafka, pipeline, lease, envelope, policy, http, tracing, log).
  config: {}
  # A secret whose keys become files below /etc/concordat/secrets, for *_file settings.
  existingSecret: ""
  # A secret whose key `token` protects repairs. Empty: access.generate creates one.
  tokenSecret: ""
  port: 9464
  # Whether its endpoint speaks TLS. Empty: only with access.generate, and without tls.existingSecret.
  tls: ""
  # Its own certificate, unless the chart or cert-manager issues one.
  tlsSecret: ""
  # Alert when the oldest message has waited for so long.
  lagAlertSeconds: 60
  # As for the nodes, but the default policy is AlwaysAllow, so that relays without their broker do not block a drain.
  podDisruptionBudget: {}
  resources:
    requests:
      cpu: 250m
      memory: 128Mi
    limits:
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""
  # Rules for where these pods run.
  affinity: {}
  # Replaces the chart's preference for one relay on each machine.
  topologySpreadConstraints: []
  podAnnotations: {}
  podLabels: {}
  podSpec: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
# More relays by name. Each has the values of `relay`, which are its defaults.
relays: {}

# More objects of the release, e.g. an ExternalSecret. They may contain templates.
extraObjects: []

# Set by charts that have this one as a dependency; nothing here reads it.
global: {}
