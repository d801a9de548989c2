# The number of coordinator nodes: 1, 3 or 5, or 0 to pause the cluster. Nodes are added and removed to match it; see `resize`.
replicas: 3
group:
  # Whether to run coordinator nodes. If false, the release has only relays.
  enabled: true

image:
  # An image with concordatd, concordat and concordat-relay in /usr/bin, such as the one that the Dockerfile builds.
  repository: concordat
  # The default is the chart's appVersion. The chart needs 0.9.0 or later.
  tag: ""
  # "sha256:…", used instead of the tag.
  digest: ""
  # When Kubernetes pulls the image.
  pullPolicy: IfNotPresent
# Secrets with the credentials for a private registry.
imagePullSecrets: []

# Replaces the name of the release in the names of all objects.
nameOverride: ""
# Like nameOverride, and takes precedence over it.
fullnameOverride: ""
# Labels of every object and every pod.
commonLabels: {}
# Annotations of every object and every pod.
commonAnnotations: {}
# The name of the Concordat cluster. Nodes reject peers with a different name. The default is the release's name.
clusterName: ""
# Ignored, because a leader of 0.10.0 or later raises the feature level itself.
level: ""

# TLS certificates, which must cover localhost and the nodes' six Services. By default they come from access.generate or access.initSecret.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # The issuer with which cert-manager creates the certificates instead, e.g. {name: company, kind: ClusterIssuer}.
  issuerRef: {}
  # More host names or IPv4 addresses for the certificate of access.generate, e.g. that of a load balancer.
  extraHosts: []
  # Generated certificates and those of cert-manager also name the hosts in this domain.
  clusterDomain: cluster.local
  # If true, cert-manager's certificate names *.NAMESPACE.svc instead of each Service. If empty, an upgrade keeps the current choice.
  wildcard: ""
  # Enables TLS in a running release. Upgrade once for each phase: accept, prefer, then require, which is the default. See
  # docs/operating/kubernetes-operations.md.
  phase: ""
# Must be true to install without certificates. Traffic is then unencrypted, and without tokens every client is an operator, so use it only in a
# trusted network.
acceptUnencryptedTraffic: false

# Callers and their roles.
access:
  # Whether the chart generates certificates, tokens and the cluster secret, which upgrades keep. If empty, it does so unless the values name
  # certificates or Secrets of `access`, set acceptUnencryptedTraffic, or have no nodes.
  generate: ""
  # The services for which it generates the Secret RELEASE-service-NAME, each with its host or a list of hosts, e.g. {order: order.shop.svc}.
  services: {}
  # The namespace of each service that runs in another one, e.g. {order: team}. It gets a copy of the service's Secret.
  copyTo: {}
  # If true, the nodes require no token, so every client is an operator. It closes an open release in steps, and allows certificates without tokens.
  notYetRequired: false
  # Instead of `generate`: a Secret with a node's folder of `concordat init`.
  initSecret: ""
  # Instead of `generate` or `initSecret`: a Secret whose key `access` is the access file (docs/operating/security.md).
  existingSecret: ""
  # A Secret whose key `token` is an operator's token. `helm test`, backups and the jobs of `resize` use it.
  operatorTokenSecret: ""
  # A Secret whose key `token` is a viewer's token, without a line break at its end. Prometheus uses it.
  viewerTokenSecret: ""
  # A Secret whose key `secret` is the cluster secret, from which each participant's secret is derived (docs/guides/participants.md).
  groupSecret: ""

# What `helm test` does after it has sent a transaction through every node.
test:
  # Whether it runs `concordat check`. If empty, it does so only with access.generate or access.initSecret.
  check: ""
  # Guarantees or conditions that the test accepts, e.g. [no-standby]. config.check.accept also applies to the alert.
  accept: []

# More settings of concordatd by section, as in docs/reference/concordatd.yaml, e.g. {transactions: {default_timeout: 10s}}.
config: {}

# Address on which nodes and relays listen. "[::]" serves IPv6 and IPv4, for pods with only IPv6 addresses or with both.
listenAddress: 0.0.0.0
ports:
  # The port of the HTTP API.
  api: 8700
  # The port for Raft traffic between the nodes.
  peer: 8701

# The service for clients.
service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  annotations: {}
  # More fields of its spec, e.g. {ipFamilyPolicy: PreferDualStack} or {loadBalancerClass: internal}.
  spec: {}

# An Ingress for clients outside Kubernetes. If the nodes use TLS, set the annotations that make your controller connect with HTTPS.
ingress:
  enabled: false
  className: ""
  annotations: {}
  host: ""
  # A Secret with the certificate for that host.
  tlsSecret: ""

# A Gateway API route for clients outside Kubernetes.
httpRoute:
  enabled: false
  annotations: {}
  # The gateways, e.g. {name: public, namespace: gateways, sectionName: https}.
  parentRefs: []
  hostnames: []
  # The request timeout, which must allow for submissions that wait a minute. Leave it empty for a Gateway API before 1.2.
  timeout: 75s
  # A ConfigMap whose key `ca.crt` holds the CA of the nodes' certificates. A BackendTLSPolicy (Gateway API 1.4) then makes the gateway
  # connect with HTTPS.
  caConfigMap: ""

# The decision log. Its disk must honour fsync.
storage:
  # The size of new volumes. An upgrade does not resize existing ones; see docs/operating/kubernetes-operations.md.
  size: 10Gi
  # If empty, Kubernetes uses its default storage class.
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
  # Whether a CronJob backs up the cluster's state. If empty, it does so if the chart generates the credentials.
  enabled: ""
  # When backups run, in cron syntax.
  schedule: "17 * * * *"
  # The time zone of the schedule. The default is that of Kubernetes, usually UTC.
  timeZone: ""
  # The number of dated backups to keep.
  keep: 24
  # The volume claim for backups. If empty, the chart creates RELEASE-backups, and never deletes it.
  existingClaim: ""
  # The size of the claim that the chart creates.
  size: 10Gi
  # If empty, it is the nodes' storage class. With `enabled: true`, it is the default class of Kubernetes instead.
  storageClassName: ""
  # An image with a shell, which is used to check the volume.
  image: busybox:1.37
  # The memory limit of the backup job. A whole backup must fit in it.
  memoryLimit: 1Gi
  # Containers that run after each backup, and see /backups.
  extraContainers: []
restore:
  # The backup to restore into a release that has no volumes. No node runs while this is set. Prefer the script recover.sh.
  file: ""

# How nodes are added to and removed from the cluster when the number of pods changes.
resize:
  # With `nodes`, every node reads the number of pods from Kubernetes, so any tool may change it. With `jobs`, a Helm upgrade runs two jobs,
  # and nothing else may change the number. Use `jobs` where the chart may not create a Role, but not with Argo CD.
  by: nodes
  # Whether those jobs run. Set it to false for an upgrade that repairs a cluster in which no node answers.
  enabled: true
  # How long those jobs keep trying.
  waitSeconds: 300

# Service databases in which `concordat schema apply` creates Concordat's tables, and updates them in each upgrade. Each entry has a
# `name`, a libpq connection string for the tables' owner as `database`, and a Secret with the key `password` as `existingSecret`. The
# optional `grants` names the roles for `--grant`, e.g. {service: shop, relay: relay}.
migrations: []

resources:
  requests:
    cpu: 500m
    memory: 512Mi
  limits:
    memory: 1Gi

# How long a stopping pod still accepts requests, so that Services and proxies have time to notice.
drainNotice: 5s
# How long a pod may take to stop. The chart raises it to cover drainNotice, node.drain_deadline and node.leave_deadline.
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
# Overrides for the chart's probes, e.g. {readiness: {periodSeconds: 1}}.
probes:
  startup: {}
  liveness: {}
  readiness: {}

# Set it to true if the platform assigns user and group ids, as OpenShift does.
omitUserIds: false
# Overrides for the chart's security context of all pods.
podSecurityContext: {}
# Overrides for the chart's security context of all containers.
containerSecurityContext: {}
# Applies to all pods, unless `relay` or `jobs` has its own.
nodeSelector: {}
# Applies to all pods, unless `relay` or `jobs` has its own.
tolerations: []
# Applies to all pods, unless `relay` or `jobs` has its own.
priorityClassName: ""
# Applies to all pods, unless `relay` or `jobs` has its own. If empty, the chart creates the account RELEASE-node for nodes that ask Kubernetes.
serviceAccountName: ""

# Replaces the chart's preference for one node on each machine.
affinity: {}
# Replaces the chart's preference for an even spread over zones.
topologySpreadConstraints: []
# Annotations of the nodes' pods.
podAnnotations: {}
# Labels of the nodes' pods.
podLabels: {}
# More fields of the pods' spec, e.g. {runtimeClassName: gvisor, dnsPolicy: Default}.
podSpec: {}
# Environment variables.
extraEnv: []
# Secrets and config maps whose keys become environment variables.
extraEnvFrom: []
# More volumes, e.g. of secrets.
extraVolumes: []
# Where the container mounts those volumes.
extraVolumeMounts: []
# More containers beside the chart's own.
extraContainers: []

# Pods that run one command: the jobs of `migrations`, `backup`, `resize` and `access.generate`, and `helm test`.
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
  # More containers, which must exit on their own. Put a sidecar in podSpec.initContainers with restartPolicy: Always, or the job never
  # ends.
  extraContainers: []

networkPolicy:
  enabled: true
  # Clients that may call the API, as peers of a NetworkPolicy, e.g. podSelector: {matchLabels: {app: shop}}. An empty list allows all.
  clients: []
  # Clients that may call the relay's endpoint. An empty list allows all.
  relayClients: []
  # More rules for connections to nodes and relays, e.g. for the port of a service mesh: {ports: [{port: 15008}]}.
  extraIngress: []
  # Rules for connections from all pods of the chart, e.g. to participants, databases and brokers. They always reach each other
  # and name servers, and nodes reach the ports 443 and 6443, where the API server of Kubernetes is. If empty, the chart does not restrict them.
  egress: []

metrics:
  # Your services and consumers by name, which the monitors then scrape and the alerts watch. Each has `podLabels`, the name of its `port`,
  # and optionally `tlsHost`, `namespace` and `endpoint`. See docs/operating/kubernetes-operations.md.
  services: {}
  # For the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 15s
    # The labels by which your Prometheus selects monitors, e.g. {release: prometheus}.
    labels: {}
    # More fields of the endpoint of the nodes, e.g. {scrapeTimeout: 10s}.
    endpoint: {}
    # More fields of the endpoint of the relays.
    relayEndpoint: {}
  prometheusRule:
    enabled: false
    # The labels by which your Prometheus selects rules.
    labels: {}
    # The page that the nodes' alerts link to. It needs a section for each alert.
    runbookUrl: docs/operating/trouble.md
    # The page that the relays' alerts link to.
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
  # A Secret whose keys become files below /etc/concordat/secrets, for *_file settings.
  existingSecret: ""
  # A Secret whose key `token` authorizes the lists of parked and dead rows, and repairs. If empty, access.generate creates one.
  tokenSecret: ""
  # The port of the relay's HTTP endpoint, which serves metrics and health checks.
  port: 9464
  # Whether its endpoint speaks TLS. If empty, it does so only with access.generate, and without tls.existingSecret.
  tls: ""
  # A Secret with the relay's certificate, unless the chart or cert-manager issues one. It must not be the nodes'.
  tlsSecret: ""
  # An alert fires when the oldest event has waited this long.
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
