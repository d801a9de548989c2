node:
  # This node's id in its cluster. Never run two nodes with the same id.
  id: "1"
  # Name of the cluster. Nodes with another name are rejected.
  cluster_name: "concordat"
  # Directory of the decision log. Its disk must honour fsync.
  data_directory: ""
  # The nodes that bootstrap the cluster: "id,peer host:port,api url" separated by ';'. Empty = a single node. Afterwards the log records the members, and this list only supplies their addresses.
  members: ""
  # A single node that was bootstrapped without node.members starts with a list of several. It leads alone until an operator adds the others.
  grow: "false"
  # After a member has been unreachable for this long, a node with its id and an empty disk replaces it; 0s: only on an operator's command.
  replace_after: "5m"
  # A node that starts with the data directory of a removed member moves its log into a folder "former-N" and waits to be added again. With kubernetes.stateful_set the number of pods decides that.
  rejoin: "false"
  # 6 = a node with --dev keeps database ids and stamps its branches, as other nodes always do.
  level: ""
  # How long a stopping node keeps accepting requests after /readyz starts to fail, so that load balancers can notice.
  drain_notice: "0s"
  # How long a stopping node waits for work in flight.
  drain_deadline: "10s"
  # How long a stopping node waits for Kubernetes to say whether it is scaled away, and for the cluster to remove it; see kubernetes.stateful_set.
  leave_deadline: "60s"

api:
  # host:port of the REST API.
  listen: "127.0.0.1:8700"
  # Off the loopback interface, allow listeners without TLS or an access file, and new http:// participants. Without an access file, serve any Host. Only inside a trusted network.
  insecure: "false"
  # File with the callers (tokens by their SHA-256, certificate names) and their roles; empty = every caller may do everything, which needs loopback or api.insecure. (a reload takes it)
  access_file: ""
  # Has no effect: a transaction always belongs to its caller.
  enforce_owners: "true"
  # Serve the web console at /console/.
  console: "true"
  # Threads for HTTP, 1 to 64. auto = one for every two processors that the node may use, and at most 4.
  io_threads: "auto"
  # Maximum size of a request's headers.
  header_limit: "8KiB"
  # Maximum size of a request's body. (a reload takes it)
  body_limit: "256KiB"
  # Memory for the bodies of requests and responses in progress; bodies up to 4KiB do not count. Beyond it the node answers 503, except that callers with few bodies share an eighth more. (a reload takes it)
  max_buffered_size: "40MiB"
  # Time limit for a request's headers, from their first byte. (a reload takes it)
  header_timeout: "5s"
  # An idle connection is closed after this time. Keep it above the idle timeout of your load balancer. (a reload takes it)
  idle_timeout: "75s"
  # Maximum number of open connections. (a reload takes it)
  max_connections: "16384"
  # Maximum number of connections from one address. All clients behind a load balancer share one address. (a reload takes it)
  max_connections_per_address: "4096"
  # Requests waiting for the core; more are answered 503 overloaded.
  max_queued_requests: "10000"
  # Above this many unanswered transactions or connections, the node rejects new transactions while its own threads are behind. Waiting for participants does not count as being behind.
  max_busy_transactions: "500"
  # Longest time that a request may wait for a decision or a change.
  max_wait: "60s"
  # How long requests wait for a new leader before they are rejected with 503.
  leader_wait: "3s"
  # Submissions that are forwarded concurrently, and as many steps, lock claims and long polls; further ones queue.
  max_forwards: "256"
  # Maximum number of readers of /v1/events.
  max_event_streams: "64"

tls:
  # PEM file with this node's certificate chain; it enables TLS for the API. The node reloads changed files while it runs. (a reload takes it)
  certificate_file: ""
  # PEM file with the certificate's key, without a password; empty = it is in certificate_file. (a reload takes it)
  key_file: ""
  # PEM file with the CAs of participants, nodes and clients; empty = the system's CAs. Calls to external HTTP APIs also trust the system's CAs. (a reload takes it)
  ca_file: ""
  # Also accept connections without TLS, while nodes and clients migrate to it.
  accept_plain: "false"

log:
  # host:port for the other nodes; empty for a single node.
  peer_listen: ""
  # An election starts when the leader has been silent for this long.
  election_timeout: "500ms"
  # How often an idle leader sends a heartbeat.
  heartbeat_interval: "50ms"
  # Size at which a new segment file begins.
  segment_size: "64MiB"
  # Maximum size of a log entry, which holds one batch of changes.
  max_entry_size: "8MiB"
  # Maximum number of entries appended but not yet committed.
  max_inflight_entries: "1024"
  # Log bytes after which a snapshot is taken.
  snapshot_after: "96MiB"
  # Entries kept behind a snapshot for slow followers.
  trailing_entries: "1024"
  # How often a node takes a snapshot and deletes its log, which removes the payloads of finished transactions from its disk; 0s: only after log.snapshot_after.
  sweep_interval: "1h"
  # false loses acknowledged decisions at a power cut: for tests only.
  fsync: "true"

kubernetes:
  # "namespace/name" of the nodes' StatefulSet, whose pod ordinals are the node ids. Its number of replicas then decides which of node.members bootstrap, join or leave the cluster. Empty = operators add and remove nodes.
  stateful_set: ""
  # URL of the Kubernetes API server; not needed in a pod.
  api: ""
  # Folder with the files token and ca.crt of an account that may get the StatefulSet, and get and patch the ConfigMap that its annotation concordat/cluster-record names.
  credentials: "/var/run/secrets/kubernetes.io/serviceaccount"

transactions:
  # Deadline for a decision when the client names none. (a reload takes it)
  default_timeout: "30s"
  # Longest deadline a client may ask for. (a reload takes it)
  max_timeout: "24h"
  # Maximum number of branches in one transaction. (a reload takes it)
  max_branches: "64"
  # Maximum number of unfinished transactions. (a reload takes it)
  max_in_flight: "100000"
  # Memory of unfinished transactions, sessions and claims; more are refused. (a reload takes it)
  max_pending_size: "128MiB"
  # Prepare the branches of a submitted transaction in the order of their participants' names, and only when all of them have room. This prevents deadlocks across databases, and limits prepared branches and steps on hold. With false, branches prepare in parallel.
  prepare_in_order: "true"
  # First back-off of a participant call. (a reload takes it)
  retry_initial: "50ms"
  # Longest back-off of a participant call. (a reload takes it)
  retry_cap: "5s"
  # Age at which an unfinished transaction needs attention. An abort is retried for this long; after that, participants ask for the outcome. (a reload takes it)
  attention_after: "5m"
  # Number of finished transactions whose details are kept; must be equal on all nodes of a cluster.
  finished_retained: "50000"
  # Memory for the texts and steps of finished transactions; must be equal on all nodes of a cluster.
  finished_size: "64MiB"
  # Age at which a finished transaction loses its metadata, results and refusal texts, and keeps only its outcome; 0s: no limit. (a reload takes it)
  finished_age: "0s"
  # Number of older outcomes that a retry still finds by xid or key, at 22 bytes each; must be equal on all nodes.
  remembered: "4000000"

check:
  # How often the leader runs concordat check to update its metric; 0s: only on request.
  interval: "5m"
  # Guarantees and conditions of concordat check whose failure you accept, separated by ','. (a reload takes it)
  accept: ""
  # The check fails if the last restore point is older.
  restore_point_age: "36h"

participants:
  # Maximum size of a participant's response.
  answer_limit: "64KiB"
  # Time limit for connecting to a participant.
  connect_timeout: "1s"
  # Maximum number of operations in one batched call. With transactions.prepare_in_order, also at most a quarter of the participant's max_concurrent_calls.
  max_batch: "64"
  # When a participant commits again after a gap of this length, or gets a new address, the leader asks for its last commits. It pauses the participant if one is lost; 0s: never. (a reload takes it)
  recheck_after: "1s"
  # Has no effect: a participant's name is always pinned to its first database.
  protect_names: "true"
  # The circuit breaker opens after this many consecutive calls with an unknown result.
  breaker_failures: "8"
  # How often an open circuit breaker allows a trial call.
  breaker_open: "500ms"
  # Calls that may wait for TLS handshakes with one address.
  max_queued: "10000"
  # CIDR networks, separated by ',', that participants may live in; empty = all but the link-local ones.
  allowed_networks: ""
  # File with the cluster's secret, from which each participant's secret is derived (concordat participant secret NAME --group-secret-file FILE). Only services with a secret file need it. The others get a secret when they register. (a reload takes it)
  secret_file: ""
  # Directory with a file for each external HTTP API that needs credentials, named after the participant. The first line is an origin, and the others are the headers to send to it. (a reload takes it)
  headers_directory: ""

tracing:
  # Where spans are sent, by OTLP over HTTP: "http://collector:4318"; empty = OTEL_EXPORTER_OTLP_ENDPOINT. Without either, none are sent.
  endpoint: ""
  # Fraction of the traces that begin at this node to record. Other traces follow their caller's sampling decision.
  share: "1"

logging:
  # trace, debug, info, warning or error. (a reload takes it)
  level: "info"
  # json, text, or auto: text on a terminal.
  format: "auto"
