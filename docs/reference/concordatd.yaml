node:
  # This node's number in its group, which no other node may share.
  id: "1"
  # Nodes of another cluster name are refused.
  cluster_name: "concordat"
  # Where the decision log lives; on a disk that honours fsync.
  data_directory: ""
  # Who founds the group together: "id,peer host:port,api url" separated by ';'. Empty = a single node. Once the data directory holds a log, its members count, and this list only tells their addresses.
  members: ""
  # A member that is silent for so long gives its place to a node that comes back under its id with an empty disk; 0s: only on command.
  replace_after: "5m"
  # A node that starts with the data directory of a removed member moves its log into a folder "former-N" and waits to be added again. With kubernetes.stateful_set the number of pods decides that.
  rejoin: "false"
  # 6 = the leader raises an upgraded group to that level once all members understand it. No node can go back to an earlier version then. Empty = only the command raise-level does.
  level: ""
  # How long a stopping node still takes requests after /readyz says so: until load balancers have noticed.
  drain_notice: "0s"
  # How long a stopping node waits for what is in flight.
  drain_deadline: "10s"
  # How long a stopping node waits for Kubernetes to say whether it stops for good, and for the group to let it go; see kubernetes.stateful_set.
  leave_deadline: "60s"

api:
  # host:port of the REST API.
  listen: "127.0.0.1:8700"
  # Allow listeners off the loopback interface without TLS; only inside a trusted network.
  insecure: "false"
  # File with the callers (tokens by their SHA-256, certificate names) and their roles; empty = every caller may do everything. (a reload takes it)
  access_file: ""
  # Only the caller that has begun a transaction, and operators, may add to it, commit or abort it; callees still join. Needs api.access_file and level 6.
  enforce_owners: "false"
  # Serve the console, a page for people, at /console/.
  console: "true"
  # Threads for HTTP, 1 to 64. auto = one for every two processors that the node may use, and at most 4.
  io_threads: "auto"
  # Largest request head.
  header_limit: "8KiB"
  # Largest request body. (a reload takes it)
  body_limit: "256KiB"
  # Bodies of requests until they are answered, and of answers until they are sent, but those up to 4KiB; beyond it 503. (a reload takes it)
  max_buffered_size: "40MiB"
  # From the first byte of a request head to its last. (a reload takes it)
  header_timeout: "5s"
  # A connection without a request is closed after this; longer than a load balancer in front keeps its own. (a reload takes it)
  idle_timeout: "75s"
  # Connections at once. (a reload takes it)
  max_connections: "16384"
  # Connections at once from one address; everybody behind a load balancer shares one. (a reload takes it)
  max_connections_per_address: "4096"
  # Requests waiting for the core; more are answered 503 overloaded.
  max_queued_requests: "10000"
  # Transactions without an answer, or connections; with more, new transactions are refused while the node's own threads are behind, but not where it waits for participants.
  max_busy_transactions: "500"
  # Longest time that an answer is held back for a decision or a change.
  max_wait: "60s"
  # How long requests wait for a leader after one went missing, before they are refused with 503.
  leader_wait: "3s"
  # Submissions forwarded at once, and as many steps, lock claims and long polls; more queue.
  max_forwards: "256"
  # Readers of /v1/events at once.
  max_event_streams: "64"

tls:
  # PEM file with this node's certificate and those that signed it; the API speaks TLS then. New files are taken while the node runs. (a reload takes it)
  certificate_file: ""
  # PEM file with the certificate's key, without a password; empty = it is in certificate_file. (a reload takes it)
  key_file: ""
  # PEM file with the authorities that sign participants, nodes and clients; empty = those of the system. Calls of plain services also trust the system's CAs. (a reload takes it)
  ca_file: ""
  # Serve connections without TLS, too, while nodes and clients change over.
  accept_plain: "false"

log:
  # host:port for the other nodes; empty for a single node.
  peer_listen: ""
  # Silence of the leader after which an election starts.
  election_timeout: "500ms"
  # How often an idle leader is heard.
  heartbeat_interval: "50ms"
  # Size at which a new segment file begins.
  segment_size: "64MiB"
  # Largest log entry (one turn of the core).
  max_entry_size: "8MiB"
  # Entries appended and not yet committed.
  max_inflight_entries: "1024"
  # Log bytes after which a snapshot is taken.
  snapshot_after: "96MiB"
  # Entries kept behind a snapshot for slow followers.
  trailing_entries: "1024"
  # false loses acknowledged decisions at a power cut: for tests only.
  fsync: "true"

kubernetes:
  # "namespace/name" of the StatefulSet whose pods the nodes are, with its ordinals as their ids. Its number of replicas then says which of node.members there are: they found the group, join it and leave it. Empty = operators do that.
  stateful_set: ""
  # URL of the API server; a pod knows it.
  api: ""
  # Folder with the files token and ca.crt of an account that may get the StatefulSet.
  credentials: "/var/run/secrets/kubernetes.io/serviceaccount"

transactions:
  # Deadline for a decision when the client names none. (a reload takes it)
  default_timeout: "30s"
  # Longest deadline a client may ask for. (a reload takes it)
  max_timeout: "24h"
  # Branches of one transaction. (a reload takes it)
  max_branches: "64"
  # Unfinished transactions; more are refused. (a reload takes it)
  max_in_flight: "100000"
  # Memory of unfinished transactions, sessions and claims; more are refused. (a reload takes it)
  max_pending_size: "128MiB"
  # First back-off of a participant call. (a reload takes it)
  retry_initial: "50ms"
  # Longest back-off of a participant call. (a reload takes it)
  retry_cap: "5s"
  # Age at which an unfinished one needs attention; an abort is delivered for so long, then participants ask for it. (a reload takes it)
  attention_after: "5m"
  # Finished transactions kept for readers; must be equal on all nodes of a group.
  finished_retained: "50000"
  # Texts and steps kept of finished transactions; must be equal on all nodes of a group.
  finished_size: "64MiB"
  # Outcomes known by xid or key after that, 22 bytes each; must be equal on all nodes.
  remembered: "4000000"

check:
  # How often the leader runs concordat check for its metric; 0s: only when somebody asks.
  interval: "5m"
  # Guarantees and conditions of concordat check that you do without, separated by ','. (a reload takes it)
  accept: ""
  # The check fails if the last restore point is older.
  restore_point_age: "36h"

participants:
  # Largest answer of a participant.
  answer_limit: "64KiB"
  # For a connection to a participant.
  connect_timeout: "1s"
  # Operations in one batched call.
  max_batch: "64"
  # When a participant commits again after so long a pause, the leader repeats its last commits, to notice a database that went back; 0s: never. (a reload takes it)
  recheck_after: "1s"
  # Pin each participant's name to its first database, and keep its address while a replica answers there. Otherwise the replica that starts last gets the calls. Needs level 6.
  protect_names: "false"
  # Unknown results in a row that open the breaker.
  breaker_failures: "8"
  # How often an open breaker lets a probe pass.
  breaker_open: "500ms"
  # Calls that may wait for TLS handshakes with one address.
  max_queued: "10000"
  # CIDR networks, separated by ',', that participants may live in; empty = all.
  allowed_networks: ""
  # File with the group's secret, from which each participant's own is made (concordat participant secret NAME --group-secret-file FILE); calls show it, so that participants obey nobody else. (a reload takes it)
  secret_file: ""
  # Directory with a file for each plain service that needs credentials, named as the participant: an origin in the first line, and below it the headers that are sent to it. (a reload takes it)
  headers_directory: ""

tracing:
  # Where spans are sent, by OTLP over HTTP: "http://collector:4318"; empty = OTEL_EXPORTER_OTLP_ENDPOINT, and without that one nowhere.
  endpoint: ""
  # Of the traces that begin at this node; the others are recorded if their callers' are.
  share: "1"

logging:
  # trace, debug, info, warning or error. (a reload takes it)
  level: "info"
  # json, text, or auto: text on a terminal.
  format: "auto"
