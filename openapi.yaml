# The contract of Concordat's HTTP API and of its participants. A test compares the paths with the route
# table, the codes with docs/reference/errors.md, and live answers with the schemas.
openapi: 3.1.0
info:
  title: Concordat
  version: 0.10.0
  summary: Distributed transactions over HTTP.
  description: |-
    The HTTP API of the Concordat coordinator, and the routes that its participants serve.

    - **Clients** use the tags `transactions`, `locks` and `cuts`. Start with `PUT /v1/transactions/{xid}`.
    - **Operators** use `participants`, `cluster` and `health`, and the operations whose summary starts with "Operators".
    - **The protocol** consists of the tag `participant` and the operations whose summary starts with "Protocol".
      The nodes and libraries implement it, so applications do not call it.

    Any node accepts any request, because followers forward to the leader. Every error is an RFC 9457 problem document
    that says whether the request took effect. Unknown fields in a request body are errors. HEAD works wherever GET does.

    In a request, a field that is null counts as absent, although its schema does not list that type. Null is a value only
    for `payload` and `compensation`, and for `body` and `result` in the registration of an external HTTP API.

    In names of routes and fields, `group` means a cluster or shard, `cut` a consistent snapshot, `plain` an external
    HTTP API, and `recheck` a scan for lost commits.

    Joined transactions and sharding are beta, and `x-stability` marks where they begin. docs/reference/stability.md
    says what a program may rely on.

    With sharding, a node forwards each request to the shards that it concerns, and the response names its shard in the
    header Concordat-Group. A request with that header concerns only the named shard, unless it begins a transaction,
    uses locks or takes a consistent snapshot.
servers:
- url: http://127.0.0.1:8700
  description: A node started for development.
tags:
- name: transactions
  description: Begin, decide and read transactions. Operations whose summary starts with "Operators" repair transactions
    that cannot finish.
- name: locks
  description: Distributed locks. A session holds the lease, a claim requests locks for that session, and a fencing token
    lets storage reject the writes of a former holder.
- name: participants
  description: Register and maintain the services that take part in transactions. Operations whose summary starts with
    "Protocol" are called by the libraries to recover branches.
- name: cuts
  description: Take a consistent snapshot of several databases, which routes and fields call a cut, and record restore
    points.
- name: cluster
  description: Inspect, back up, resize and shard the cluster of coordinator nodes.
- name: health
  description: Health checks and metrics for load balancers, supervisors and Prometheus.
- name: participant
  description: The routes that a participant serves below its base_url, and that the coordinator calls. You need them only
    to write a participant without a library. docs/reference/contract.md explains the protocol and its terms.
# Generators name classes and modules after an operation's tag, so moving an operation to another tag breaks programs.
x-tagGroups:
- name: Clients
  tags: [transactions, locks, cuts]
- name: Operators
  tags: [participants, cluster, health]
- name: Protocol
  tags: [participant]
security:
- bearer: []
- {}
paths:
  /v1/transactions:
    post:
      operationId: submitTransaction
      summary: Begin a transaction with a generated xid
      tags:
      - transactions
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/IdempotencyKey'
      - $ref: '#/components/parameters/Prefer'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Submission'
            examples:
              submit:
                value:
                  protocol: 2pc
                  timeout: 30s
                  branches:
                  - participant: orders
                    payload:
                      order: 17
                  - participant: inventory
                    payload:
                      sku: lamp
                      take: 1
              interactive:
                value:
                  mode: interactive
              saga:
                value:
                  protocol: saga
                  timeout: 5m
                  steps:
                  - name: hotel
                    participant: hotels
                    payload:
                      city: Rome
                    after: []
                    compensation: {}
                  - name: flight
                    participant: flights
                    payload:
                      to: FCO
                    after: []
                    compensation:
                      payload:
                        fee: 0
                  - name: pay
                    participant: payments
                    payload:
                      amount: 900
                    uses:
                    - hotel
                    - flight
                    pivot: true
                  - name: letter
                    participant: letters
                    payload: {}
      responses:
        '200':
          description: The transaction is decided. Read `outcome`, because an abort also returns 200.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
        '201':
          description: An interactive transaction is open.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                opened:
                  value:
                    xid: g0-7-43
                    protocol: 2pc
                    mode: interactive
                    state: active
                    branches: []
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1043
                    needs_attention: false
        '202':
          description: The transaction is durable, but has not reached the state in `wait_for` yet. Poll the URL in
            Location.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                pending:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: active
                    branches:
                    - branch: 0
                      participant: orders
                      phase: prepared
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: preparing
                      attempts: 3
                      last_error: status 500
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1041
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/LockConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: listTransactions
      summary: List transactions
      description: A follower asks the leader. If no leader answers, the node answers from its own state and sets stale.
      tags:
      - transactions
      x-roles:
      - operator
      - viewer
      parameters:
      - name: state
        in: query
        description: Return only transactions in this state.
        schema:
          $ref: '#/components/schemas/TransactionStateFilter'
      - name: decided
        in: query
        description: Return only decided (true) or only undecided (false) transactions.
        schema:
          type: boolean
      - name: participant
        in: query
        description: Return only transactions with a branch at this participant.
        schema:
          $ref: '#/components/schemas/ParticipantName'
      - name: older_than
        in: query
        description: Return only transactions that began longer ago than this.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: in_doubt
        in: query
        description: If true, return only transactions in which a participant may be in doubt, which means prepared without
          knowing the outcome.
        schema:
          type: boolean
      - name: metadata
        in: query
        description: Return only transactions whose metadata contains this value, or this key=value pair.
        schema:
          type: string
      - name: search
        in: query
        description: Return only transactions whose xid starts with this text, or whose metadata or results contain it as a value
          or a key=value pair. In a result, only numbers and texts of up to 128 bytes at the top level count. The search covers
          all shards.
        schema:
          type: string
      - name: outcome
        in: query
        description: Return only transactions with this outcome.
        schema:
          $ref: '#/components/schemas/Outcome'
      - name: reason
        in: query
        description: Return only transactions that were decided for this reason.
        schema:
          $ref: '#/components/schemas/DecisionReason'
      - name: newer_than
        in: query
        description: Return only transactions decided within this period. For undecided ones, the start time counts.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: since
        in: query
        description: Return only transactions decided at or after this RFC 3339 time. For undecided ones, the start time
          counts.
        schema:
          type: string
          format: date-time
      - name: until
        in: query
        description: Return only transactions decided before this RFC 3339 time. For undecided ones, the start time counts.
        schema:
          type: string
          format: date-time
      - name: unfinished
        in: query
        description: If true, return only unfinished transactions.
        schema:
          type: boolean
      - name: waiting
        in: query
        description: If true, return only unfinished transactions, except those that wait for their client or for something
          planned, such as a delay. With `participant`, return those that wait for that participant.
        schema:
          type: boolean
      - name: needs_help
        in: query
        description: If true, return only sagas that need an operator, because a step or undo was refused or is in doubt.
        schema:
          type: boolean
      - name: order
        in: query
        description: With `xid`, results are sorted by xid, and a short page may still have a successor. With `newest`,
          unfinished transactions come first, by start time, then finished ones by end time, and the search continues until
          the page is full.
        schema:
          type: string
          enum:
          - xid
          - newest
          default: xid
      - name: consistency
        in: query
        description: With `leader`, a follower asks the leader, and uses its own state only if that fails. With `stale`, the
          addressed node always answers from its own state.
        schema:
          type: string
          enum:
          - leader
          - stale
          default: leader
      - name: xid_prefix
        in: query
        description: Return only transactions whose xid starts with this text.
        schema:
          $ref: '#/components/schemas/Xid'
      - name: cursor
        in: query
        description: The `next_cursor` of the previous page. Omit it for the first page.
        schema:
          type: string
      - name: limit
        in: query
        description: The maximum number of transactions on a page.
        schema:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
      responses:
        '200':
          description: A page.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/TransactionPage'
              examples:
                page:
                  value:
                    transactions:
                    - xid: g0-7-42
                      protocol: 2pc
                      mode: submit
                      state: committing
                      outcome: committed
                      reason: all_voted_yes
                      branches:
                      - branch: 0
                        participant: orders
                        phase: committed
                        attempts: 1
                      - branch: 1
                        participant: inventory
                        phase: committing
                        attempts: 1
                      created_at: '2026-01-31T08:00:00.000Z'
                      decided_at: '2026-01-31T08:00:00.004Z'
                      log_index: 1042
                      needs_attention: false
                    next_cursor: c167302d372d3432
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}:
    put:
      operationId: putTransaction
      summary: Begin a transaction with an xid that the client chooses
      description: The request is idempotent. A retry with the same xid and body returns the recorded outcome. The same xid
        with a different body is rejected.
      tags:
      - transactions
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/OnlyNew'
      - $ref: '#/components/parameters/IdempotencyKey'
      - $ref: '#/components/parameters/Prefer'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Submission'
            examples:
              submit:
                value:
                  protocol: 2pc
                  timeout: 30s
                  branches:
                  - participant: orders
                    payload:
                      order: 17
                  - participant: inventory
                    payload:
                      sku: lamp
                      take: 1
      responses:
        '200':
          description: The transaction is decided. Read `outcome`, because an abort also returns 200.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
        '201':
          description: An interactive transaction is open.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                opened:
                  value:
                    xid: g0-7-43
                    protocol: 2pc
                    mode: interactive
                    state: active
                    branches: []
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1043
                    needs_attention: false
        '202':
          description: The transaction is durable, but has not reached the state in `wait_for` yet. Poll the URL in
            Location.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
            Idempotency-Replayed:
              $ref: '#/components/headers/IdempotencyReplayed'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                pending:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: active
                    branches:
                    - branch: 0
                      participant: orders
                      phase: prepared
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: preparing
                      attempts: 3
                      last_error: status 500
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1041
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '412':
          $ref: '#/components/responses/AlreadyExists'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: getTransaction
      summary: Read a transaction
      description: Linearizable unless consistency=stale. With wait_index the answer waits until the transaction
        has changed after that log index. Without the role viewer or operator, a caller reads only the state and the outcome
        of another caller's transaction, and the phases of its branches. The same holds for the answer to a repeated submission.
      tags:
      - transactions
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: consistency
        in: query
        description: With `stale`, the addressed node answers from its own state, which may be out of date.
        schema:
          type: string
          enum:
          - linearizable
          - stale
          default: linearizable
      - name: wait_index
        in: query
        description: Delay the response until the transaction has changed after this `log_index` (a long poll).
        schema:
          type: integer
          format: int64
          minimum: 0
      - name: wait
        in: query
        description: How long to poll; 30s when absent, at most 60s.
        schema:
          $ref: '#/components/schemas/Duration'
      - $ref: '#/components/parameters/Prefer'
      - $ref: '#/components/parameters/IfNoneMatch'
      responses:
        '200':
          description: The transaction.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                transaction:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
                    timeline:
                    - at: '2026-01-31T08:00:00.000Z'
                      event: begun
                    - at: '2026-01-31T08:00:00.002Z'
                      event: voted_yes
                      branch: 0
                    - at: '2026-01-31T08:00:00.003Z'
                      event: voted_yes
                      branch: 1
                    - at: '2026-01-31T08:00:00.004Z'
                      event: decided_commit
        '304':
          description: It has not changed.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/XidClosed'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/branches:
    post:
      operationId: enlistBranch
      summary: Add a branch to an open transaction
      tags:
      - transactions
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: Idempotency-Key
        in: header
        description: 'Makes retries safe: requests with the same key, participant and payload enlist only one branch in this
          transaction.'
        schema:
          type: string
          minLength: 1
          maxLength: 255
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Branch'
            examples:
              branch:
                value:
                  participant: orders
                  payload:
                    order: 17
      responses:
        '201':
          description: Enlisted.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                enlisted:
                  value:
                    xid: g0-7-43
                    protocol: 2pc
                    mode: interactive
                    state: active
                    branches:
                    - branch: 0
                      participant: orders
                      phase: enlisted
                      attempts: 0
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1044
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/commit:
    post:
      operationId: commitTransaction
      summary: Commit an interactive transaction
      tags:
      - transactions
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/Prefer'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Commit'
            examples:
              commit:
                value:
                  wait_for: decision
      responses:
        '200':
          description: The transaction is decided. `outcome` has the result.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
                aborted:
                  value:
                    xid: g0-7-43
                    protocol: 2pc
                    mode: interactive
                    state: aborted
                    outcome: aborted
                    reason: client_aborted
                    branches:
                    - branch: 0
                      participant: orders
                      phase: aborted
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:02.000Z'
                    finished_at: '2026-01-31T08:00:02.003Z'
                    log_index: 1047
                    needs_attention: false
        '202':
          description: The transaction has not reached the state in `wait_for` yet.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                pending:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: active
                    branches:
                    - branch: 0
                      participant: orders
                      phase: prepared
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: preparing
                      attempts: 3
                      last_error: status 500
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1041
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/abort:
    post:
      operationId: abortTransaction
      summary: Abort an undecided transaction
      tags:
      - transactions
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/Prefer'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Abort'
            examples:
              client:
                value: {}
              operator:
                value:
                  by_operator: true
                  reason: stuck since the migration
      responses:
        '200':
          description: The transaction is decided. `outcome` has the result.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
                aborted:
                  value:
                    xid: g0-7-43
                    protocol: 2pc
                    mode: interactive
                    state: aborted
                    outcome: aborted
                    reason: client_aborted
                    branches:
                    - branch: 0
                      participant: orders
                      phase: aborted
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:02.000Z'
                    finished_at: '2026-01-31T08:00:02.003Z'
                    log_index: 1047
                    needs_attention: false
        '202':
          description: The transaction has not reached the state in `wait_for` yet.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
            Location:
              $ref: '#/components/headers/Location'
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                pending:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: active
                    branches:
                    - branch: 0
                      participant: orders
                      phase: prepared
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: preparing
                      attempts: 3
                      last_error: status 500
                    created_at: '2026-01-31T08:00:00.000Z'
                    log_index: 1041
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/retry:
    post:
      operationId: retryTransaction
      summary: 'Operators: retry the pending calls of a transaction now'
      tags:
      - transactions
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Reason'
            examples:
              reason:
                value:
                  reason: inventory is back
      responses:
        '200':
          description: The transaction after the change.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                transaction:
                  value:
                    xid: g0-7-42
                    protocol: 2pc
                    mode: submit
                    state: committing
                    outcome: committed
                    reason: all_voted_yes
                    branches:
                    - branch: 0
                      participant: orders
                      phase: committed
                      attempts: 1
                    - branch: 1
                      participant: inventory
                      phase: committing
                      attempts: 1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.004Z'
                    log_index: 1042
                    needs_attention: false
                    timeline:
                    - at: '2026-01-31T08:00:00.000Z'
                      event: begun
                    - at: '2026-01-31T08:00:00.002Z'
                      event: voted_yes
                      branch: 0
                    - at: '2026-01-31T08:00:00.003Z'
                      event: voted_yes
                      branch: 1
                    - at: '2026-01-31T08:00:00.004Z'
                      event: decided_commit
        '204':
          description: Retries are under way.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/steps:
    post:
      operationId: runStep
      summary: Run one more step of an interactive saga
      description: Runs the step and returns its result. The remaining rules concern joined transactions, and the libraries
        implement them. The role participant may only add steps with `joined` under its own name. With the preference
        `carry-vote`, such a step may get its PREPARE in the response instead of a separate call. The next request then
        reports the vote, or makes the leader call. With the preference `stay-open`, the response has
        `part`, and the step is not called. A retry then waits until the caller closes the branch.
      tags:
      - transactions
      x-roles:
      - client
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/Prefer'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/InteractiveStep'
            examples:
              hotel:
                value:
                  name: hotel
                  participant: hotels
                  payload:
                    city: Rome
                  compensation: {}
      responses:
        '200':
          description: The step is done or was refused. A retry gets this response too, even after the saga has committed.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchView'
              examples:
                done:
                  value:
                    branch: 0
                    step: hotel
                    participant: hotels
                    phase: done
                    attempts: 1
                    result:
                      booking: H-9
                refused:
                  value:
                    branch: 1
                    step: flight
                    participant: flights
                    phase: refused
                    attempts: 1
                    last_error: sold out
        '202':
          description: The step is still running. Send the same request again.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchView'
              examples:
                running:
                  value:
                    branch: 0
                    step: hotel
                    participant: hotels
                    phase: running
                    attempts: 2
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/DecisionConflict'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/settle:
    post:
      operationId: settleStep
      summary: 'Operators: record that a saga step or its undo was handled manually'
      description: With the step "0" and `force`, this aborts a submitted transaction of one branch, without the
        participant's confirmation that the branch can no longer commit.
      tags:
      - transactions
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/Prefer'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Settlement'
            examples:
              by_hand:
                value:
                  step: hotel
                  reason: refunded, ticket 4711
      responses:
        '200':
          description: The transaction after the change.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                settled:
                  value:
                    xid: trip-17
                    protocol: saga
                    mode: submit
                    state: aborted
                    outcome: aborted
                    reason: participant_refused
                    detail: 'flights: sold out'
                    branches:
                    - branch: 0
                      step: hotel
                      participant: hotels
                      phase: settled
                      attempts: 1
                      result:
                        booking: H-9
                    - branch: 1
                      step: flight
                      participant: flights
                      phase: refused
                      attempts: 1
                      last_error: sold out
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T08:00:00.020Z'
                    finished_at: '2026-01-31T09:00:00.000Z'
                    log_index: 1050
                    needs_attention: false
                    timeline:
                    - at: '2026-01-31T08:00:00.000Z'
                      event: begun
                    - at: '2026-01-31T08:00:00.010Z'
                      event: step_done
                      branch: 0
                    - at: '2026-01-31T08:00:00.020Z'
                      event: decided_abort
                      detail: 'flights: sold out'
                    - at: '2026-01-31T09:00:00.000Z'
                      event: step_settled
                      branch: 0
                      detail: refunded, ticket 4711
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/NothingToSettle'
        '410':
          $ref: '#/components/responses/XidClosed'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/waits:
    get:
      operationId: listWaits
      summary: 'Operators: list blocked transactions, with the command that unblocks each'
      description: A transaction is blocked when the cluster cannot know its outcome. The leader answers, and lists a branch
        for as long as its participant keeps asking for the outcome.
      tags:
      - transactions
      x-roles:
      - operator
      - viewer
      responses:
        '200':
          description: The blocked transactions.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/WaitList'
              examples:
                other_group:
                  value:
                    total: 1
                    items:
                    - cause: other_group
                      xid: order-17
                      stamp: 5be0cd19137e2179-1f83d9abfb41bd6b
                      branches:
                      - participant: inventory
                        branch: 1
                      age_ms: 75000
                      needs_attention: true
                      detail: Another cluster prepared the branch.
                      command: 'concordat txn resolve order-17 --abort --reason TEXT --yes # or --commit'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/resolve:
    post:
      operationId: resolveTransaction
      summary: 'Operators: decide a blocked transaction manually'
      description: If the cause is other_group and you have its backup, restore it first. The leader asks the participants,
        refuses to contradict an outcome, logs the decision, and delivers it once. The request is safe to retry.
      tags:
      - transactions
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ResolutionRequest'
            examples:
              abort:
                value:
                  outcome: aborted
                  reason: group and backup are lost, ticket 4711
      responses:
        '200':
          description: The decision is logged. Repeat the request while a branch is unconfirmed.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Resolution'
              examples:
                aborted:
                  value:
                    xid: order-17
                    outcome: aborted
                    ended:
                    - participant: inventory
                      branch: 1
                    unconfirmed: []
                    silent: []
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/ResolutionRefused'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/answer:
    post:
      operationId: answerStep
      summary: 'Operators: report whether a call to an external HTTP API took effect'
      description: Use this for a step or undo whose call got no response, or whose webhook has not arrived. While a call
        may still reach the service, a report that it had no effect is rejected, and the coordinator makes no further call
        from then on.
      tags:
      - transactions
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/StepAnswer'
            examples:
              found:
                value:
                  step: pay
                  done: true
                  result:
                    id: ch_1
                  reason: in the provider's list
      responses:
        '200':
          description: The transaction after the change.
          headers:
            ETag:
              $ref: '#/components/headers/ETag'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Transaction'
              examples:
                answered:
                  value:
                    xid: trip-17
                    protocol: saga
                    mode: submit
                    state: committed
                    outcome: committed
                    reason: all_steps_done
                    branches:
                    - branch: 0
                      step: pay
                      participant: cards
                      phase: done
                      attempts: 1
                      result:
                        id: ch_1
                    created_at: '2026-01-31T08:00:00.000Z'
                    decided_at: '2026-01-31T09:00:00.000Z'
                    finished_at: '2026-01-31T09:00:00.000Z'
                    log_index: 1050
                    needs_attention: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/NothingToSettle'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/hooks/{xid}:
    post:
      operationId: postToHook
      summary: Webhook by which an external HTTP API reports the result of a call
      description: The service received this URL with the call. The token in the URL is the only credential that it needs.
      tags:
      - transactions
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: token
        in: query
        description: The secret that the coordinator put into the webhook's URL.
        required: true
        schema:
          type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: Any JSON value, which is interpreted as the field `hook` of the registered function specifies.
                Any +json media type is accepted too.
            examples:
              usual:
                value:
                  done: true
          application/x-www-form-urlencoded:
            schema:
              description: A form is read as an object whose fields are strings.
            examples:
              usual:
                value:
                  done: 'true'
      responses:
        '200':
          description: The report is durable, or contains nothing new. A state that the registration does not list becomes
            the step's last_error.
          content:
            application/json:
              schema:
                type: object
              examples:
                taken:
                  value: {}
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/NothingToSettle'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    put:
      operationId: putToHook
      summary: The same as POST, for services that call their hooks with PUT
      description: The service received this URL with the call. The token in the URL is the only credential that it needs.
      tags:
      - transactions
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: token
        in: query
        description: The secret that the coordinator put into the webhook's URL.
        required: true
        schema:
          type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: Any JSON value, which is interpreted as the field `hook` of the registered function specifies.
                Any +json media type is accepted too.
            examples:
              usual:
                value:
                  done: true
          application/x-www-form-urlencoded:
            schema:
              description: A form is read as an object whose fields are strings.
            examples:
              usual:
                value:
                  done: 'true'
      responses:
        '200':
          description: The report is durable, or contains nothing new. A state that the registration does not list becomes
            the step's last_error.
          content:
            application/json:
              schema:
                type: object
              examples:
                taken:
                  value: {}
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/NothingToSettle'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/ballots/promise:
    post:
      operationId: promiseBallot
      summary: 'Protocol: ask the cluster to reject lower 3PC ballots'
      description: For participants that end a transaction by themselves, where PREPARE said that the cluster is an
        acceptor. The answer is committed in the log before it is given. Before PRECOMMIT is logged the cluster aborts the
        transaction instead, which settles it. An unknown transaction is aborted first, as by an inquiry. A wrong capability
        is answered like an unknown transaction, 404.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchAge'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PromiseRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
                    accepted_ballot:
                      round: 0
                      proposer: 0
                    accepted_value: committed
                outbid:
                  value:
                    status: 200
                    granted: false
                    promised:
                      round: 2
                      proposer: 1
                    reason: ballot
                settled:
                  value:
                    status: 200
                    granted: false
                    promised:
                      round: 0
                      proposer: 0
                    outcome: aborted
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/transactions/{xid}/ballots/accept:
    post:
      operationId: acceptBallot
      summary: 'Protocol: ask the cluster to accept an outcome in a 3PC ballot'
      description: As for promises, the cluster is one acceptor, whichever node is asked, and its answer is committed in the
        log before it is given.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchAge'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AcceptRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  value: committed
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
                    accepted_ballot:
                      round: 1
                      proposer: 2
                    accepted_value: committed
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/g/{stamp}/v1/inquiry/{xid}:
    get:
      operationId: inquireWithStamp
      summary: 'Protocol: ask the cluster with this stamp for an outcome'
      description: The same as `/v1/inquiry/{xid}`, at the URL that PREPARE named. Another cluster answers 421, and logs
        nothing.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Stamp'
      - $ref: '#/components/parameters/Xid'
      - name: Concordat-Branch
        in: header
        description: The number of the branch in doubt, a space, and the `participant` of its PREPARE. If the transaction
          decided under this xid has no such branch, the outcome is "aborted". An unregistered name is rejected.
        schema:
          type: string
          pattern: ^[0-9]{1,5} [a-z0-9-]{1,63}$
        example: 1 inventory
      - $ref: '#/components/parameters/BranchAge'
      - name: Concordat-Peers
        in: header
        description: '`undecided`: all other participants were asked, and none has an outcome. A cluster needs it after it
          has answered 404.'
        schema:
          type: string
          enum:
          - undecided
      responses:
        '200':
          description: The outcome.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Inquiry'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    outcome: committed
        '202':
          description: Still undecided.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Inquiry'
              examples:
                undecided:
                  value:
                    xid: g0-7-42
                    outcome: undecided
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/XidClosed'
        '421':
          $ref: '#/components/responses/Misdirected'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/g/{stamp}/v1/transactions/{xid}/ballots/promise:
    post:
      operationId: promiseBallotWithStamp
      summary: 'Protocol: ask the cluster with this stamp to reject lower 3PC ballots'
      description: The same as `/v1/transactions/{xid}/ballots/promise`, at the URL that PREPARE named. Another cluster
        answers 421, and logs nothing.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Stamp'
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchAge'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PromiseRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
                    accepted_ballot:
                      round: 0
                      proposer: 0
                    accepted_value: committed
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '421':
          $ref: '#/components/responses/Misdirected'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/g/{stamp}/v1/transactions/{xid}/ballots/accept:
    post:
      operationId: acceptBallotWithStamp
      summary: 'Protocol: ask the cluster with this stamp to accept an outcome in a 3PC ballot'
      description: The same as `/v1/transactions/{xid}/ballots/accept`, at the URL that PREPARE named. Another cluster
        answers 421, and logs nothing.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Stamp'
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchAge'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AcceptRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  value: committed
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
                    accepted_ballot:
                      round: 1
                      proposer: 2
                    accepted_value: committed
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '421':
          $ref: '#/components/responses/Misdirected'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/inquiry/{xid}:
    get:
      operationId: inquire
      summary: 'Protocol: ask for the outcome of a branch in doubt'
      description: The read is linearizable. If the cluster does not know the transaction, it first records a durable abort.
        If the cluster may have committed the branch and lost the record, for example in a restore, it answers 404 until the
        participant reports that its peers are undecided. That also applies to a branch that asks
        without a stamp.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: Concordat-Branch
        in: header
        description: The number of the branch in doubt, a space, and the `participant` of its PREPARE. If the transaction
          decided under this xid has no such branch, the outcome is "aborted". An unregistered name is rejected.
        schema:
          type: string
          pattern: ^[0-9]{1,5} [a-z0-9-]{1,63}$
        example: 1 inventory
      - $ref: '#/components/parameters/BranchAge'
      - name: Concordat-Peers
        in: header
        description: '`undecided`: all other participants were asked, and none has an outcome. A cluster needs it after it
          has answered 404.'
        schema:
          type: string
          enum:
          - undecided
      responses:
        '200':
          description: The outcome.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Inquiry'
              examples:
                committed:
                  value:
                    xid: g0-7-42
                    outcome: committed
        '202':
          description: Still undecided.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Inquiry'
              examples:
                undecided:
                  value:
                    xid: g0-7-42
                    outcome: undecided
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/TransactionNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/XidClosed'
        '421':
          $ref: '#/components/responses/Misdirected'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/sessions:
    post:
      operationId: openSession
      summary: Open a session
      description: A session holds the lease for all locks that are requested in it. `POST /v1/locks` can also open one.
      tags:
      - locks
      x-roles:
      - client
      - operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SessionOpening'
            examples:
              session:
                value:
                  owner: billing-2
                  key: b1946ac92492
                  ttl: 15s
      responses:
        '201':
          description: The session is open. A retry with the same key returns the same session.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
              examples:
                session:
                  value:
                    session: s-4f1e0c7d9a2b4c6e8f00112233445566
                    owner: billing-2
                    ttl: 15s
                    delay: 0s
                    opened_at: '2026-01-31T08:00:00.000Z'
                    claims: []
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/LeaseEnded'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: listSessions
      summary: List sessions
      description: Only operators see the session ids.
      tags:
      - locks
      x-roles:
      - operator
      - viewer
      parameters:
      - name: owner
        in: query
        description: Return only the sessions of this owner.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: cursor
        in: query
        description: The `next_cursor` of the previous page. Omit it for the first page.
        schema:
          type: string
      - name: limit
        in: query
        description: The maximum number of items on a page.
        schema:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
      responses:
        '200':
          description: A page, which may have fewer items than asked for.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SessionPage'
              examples:
                page:
                  value:
                    sessions:
                    - session: s-4f1e0c7d9a2b4c6e8f00112233445566
                      owner: billing-2
                      ttl: 15s
                      delay: 0s
                      opened_at: '2026-01-31T08:00:00.000Z'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/sessions/{session}:
    delete:
      operationId: closeSession
      summary: End a session and all its claims
      description: The audit trail records this for an operator. A caller that is also a client, or that is anonymous, must send `reason`, which may be empty, to count as one.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/SessionInPath'
      - name: reason
        in: query
        description: The reason for this action, which the audit trail records.
        schema:
          type: string
          maxLength: 1024
      responses:
        '204':
          description: The session has ended, or had already ended.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/sessions/{session}/renew:
    post:
      operationId: renewSession
      summary: Renew a session
      description: Renew a session three times per ttl. A client must treat its locks as lost once a whole ttl has passed
        since it sent the last successful renewal. The leader answers only if a majority has recently confirmed its
        leadership.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/SessionInPath'
      responses:
        '200':
          description: The session is renewed. Release any listed claim that your client does not know.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
              examples:
                session:
                  value:
                    session: s-4f1e0c7d9a2b4c6e8f00112233445566
                    owner: billing-2
                    ttl: 15s
                    delay: 0s
                    opened_at: '2026-01-31T08:00:00.000Z'
                    claims:
                    - claim: 7f3a19c2e4
                      state: held
                      locks:
                      - name: invoices
                        mode: exclusive
                        token: 1767168000000001
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/LeaseEnded'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/sessions/{session}/metadata:
    post:
      operationId: describeSession
      summary: Replace the metadata of a session
      description: Clients that watch one of its locks are notified at once. The request does not renew the session.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/SessionInPath'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SessionDescription'
            examples:
              moved:
                value:
                  metadata:
                    url: http://billing-2.example:8080
      responses:
        '200':
          description: The metadata is replaced.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Session'
              examples:
                session:
                  value:
                    session: s-4f1e0c7d9a2b4c6e8f00112233445566
                    owner: billing-2
                    ttl: 15s
                    delay: 0s
                    metadata:
                      url: http://billing-2.example:8080
                    opened_at: '2026-01-31T08:00:00.000Z'
                    claims: []
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/LeaseEnded'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/locks:
    post:
      operationId: claimLocks
      summary: Acquire locks
      description: All requested locks are granted together. The request waits in a queue until they are free.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/PreferLock'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Claim'
            examples:
              first:
                value:
                  owner: billing-2
                  ttl: 15s
                  claim: 7f3a19c2e4
                  locks:
                  - name: invoices
              next:
                value:
                  session: s-4f1e0c7d9a2b4c6e8f00112233445566
                  claim: 91bb07aa52
                  locks:
                  - name: stock:lamp
                    mode: shared
                  - name: prices
                  queue: false
      responses:
        '200':
          description: The claim holds the locks.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClaimState'
              examples:
                held:
                  value:
                    session: s-4f1e0c7d9a2b4c6e8f00112233445566
                    ttl: 15s
                    claim: 7f3a19c2e4
                    state: held
                    locks:
                    - name: invoices
                      mode: exclusive
                      token: 1767168000000001
        '202':
          description: The locks are not free yet. Send the same request again, which keeps its position in the queue.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClaimState'
              examples:
                waiting:
                  value:
                    session: s-4f1e0c7d9a2b4c6e8f00112233445566
                    ttl: 15s
                    claim: 7f3a19c2e4
                    state: waiting
                    locks:
                    - name: invoices
                      mode: exclusive
                    place: 2
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/LockConflict'
        '410':
          $ref: '#/components/responses/LeaseEnded'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/ClaimReused'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: listLocks
      summary: List locks that are held or waited for
      tags:
      - locks
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - name: name_prefix
        in: query
        description: Return only locks whose name starts with this text.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: contended
        in: query
        description: If true, return only locks for which a claim is waiting.
        schema:
          type: boolean
      - name: owner
        in: query
        description: Return only locks that this owner holds.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: cursor
        in: query
        description: The `next_cursor` of the previous page. Omit it for the first page.
        schema:
          type: string
      - name: limit
        in: query
        description: The maximum number of items on a page.
        schema:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
      responses:
        '200':
          description: A page, which may have fewer items than asked for.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/LockPage'
              examples:
                page:
                  value:
                    locks:
                    - name: invoices
                      state: held
                      token: 1767168000000001
                      holders:
                      - owner: billing-2
                        mode: exclusive
                        since: '2026-01-31T08:00:00.000Z'
                      waiting: 3
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/locks/{lock}:
    get:
      operationId: getLock
      summary: Read a lock and its holders
      description: A name that was never used is reported as a free lock.
      tags:
      - locks
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - $ref: '#/components/parameters/LockInPath'
      - name: unless_token
        in: query
        description: Delay the response until the lock's token differs from this value, or the time in Prefer has passed. A
          free lock has the token 0.
        schema:
          type: integer
          format: int64
          minimum: 0
      - name: unless_version
        in: query
        description: Delay the response until the lock's `version` differs from this value, which happens when its holders
          or their metadata change.
        schema:
          $ref: '#/components/schemas/LockVersion'
      - $ref: '#/components/parameters/PreferLock'
      responses:
        '200':
          description: The current state.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Lock'
              examples:
                held:
                  value:
                    name: invoices
                    state: held
                    token: 1767168000000001
                    holders:
                    - owner: billing-2
                      mode: exclusive
                      since: '2026-01-31T08:00:00.000Z'
                    waiting: 3
                free:
                  value:
                    name: invoices
                    state: free
                    token: 0
                    holders: []
                    waiting: 0
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    delete:
      operationId: freeLock
      summary: 'Operators: take a lock from its holder'
      description: The holder may still be working. Use this only for a faulty client that keeps renewing its session.
      tags:
      - locks
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/LockInPath'
      - name: token
        in: query
        required: true
        description: The fencing token of the holder that is to lose the lock.
        schema:
          type: integer
          format: int64
          minimum: 1
      - name: reason
        in: query
        description: The reason for this action, which the audit trail records.
        schema:
          type: string
          maxLength: 1024
      responses:
        '204':
          description: The lock is released, and passes to the next waiting claim.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '410':
          $ref: '#/components/responses/LeaseEnded'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/locks/{lock}/done:
    get:
      operationId: wasDone
      summary: Check whether a task was completed under a lock
      description: Ask while you have the lock. The newest 1,000,000 names are remembered.
      tags:
      - locks
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - $ref: '#/components/parameters/LockInPath'
      - name: name
        in: query
        required: true
        description: The name of the task. Each lock has its own task names.
        schema:
          $ref: '#/components/schemas/LockName'
      responses:
        '200':
          description: Whether the task was completed, and when.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Done'
              examples:
                not_yet:
                  value:
                    lock: reports
                    name: '2026-01-31'
                    done: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    post:
      operationId: noteDone
      summary: Record that a task was completed under a lock
      description: Send this before you release the lock, so that the next holder finds the record.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/LockInPath'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/DoneNote'
            examples:
              note:
                value:
                  name: '2026-01-31'
      responses:
        '200':
          description: The task is recorded, or was already recorded.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Done'
              examples:
                done:
                  value:
                    lock: reports
                    name: '2026-01-31'
                    done: true
                    done_at: '2026-01-31T02:00:07.000Z'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/claims/{claim}:
    delete:
      operationId: releaseClaim
      summary: Release what a claim holds, or leave the queue
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/ClaimId'
      - name: session
        in: query
        required: true
        description: The session to which the claim belongs.
        schema:
          $ref: '#/components/schemas/SessionId'
      responses:
        '204':
          description: The claim has ended, or had already ended.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants:
    get:
      operationId: listParticipants
      summary: List registered participants
      description: Answered by the addressed node from its own state, which may be behind.
      tags:
      - participants
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - name: health
        in: query
        description: If true, the node asks the leader for the field `health`, and includes it.
        schema:
          type: boolean
      responses:
        '200':
          description: All registered participants.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ParticipantList'
              examples:
                list:
                  value:
                    participants:
                    - name: orders
                      base_url: http://orders:8080
                      call_timeout: 10s
                      max_concurrent_calls: 64
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants/{name}:
    get:
      operationId: getParticipant
      summary: Read a registration
      description: Answered by the addressed node from its own state, which may be behind.
      tags:
      - participants
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - $ref: '#/components/parameters/Name'
      - name: health
        in: query
        description: If true, the node asks the leader for the field `health`, and includes it.
        schema:
          type: boolean
      responses:
        '200':
          description: The registration.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Participant'
              examples:
                participant:
                  value:
                    name: orders
                    base_url: http://orders:8080
                    call_timeout: 10s
                    max_concurrent_calls: 64
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    put:
      operationId: putParticipant
      summary: Register a participant, or change its registration
      description: A caller that has only the role participant may register only its own name from the access file. Only an
        operator may register or replace an external HTTP API, and the field `plain` cannot change while an unfinished
        transaction names the participant. A base_url with 0.0.0.0 or [::] is rejected unless the caller and all nodes run
        on one machine. When a service registers itself, omitted fields keep their values, and the old base_url stays while
        the same database answers there. Nodes with TLS reject a new http URL off loopback, unless they have api.insecure.
      tags:
      - participants
      x-roles:
      - operator
      - participant
      parameters:
      - $ref: '#/components/parameters/Name'
      - $ref: '#/components/parameters/OnlyNew'
      - name: renew
        in: query
        description: 'A running service sends true to check that the cluster still knows it. A known name stays unchanged
          (204, or 200 with wants_secret), a name whose removal is in the audit trail is rejected (404), and any other name
          is registered (200). The cluster also adopts the base_url in three cases: it was restored and awaits the
          service, it assigns the name to this service''s database, or the registered replica of the same database does not
          respond.'
        schema:
          type: boolean
      - name: Concordat-Database
        in: header
        description: The ids of the service's database, separated by commas. Another database keeps
          the name (409) if it is pinned or answers at the registered URL. A registration without ids at another URL clears
          an id that is not pinned.
        schema:
          type: string
      - name: Concordat-Copy
        in: header
        description: With true, `plain` is stored as it is, without default answers. `concordat group add` sends it, so that
          an external HTTP API has the same meaning in every shard.
        schema:
          type: boolean
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ParticipantDefinition'
            examples:
              definition:
                value:
                  base_url: http://orders:8080
                  call_timeout: 10s
              plain:
                value:
                  base_url: https://api.pay.example
                  plain:
                    do:
                      path: /v1/charges
                      repeats: Idempotency-Key
                      result:
                        id:
                          $: /body/id
                    undo:
                      path: /v1/charges/{/result/id}/refund
                      repeats: Idempotency-Key
      responses:
        '200':
          description: Registered.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Participant'
              examples:
                participant:
                  value:
                    name: orders
                    base_url: http://orders:8080
                    call_timeout: 10s
                    max_concurrent_calls: 64
        '204':
          description: With renew and without wants_secret, the name is registered already.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/RegistrationRefused'
        '412':
          $ref: '#/components/responses/AlreadyExists'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    delete:
      operationId: removeParticipant
      summary: Remove a registration
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      - name: reason
        in: query
        description: The reason for this action, which the audit trail records.
        schema:
          type: string
          maxLength: 1024
      responses:
        '204':
          description: Removed.
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/ParticipantInUse'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants/{name}/pause:
    post:
      operationId: pauseParticipant
      summary: Pause a participant, so that it gets no new work
      description: New branches that name the participant, including joined ones, get 409 participant-paused. Saga steps and
        undos at the participant wait, as do those sagas' steps with `hold` at other participants. An interactive saga that
        already has a step on hold gets 409 instead. Running transactions finish. The pause survives leader changes and new
        registrations.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Reason'
            examples:
              usual:
                value:
                  reason: maintenance of the database
      responses:
        '200':
          description: Paused.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Participant'
              examples:
                usual:
                  value:
                    name: inventory
                    base_url: http://inventory:8081
                    call_timeout: 10s
                    max_concurrent_calls: 64
                    paused: true
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants/{name}/resume:
    post:
      operationId: resumeParticipant
      summary: End the pause of a participant
      description: Waiting steps start at once. This also ends a pause by the leader. For a participant that is not paused, it
        ends the wait for the check of a new address.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Reason'
            examples:
              usual:
                value:
                  reason: maintenance of the database
      responses:
        '200':
          description: Not paused.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Participant'
              examples:
                usual:
                  value:
                    name: inventory
                    base_url: http://inventory:8081
                    call_timeout: 10s
                    max_concurrent_calls: 64
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants/{name}/recheck:
    post:
      operationId: startRecheck
      summary: Start a scan for lost commits
      description: The leader asks the participant for each of its commits and undos of the last day whose record the
        cluster has. Earlier findings stay listed. An external HTTP API cannot be checked.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Reason'
            examples:
              usual:
                value:
                  reason: maintenance of the database
      responses:
        '202':
          description: Started.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Recheck'
              examples:
                usual:
                  value:
                    participant: inventory
                    state: running
                    checked: 0
                    remaining: 200
                    lost_count: 0
                    lost: []
                    complete_since: '2026-01-31T08:00:00.000Z'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: getRecheck
      summary: Read the last scan for lost commits
      description: The result is in the log, and a new leader repeats a scan for lost commits that has
        not ended.
      tags:
      - participants
      x-roles:
      - operator
      - viewer
      parameters:
      - $ref: '#/components/parameters/Name'
      responses:
        '200':
          description: Progress and findings.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Recheck'
              examples:
                usual:
                  value:
                    participant: inventory
                    state: finished
                    reaches_back: true
                    checked: 200
                    remaining: 0
                    lost_count: 1
                    lost:
                    - xid: order-17
                      branch: 1
                      decided_at: '2026-01-31T08:00:00.000Z'
                    complete_since: '2026-01-31T08:00:00.000Z'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    delete:
      operationId: clearRecheck
      summary: Stop the scan for lost commits and clear its findings
      description: This ends the alarm. It repairs nothing, and keeps the recorded repairs.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      - name: reason
        in: query
        description: The reason for this action, which the audit trail records.
        schema:
          type: string
          maxLength: 1024
      responses:
        '200':
          description: Cleared.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Recheck'
              examples:
                usual:
                  value:
                    participant: inventory
                    state: none
                    checked: 0
                    remaining: 0
                    lost_count: 0
                    lost: []
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/participants/{name}/repairs:
    post:
      operationId: recordRepair
      summary: Record that lost commits were repaired
      description: Scans no longer list these branches, a transaction that waits for their commit ends, and a saga that
        aborts undoes them. A branch must be listed as lost, or have refused its commit. The request is safe to retry.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RepairRequest'
            examples:
              usual:
                value:
                  xid: order-17
                  reason: booked again by hand
      responses:
        '200':
          description: Recorded. The list has the remaining losses.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Recheck'
              examples:
                usual:
                  value:
                    participant: inventory
                    state: finished
                    reaches_back: true
                    checked: 200
                    remaining: 0
                    lost_count: 0
                    repaired_count: 1
                    lost: []
                    complete_since: '2026-01-31T08:00:00.000Z'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/ParticipantNotFound'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/NothingToSettle'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/groups:
    get:
      operationId: listGroups
      x-stability: beta
      summary: List the shards that this cluster knows
      tags:
      - cluster
      x-roles:
      - client
      - operator
      - viewer
      responses:
        '200':
          description: The shards. The list is empty without sharding.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/GroupList'
              examples:
                usual:
                  value:
                    id: 4f2a0d91347dbb98
                    xid_number: 48024
                    groups:
                    - name: a
                      id: 4f2a0d91347dbb98
                      urls:
                      - http://a1:8700
                      remembers_from: 0
                    - name: b
                      id: 90c1e07a55d2f3b4
                      urls:
                      - http://b1:8700
                      remembers_from: 2
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    put:
      operationId: storeGroups
      x-stability: beta
      summary: Store the list of shards in this cluster
      description: '`concordat group add` sends this to the first shard, and then to the others. The new list must start
        with the names of the current list, and must contain this cluster''s id.'
      tags:
      - cluster
      x-roles:
      - operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/GroupListRequest'
            examples:
              usual:
                value:
                  groups:
                  - name: a
                    id: 4f2a0d91347dbb98
                    urls:
                    - http://a1:8700
                    remembers_from: 0
                  - name: b
                    id: 90c1e07a55d2f3b4
                    urls:
                    - http://b1:8700
                    remembers_from: 2
      responses:
        '200':
          description: Stored.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/GroupList'
              examples:
                usual:
                  value:
                    id: 4f2a0d91347dbb98
                    xid_number: 48024
                    groups:
                    - name: a
                      id: 4f2a0d91347dbb98
                      urls:
                      - http://a1:8700
                      remembers_from: 0
                    - name: b
                      id: 90c1e07a55d2f3b4
                      urls:
                      - http://b1:8700
                      remembers_from: 2
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/groups/lookup:
    get:
      operationId: lookUpTransaction
      x-stability: beta
      summary: 'Protocol: ask whether this shard has a transaction'
      description: Nodes of other shards send this request, with their caller's credentials. The read is linearizable.
      tags:
      - cluster
      x-roles:
      - client
      - participant
      - operator
      - viewer
      parameters:
      - name: xids
        in: query
        description: Up to 8 xids, separated by commas.
        schema:
          type: string
      - name: key
        in: query
        description: An idempotency key.
        schema:
          type: string
      - name: home
        in: query
        description: True if this is the owning shard of the xids or the key. Its newest tombstones (aborts recorded for
          unknown xids) then count too.
        schema:
          type: boolean
      responses:
        '200':
          description: The strongest record under any of the names.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Lookup'
              examples:
                usual:
                  value:
                    found: transaction
                    xid: order-17._b
                    remembers_from: 2
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/restore-point:
    put:
      operationId: recordRestorePoint
      summary: 'Operators: record the newest restore point'
      description: '`concordat restore-point` sends this. The audit trail records it.'
      tags:
      - cuts
      x-roles:
      - operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RestorePointRequest'
            examples:
              usual:
                value:
                  name: nightly-1001-7
                  databases:
                  - participants:
                    - orders
                    system: '7423120000000000001'
                    timeline: 1
                    lsn: 0/3000090
                  without:
                  - mail
      responses:
        '200':
          description: Recorded.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RestorePoint'
              examples:
                usual:
                  value:
                    name: nightly-1001-7
                    at: '2026-01-31T08:00:00.000Z'
                    databases:
                    - participants:
                      - orders
                      system: '7423120000000000001'
                      timeline: 1
                      lsn: 0/3000090
                    without:
                    - mail
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
    get:
      operationId: getRestorePoint
      summary: 'Operators: read the newest restore point'
      tags:
      - cuts
      x-roles:
      - operator
      - viewer
      responses:
        '200':
          description: The last one that was recorded.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RestorePoint'
              examples:
                usual:
                  value:
                    name: nightly-1001-7
                    at: '2026-01-31T08:00:00.000Z'
                    databases:
                    - participants:
                      - orders
                      system: '7423120000000000001'
                      timeline: 1
                      lsn: 0/3000090
                    without:
                    - mail
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '404':
          $ref: '#/components/responses/NoRestorePoint'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cuts:
    post:
      operationId: beginCut
      summary: Begin a consistent snapshot by holding back commits
      description: The leader answers once no transaction is committed at only some of the participants. Take your database
        snapshots, then send DELETE to release the commits. The request waits up to 10 s for other consistent snapshots to
        end. It holds back commits on every shard.
      tags:
      - cuts
      x-roles:
      - operator
      - cut
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CutRequest'
            examples:
              usual:
                value:
                  participants:
                  - orders
                  - inventory
                  limit: 500ms
      responses:
        '201':
          description: Commits are held.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cut'
              examples:
                usual:
                  value:
                    cut: 1001-7
                    sagas:
                    - trip-17
                    restored: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/CutRefused'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '422':
          $ref: '#/components/responses/Unprocessable'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cuts/{cut}:
    delete:
      operationId: endCut
      summary: Release the commits and confirm the consistent snapshot
      description: Use your database snapshots only after a 200 response. The request is safe to retry. Only the caller that
        began the consistent snapshot, or an operator, may end it. If an operator ends it, it is invalid for that caller.
      tags:
      - cuts
      x-roles:
      - operator
      - cut
      parameters:
      - $ref: '#/components/parameters/CutId'
      responses:
        '200':
          description: Each transaction is in all snapshots or in none, except the listed sagas.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ConfirmedCut'
              examples:
                usual:
                  value:
                    cut: 1001-7
                    held_ms: 12
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/CutRefused'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cuts/{cut}/state:
    get:
      operationId: saveCutState
      summary: 'Operators: download the cluster''s state at a consistent snapshot'
      description: Returns a file for `concordatd --restore`. The leader serves it for a minute after it has confirmed a
        consistent snapshot with `save`. Other nodes do not forward this request. With sharding, the id has one segment for
        each shard, separated by dots. Send each shard's leader its own segment.
      tags:
      - cuts
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/CutId'
      responses:
        '200':
          description: The file.
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
              examples:
                beginning:
                  summary: The first bytes
                  value: CCDTSNP
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/CutRefused'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/audit:
    get:
      operationId: listAudit
      summary: Read the audit trail
      description: Answered by the addressed node from its own state, also without a leader.
      tags:
      - cluster
      x-roles:
      - operator
      - viewer
      parameters:
      - name: object
        in: query
        description: Only actions on this xid, participant or node.
        schema:
          type: string
      - name: cursor
        in: query
        description: The `next_cursor` of the previous page. Omit it for the first page.
        schema:
          type: string
      - name: limit
        in: query
        description: The maximum number of actions on a page.
        schema:
          type: integer
          minimum: 1
          maximum: 200
          default: 50
      responses:
        '200':
          description: A page, newest first.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AuditPage'
              examples:
                page:
                  value:
                    actions:
                    - at: '2026-01-31T08:00:00.000Z'
                      who: ops
                      action: abort
                      object: g0-7-42
                      reason: stuck since the migration
                      log_index: 1042
                    next_cursor: '1042.1'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/cluster:
    get:
      operationId: getCluster
      summary: The cluster as this node or the leader sees it
      tags:
      - cluster
      x-roles:
      - operator
      - viewer
      parameters:
      - name: consistency
        in: query
        description: With `leader`, a follower asks the leader, and uses its own state only if that fails. With `stale`, the
          addressed node always answers from its own state.
        schema:
          type: string
          enum:
          - leader
          - stale
          default: stale
      - name: node
        in: query
        description: The id of the node that must answer, regardless of `consistency`. The response is 503 if that node does
          not answer.
        schema:
          type: integer
          format: int64
          minimum: 1
      responses:
        '200':
          description: The current state.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
              examples:
                leader:
                  value:
                    cluster: production
                    node_id: 1
                    role: leader
                    leader_id: 1
                    serving: true
                    term: 7
                    epoch: 1001
                    last_index: 1047
                    commit_index: 1047
                    applied_index: 1047
                    snapshot_index: 900
                    replayed: true
                    draining: false
                    version: 0.10.0
                    level: 6
                    nodes:
                    - id: 1
                      api_url: http://c1:8700
                      peer_address: c1:8701
                      is_self: true
                      is_leader: true
                      match_index: 1047
                    - id: 2
                      api_url: http://c2:8700
                      peer_address: c2:8701
                      is_self: false
                      is_leader: false
                      match_index: 1047
                      connected: true
                      last_contact_ms: 31
                      lag: 0
                    - id: 3
                      api_url: http://c3:8700
                      peer_address: c3:8701
                      is_self: false
                      is_leader: false
                      match_index: 1012
                      connected: false
                      last_contact_ms: 64210
                      lag: 35
                      trouble: 'cannot connect to 10.0.0.3:8701: Connection refused'
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/summary:
    get:
      operationId: getSummary
      summary: Summarize waiting transactions, recent aborts and traffic
      description: The counts cover all transactions. Above 2,000 unfinished ones the leader counts every 10 s, and not for each request.
      tags:
      - transactions
      x-roles:
      - operator
      - viewer
      parameters:
      - name: traffic
        in: query
        description: If true, include the field `traffic`.
        schema:
          type: boolean
      - name: consistency
        in: query
        description: With `leader`, a follower asks the leader, and uses its own state only if that fails. With `stale`, the
          addressed node always answers from its own state.
        schema:
          type: string
          enum:
          - leader
          - stale
          default: leader
      responses:
        '200':
          description: The summary.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Summary'
              examples:
                calm:
                  value:
                    unfinished: 3
                    counted_at: '2026-01-31T08:00:00.000Z'
                    waiting: 0
                    causes: []
                    aborts: []
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/history:
    get:
      operationId: getHistory
      summary: Decisions and waiting transactions over the last hours
      description: Every node counts in memory since its start, for at most six hours. A follower asks the leader.
      tags:
      - cluster
      x-roles:
      - operator
      - viewer
      parameters:
      - name: range
        in: query
        description: The period to return, at most 6h. The default is one hour.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: consistency
        in: query
        description: With `leader`, a follower asks the leader, and uses its own state only if that fails. With `stale`, the
          addressed node always answers from its own state.
        schema:
          type: string
          enum:
          - leader
          - stale
          default: leader
      responses:
        '200':
          description: The history.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/History'
              examples:
                history:
                  value:
                    points:
                    - at: '2026-01-31T08:00:00.000Z'
                      length_ms: 10000
                      committed: 4100
                      aborted: 12
                      waiting: 0
                      p50_ms: 5
                      p99_ms: 25
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/cluster/transfer:
    post:
      operationId: transferLeadership
      summary: Hand leadership to another node
      tags:
      - cluster
      x-roles:
      - operator
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Transfer'
            examples:
              any:
                value:
                  reason: kernel update
              node:
                value:
                  to: 2
                  reason: kernel update
      responses:
        '202':
          description: The hand-over has begun.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
              examples:
                leader:
                  value:
                    cluster: production
                    node_id: 1
                    role: leader
                    leader_id: 1
                    serving: true
                    term: 7
                    epoch: 1001
                    last_index: 1047
                    commit_index: 1047
                    applied_index: 1047
                    snapshot_index: 900
                    replayed: true
                    draining: false
                    version: 0.10.0
                    level: 6
                    nodes:
                    - id: 1
                      api_url: http://c1:8700
                      peer_address: c1:8701
                      is_self: true
                      is_leader: true
                      match_index: 1047
                    - id: 2
                      api_url: http://c2:8700
                      peer_address: c2:8701
                      is_self: false
                      is_leader: false
                      match_index: 1047
                    - id: 3
                      api_url: http://c3:8700
                      peer_address: c3:8701
                      is_self: false
                      is_leader: false
                      match_index: 1046
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/TransferRefused'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cluster/level:
    put:
      operationId: raiseLevel
      summary: Confirm that the cluster has feature level 6
      description: The request changes nothing, because a leader raises the level with its first entry.
      tags:
      - cluster
      x-roles:
      - operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/LevelRequest'
            examples:
              raise:
                value:
                  level: 6
      responses:
        '200':
          description: The cluster has the feature level.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RaisedLevel'
              examples:
                raised:
                  value:
                    level: 6
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cluster/members:
    post:
      operationId: addMember
      summary: Add a running node with an empty disk to the cluster
      tags:
      - cluster
      x-roles:
      - operator
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MemberAddition'
            examples:
              node:
                value:
                  id: 4
                  reason: more room
      responses:
        '202':
          description: The change has begun. GET /v1/cluster shows its progress.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
              examples:
                leader:
                  value:
                    cluster: production
                    node_id: 1
                    role: leader
                    leader_id: 1
                    serving: true
                    term: 7
                    epoch: 1001
                    last_index: 1047
                    commit_index: 1047
                    applied_index: 1047
                    snapshot_index: 900
                    replayed: true
                    draining: false
                    version: 0.10.0
                    level: 6
                    nodes:
                    - id: 1
                      api_url: http://c1:8700
                      peer_address: c1:8701
                      is_self: true
                      is_leader: true
                      match_index: 1047
                    - id: 2
                      api_url: http://c2:8700
                      peer_address: c2:8701
                      is_self: false
                      is_leader: false
                      match_index: 1047
                    - id: 3
                      api_url: http://c3:8700
                      peer_address: c3:8701
                      is_self: false
                      is_leader: false
                      match_index: 1046
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/MemberRefused'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/cluster/members/{id}:
    delete:
      operationId: removeMember
      summary: Remove a node from the cluster
      description: A leader that is to be removed hands over first, and returns the answer of the new leader.
        The request lapses unless a majority of the remaining voters answers the leader within two seconds.
        So repeat it until GET /v1/cluster no longer lists the node.
      tags:
      - cluster
      x-roles:
      - operator
      parameters:
      - name: id
        in: path
        required: true
        description: The node's id.
        schema:
          type: integer
          minimum: 1
      - name: reason
        in: query
        description: The reason for this action, which the audit trail records.
        schema:
          type: string
          maxLength: 1024
      responses:
        '202':
          description: The change has begun. GET /v1/cluster shows its progress.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
              examples:
                leader:
                  value:
                    cluster: production
                    node_id: 1
                    role: leader
                    leader_id: 1
                    serving: true
                    term: 7
                    epoch: 1001
                    last_index: 1047
                    commit_index: 1047
                    applied_index: 1047
                    snapshot_index: 900
                    replayed: true
                    draining: false
                    version: 0.10.0
                    level: 6
                    nodes:
                    - id: 1
                      api_url: http://c1:8700
                      peer_address: c1:8701
                      is_self: true
                      is_leader: true
                      match_index: 1047
                    - id: 2
                      api_url: http://c2:8700
                      peer_address: c2:8701
                      is_self: false
                      is_leader: false
                      match_index: 1047
                    - id: 3
                      api_url: http://c3:8700
                      peer_address: c3:8701
                      is_self: false
                      is_leader: false
                      match_index: 1046
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '409':
          $ref: '#/components/responses/MemberRefused'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/node/state:
    get:
      operationId: saveState
      summary: The replicated state, for a backup
      description: A file for `concordatd --restore`. It holds everything that the cluster had decided when the request
        began. A node answers 503 `not-ready` if no leader with a majority confirms this within ten seconds.
      tags:
      - cluster
      x-roles:
      - operator
      parameters:
      - name: consistency
        in: query
        description: With `stale`, return the addressed node's own state, which may be out of date. A node that has not
          replayed its log still answers 503.
        schema:
          type: string
          enum:
          - linearizable
          - stale
          default: linearizable
      responses:
        '200':
          description: The file.
          content:
            application/octet-stream:
              schema:
                type: string
                format: binary
              examples:
                beginning:
                  summary: The first bytes
                  value: CCDTSNP
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/check:
    get:
      operationId: checkGuarantees
      summary: Check which guarantees hold, and how to fix the others
      description: The leader asks every node and every service for its facts, and answers within five seconds. A check changes
        nothing. At most four run at once.
      tags:
      - cluster
      x-roles:
      - operator
      - viewer
      parameters:
      - name: accept
        in: query
        description: Guarantees and conditions whose failure you accept, separated by commas. They add to the setting
          check.accept.
        schema:
          type: string
      responses:
        '200':
          description: The result, also if a guarantee fails.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Check'
              examples:
                fsync:
                  value:
                    verdict: fails
                    checked_at: '2026-01-31T08:00:00.000Z'
                    guarantees:
                    - name: survives-crash
                      verdict: fails
                      findings:
                      - condition: fsync
                        verdict: fails
                        subjects:
                        - inventory
                        cause: fsync is off, so a power cut loses votes and commits
                        remedy: ALTER SYSTEM SET fsync = on; SELECT pg_reload_conf()
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
        '504':
          $ref: '#/components/responses/OutcomeUnknown'
  /v1/node/facts:
    get:
      operationId: getNodeFacts
      summary: 'Protocol: read the settings of this node that the leader''s check evaluates'
      tags:
      - cluster
      security: []
      responses:
        '200':
          description: The facts.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeFacts'
              examples:
                sound:
                  value:
                    has_fsync: true
                    has_access_file: true
                    is_on_loopback: false
                    lacks_tls: false
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/node/drain:
    post:
      operationId: drainNode
      summary: Make this node not ready and hand leadership over
      description: 'Until it restarts, the node answers with `Connection: close`, so that kept connections move to other nodes.
        The drain does not wait for its entry in the audit trail. Without a leader, or with a leader of an older version, only the node''s log records it.'
      tags:
      - cluster
      x-roles:
      - operator
      requestBody:
        required: false
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Reason'
            examples:
              reason:
                value:
                  reason: kernel update
      responses:
        '202':
          description: Draining.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Cluster'
              examples:
                draining:
                  value:
                    cluster: production
                    node_id: 1
                    role: leader
                    leader_id: 1
                    serving: true
                    term: 7
                    epoch: 1001
                    last_index: 1047
                    commit_index: 1047
                    applied_index: 1047
                    snapshot_index: 900
                    replayed: true
                    draining: true
                    version: 0.10.0
                    level: 6
                    nodes:
                    - id: 1
                      api_url: http://c1:8700
                      peer_address: c1:8701
                      is_self: true
                      is_leader: true
                      match_index: 1047
                    - id: 2
                      api_url: http://c2:8700
                      peer_address: c2:8701
                      is_self: false
                      is_leader: false
                      match_index: 1047
                    - id: 3
                      api_url: http://c3:8700
                      peer_address: c3:8701
                      is_self: false
                      is_leader: false
                      match_index: 1046
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '413':
          $ref: '#/components/responses/PayloadTooLarge'
        '415':
          $ref: '#/components/responses/UnsupportedMediaType'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/caller:
    get:
      operationId: getCaller
      summary: Read the caller's name and roles
      tags:
      - cluster
      x-roles:
      - client
      - participant
      - operator
      - viewer
      - cut
      responses:
        '200':
          description: The name and roles from the node's access file.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Caller'
              examples:
                operator:
                  value:
                    name: ops
                    roles:
                    - operator
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/events:
    get:
      operationId: streamEvents
      summary: Decisions and state changes as server-sent events
      description: Each event is one `data:` line with an Event. The stream ends where events would be missing, such as for a
        reader that is too slow.
      tags:
      - transactions
      x-roles:
      - operator
      - viewer
      parameters:
      - name: rate
        in: query
        description: The maximum number of events per second. The stream reports omitted events within a second, as in
          {"event":"skipped","count":812}.
        schema:
          type: integer
          minimum: 1
          maximum: 4294967295
      responses:
        '200':
          description: The stream.
          content:
            text/event-stream:
              schema:
                type: string
              examples:
                decided:
                  value: 'data: {"event":"decided","xid":"g0-7-42","log_index":1042,"outcome":"committed"}


                    '
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /livez:
    get:
      operationId: isAlive
      summary: The process runs
      tags:
      - health
      security: []
      responses:
        '200':
          description: The process is running.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
              examples:
                alive:
                  value:
                    status: alive
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /readyz:
    get:
      operationId: isReady
      summary: The log is replayed, the node is not draining, and the others do not refuse it
      description: 'It does not require a leader: a cluster that starts could never become ready. On Kubernetes a node is
        not ready while the StatefulSet has too few pods for the cluster to decide.'
      tags:
      - health
      security: []
      responses:
        '200':
          description: Ready.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
              examples:
                ready:
                  value:
                    status: ready
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/NotReady'
  /healthz:
    get:
      operationId: isHealthy
      summary: A request at this node would get decided now
      description: For load balancers. The node is ready, and it is a serving leader with a majority or reaches the API of
        its leader. A healthy node stays healthy during an election for `api.leader_wait`.
      tags:
      - health
      security: []
      responses:
        '200':
          description: Healthy.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
              examples:
                healthy:
                  value:
                    status: healthy
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/NotHealthy'
  /metrics:
    get:
      operationId: getMetrics
      summary: Prometheus metrics
      tags:
      - health
      x-roles:
      - operator
      - viewer
      responses:
        '200':
          description: Text exposition.
          content:
            text/plain:
              schema:
                type: string
              examples:
                serving:
                  value: 'concordat_serving 1

                    '
        '400':
          $ref: '#/components/responses/InvalidRequest'
        '401':
          $ref: '#/components/responses/Unauthenticated'
        '403':
          $ref: '#/components/responses/Forbidden'
        '405':
          $ref: '#/components/responses/MethodNotAllowed'
        '408':
          $ref: '#/components/responses/RequestTimeout'
        '431':
          $ref: '#/components/responses/HeaderTooLarge'
        '500':
          $ref: '#/components/responses/InternalError'
        '503':
          $ref: '#/components/responses/Unavailable'
  /v1/branches/{xid}/{branch}/prepare:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantPrepare
      tags:
      - participant
      summary: Do the work, make it durable, vote
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Work'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: prepare
                  epoch: 1001
                  attempt: 1
                  protocol: 2pc
                  participant: orders
                  payload:
                    order: 17
                  participants:
                  - branch: 1
                    participant: inventory
                    base_url: http://inventory:8080
                  capability: 4f2a
                  coordinators:
                  - http://c1:8700
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                'yes':
                  value:
                    status: 200
                    vote: 'yes'
                'no':
                  value:
                    status: 200
                    vote: 'no'
                    reason: out of stock
                read_only:
                  value:
                    status: 200
                    vote: read_only
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                late:
                  value:
                    status: 409
                    reason: a later epoch has been seen
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/pre-commit:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantPreCommit
      tags:
      - participant
      summary: 'Quorum 3PC: accept ballot 0'
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: pre-commit
                  epoch: 1001
                  attempt: 1
                  protocol: 3pc
                  participant: orders
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                accepted:
                  value:
                    status: 200
                decided:
                  value:
                    status: 200
                    outcome: committed
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                ballot:
                  value:
                    status: 409
                    reason: ballot
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/commit:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantCommit
      tags:
      - participant
      summary: Make the branch's effect visible
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: commit
                  epoch: 1001
                  attempt: 1
                  protocol: 2pc
                  participant: orders
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                done:
                  value:
                    status: 200
                    outcome: committed
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                lost:
                  value:
                    status: 409
                    reason: the prepared branch is gone
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/abort:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantAbort
      tags:
      - participant
      summary: Roll the branch back, and refuse any later prepare for it
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: abort
                  epoch: 1001
                  attempt: 1
                  protocol: 2pc
                  participant: orders
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                done:
                  value:
                    status: 200
                    outcome: aborted
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                heuristic:
                  value:
                    status: 409
                    outcome: committed
                    reason: committed by hand
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/commit-one-phase:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantCommitOnePhase
      tags:
      - participant
      summary: Run and commit a saga step, or a transaction's only branch
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/Results'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: commit-one-phase
                  epoch: 1001
                  attempt: 1
                  protocol: 2pc
                  participant: orders
                  payload:
                    order: 17
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                committed:
                  value:
                    status: 200
                    outcome: committed
                refused:
                  value:
                    status: 200
                    outcome: aborted
                    reason: out of stock
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                prepared:
                  value:
                    status: 409
                    reason: the branch is prepared
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/learn:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantLearn
      tags:
      - participant
      summary: 'Quorum 3PC: tell an outcome that participants reached by themselves'
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: learn
                  epoch: 1001
                  attempt: 1
                  protocol: 3pc
                  participant: orders
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                none:
                  value:
                    status: 200
                known:
                  value:
                    status: 200
                    outcome: aborted
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The participant refuses permanently.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                unknown:
                  value:
                    status: 409
                    reason: no such branch
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/{xid}/{branch}/seal:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantSeal
      tags:
      - participant
      summary: Ensure that a step which has not committed never will
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Traceparent'
      - $ref: '#/components/parameters/Tracestate'
      - $ref: '#/components/parameters/Results'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BranchRequest'
            examples:
              call:
                value:
                  operation: seal
                  epoch: 1001
                  attempt: 1
                  protocol: 2pc
                  participant: orders
      responses:
        '200':
          description: The operation is complete, through this call or an earlier one.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                sealed:
                  value:
                    status: 200
                    outcome: aborted
                    reason: never done, and given up
                done:
                  value:
                    status: 200
                    outcome: committed
                    result:
                      booking: H-9
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '409':
          description: The branch is prepared. The coordinator repeats commit-one-phase to learn its outcome.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                other:
                  value:
                    status: 409
                    reason: the branch is prepared, for another transaction of this xid
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '425':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 425
                    retry_after_ms: 100
        '429':
          description: Nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 429
                    retry_after_ms: 100
        '503':
          description: With Retry-After or retry_after_ms, this means that nothing was done. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches:batch:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantBatch
      tags:
      - participant
      summary: Many operations in one request
      description: 'Only to participants whose answers carry Concordat-Batch: 1. One answer for each operation, in their
        order; each is to be read like the answer to a single call. A prepare that waits for the lock of another one in the
        batch would hold up both: answer it with status 503 and a retry_after_ms. It is repeated alone, and for a moment
        no prepares come in batches; for longer, up to a minute, where that happens again.'
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/Results'
      - $ref: '#/components/parameters/Traces'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/BatchRequest'
            examples:
              two:
                value:
                  operations:
                  - xid: g0-7-42
                    branch: 0
                    operation: commit
                    epoch: 1001
                    attempt: 1
                  - xid: g0-7-44
                    branch: 0
                    operation: prepare
                    epoch: 1001
                    attempt: 1
                    payload:
                      order: 18
      responses:
        '200':
          description: Each operation has an answer.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BatchAnswer'
              examples:
                two:
                  value:
                    answers:
                    - status: 200
                      outcome: committed
                    - status: 200
                      vote: 'yes'
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '421':
          $ref: '#/components/responses/OtherDatabase'
        '503':
          description: No operation was run. The coordinator retries later.
          headers:
            Retry-After:
              $ref: '#/components/headers/RetryAfter'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                later:
                  value:
                    status: 503
                    retry_after_ms: 100
  /v1/branches/batch:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantRequestBatch
      tags:
      - participant
      summary: Many requests in one
      description: 'Coordinators send this form of a batch to participants whose answers carry Concordat-Batch:
        requests. Prepares travel alone, unless those answers also carry Concordat-Batch-Prepares: 1. Run the requests at the
        same time, each as if it had arrived alone. One that waits for a lock must not delay the others. So answer when some have
        ended and then none for 50 to 500 ms, and let the others go on. Answer these with status 500, and prepares with status 503
        and retry_after_ms 0. The coordinator repeats them, and sends work without batches for up to a minute.'
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      parameters:
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RequestBatch'
            examples:
              two:
                value:
                  requests:
                  - path: /v1/branches/g0-7-42/0/commit
                    headers: {}
                    body: '{"operation": "commit", "epoch": 1001, "attempt": 1}'
                  - path: /v1/branches/g0-7-44/0/abort
                    headers:
                      traceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
                    body: '{"operation": "abort", "epoch": 1001, "attempt": 1}'
      responses:
        '200':
          description: Each request has an answer.
          headers:
            Concordat-Batch:
              $ref: '#/components/headers/Batch'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BatchAnswer'
              examples:
                two:
                  value:
                    answers:
                    - status: 200
                      outcome: committed
                    - status: 200
                      outcome: aborted
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '401':
          $ref: '#/components/responses/NotACoordinator'
        '421':
          $ref: '#/components/responses/OtherDatabase'
  /v1/branches/facts:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    get:
      operationId: participantFacts
      tags:
      - participant
      summary: Raw facts about a service and its database
      description: The leader judges from them which guarantees hold. The route ignores Concordat-Database, writes nothing,
        does not queue behind work, and answers within 4 s.
      parameters:
      - name: Concordat-Probe
        in: header
        description: URLs of nodes and other participants, separated by spaces. A service that has a secret sends GET to all
          of them at once, without a token or secret, and waits 2 s. A service without a secret ignores the header.
        schema:
          type: string
      security:
      - {}
      - drawnSecret: []
      - participantSecret: []
      responses:
        '200':
          description: The facts.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ParticipantFacts'
              examples:
                postgresql:
                  value:
                    status: 200
                    service: {library: go, strict: true, has_secret: true, groups: 1}
                    database:
                      server: postgresql
                      version: '15.8'
                      name: shop
                      ids: [4f2a0d91347dbb98]
                      system: '7423120000000000001'
                      timeline: 1
                      problem: null
                      settings: {fsync: 'on', full_page_writes: 'on', synchronous_standby_names: '*', archive_mode: 'on',
                        max_prepared_transactions: '200'}
                      missing_tables: []
                      unsafe_tables: [public.ledger]
                      standbys: 1
                      archiver: {has_command: true, is_failing: false, failed_wal: null}
                      prepared:
                        count: 3
                        old:
                        - {xid: t-1, branch: 0, participant: inventory, age_seconds: 70}
                      alarms: {count: 2, kinds: [prepared_branch_lost]}
                      outbox: {oldest_seconds: null, parked: 0, dead: 0, relays: 1}
                without_the_migration:
                  value:
                    status: 200
                    service: {library: python, strict: false, has_secret: false, groups: 1}
                    problem: 'concordat_facts() is missing or not granted: run `concordat schema apply --database URL
                      --grant service=ROLE`'
        '401':
          $ref: '#/components/responses/NotACoordinator'
  /v1/branches/{xid}/{branch}:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    get:
      operationId: participantBranchStatus
      tags:
      - participant
      summary: Read the state of a branch at a participant
      description: Other participants call this to learn the outcome of a branch in doubt. It is also useful for diagnosis.
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Capability'
      - $ref: '#/components/parameters/CalledDatabase'
      responses:
        '200':
          description: The current state.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchStatus'
              examples:
                prepared:
                  value:
                    state: prepared
        '403':
          description: The capability is wrong.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BranchAnswer'
              examples:
                capability:
                  value:
                    status: 403
                    reason: the capability is wrong
        '421':
          $ref: '#/components/responses/OtherDatabase'
  /v1/branches/{xid}/{branch}/ballots/promise:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantPromise
      tags:
      - participant
      summary: 'Quorum 3PC: promise to accept nothing lower'
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PromiseRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
                    accepted_ballot:
                      round: 0
                      proposer: 0
                    accepted_value: committed
                outbid:
                  value:
                    status: 200
                    granted: false
                    promised:
                      round: 2
                      proposer: 1
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '403':
          description: The capability is wrong.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotRejection'
              examples:
                capability:
                  value:
                    status: 403
                    granted: false
                    promised:
                      round: 0
                      proposer: 0
                    reason: the capability is wrong
        '421':
          $ref: '#/components/responses/OtherDatabase'
  /v1/branches/{xid}/{branch}/ballots/accept:
    servers:
    - url: '{base_url}'
      description: A participant, as it is registered.
      variables:
        base_url:
          default: http://127.0.0.1:8080
    post:
      operationId: participantAccept
      tags:
      - participant
      summary: 'Quorum 3PC: accept a value'
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/CalledDatabase'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AcceptRequest'
            examples:
              call:
                value:
                  ballot:
                    round: 1
                    proposer: 2
                  value: aborted
                  capability: 4f2a
      responses:
        '200':
          description: The acceptor's durable answer, granted or not.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotAnswer'
              examples:
                granted:
                  value:
                    status: 200
                    granted: true
                    promised:
                      round: 1
                      proposer: 2
        '400':
          $ref: '#/components/responses/NotUnderstood'
        '403':
          description: The capability is wrong.
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/BallotRejection'
              examples:
                capability:
                  value:
                    status: 403
                    granted: false
                    promised:
                      round: 0
                      proposer: 0
                    reason: the capability is wrong
        '421':
          $ref: '#/components/responses/OtherDatabase'
components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: A token from the nodes' api.access_file. Callers that are identified by a certificate need none, nor does
        any caller if there is no access file.
    participantSecret:
      type: http
      scheme: bearer
      description: The secret that coordinators send if participants.secret_file is set. Each participant has a different
        one.
    drawnSecret:
      type: apiKey
      in: header
      name: Concordat-Secret
      description: One of the secrets that the answer to the participant's registration has handed out (wants_secret).
  parameters:
    Xid:
      name: xid
      in: path
      description: The id of the transaction.
      required: true
      schema:
        $ref: '#/components/schemas/Xid'
    Stamp:
      name: stamp
      in: path
      description: The stamp from the coordinator URL in the branch's PREPARE. It identifies the cluster and its history.
      required: true
      schema:
        $ref: '#/components/schemas/Stamp'
    CutId:
      name: cut
      in: path
      description: The id of the consistent snapshot, from the response to POST /v1/cuts.
      required: true
      schema:
        type: string
    BranchAge:
      name: Concordat-Branch-Age
      in: header
      description: The seconds since the branch was prepared. If the record of a transaction this old may have expired, the
        cluster answers 404 for an unknown xid, and leaves the outcome to the other participants.
      schema:
        type: integer
        minimum: 0
    Name:
      name: name
      in: path
      description: The name of the participant.
      required: true
      schema:
        $ref: '#/components/schemas/ParticipantName'
    Prefer:
      name: Prefer
      in: header
      description: How long to wait (RFC 7240). With wait=N, the response is 200 if the transaction is decided within N
        seconds, and 202 otherwise. With respond-async, it is 202 as soon as the transaction is durable.
      schema:
        type: string
      example: wait=10
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: The same key and the same body give the same transaction. The metric concordat_xid_memory_seconds says
        for how long the cluster remembers a key. A key that another caller has used is refused.
      schema:
        type: string
        minLength: 1
        maxLength: 255
    Traceparent:
      name: traceparent
      in: header
      description: The W3C trace context. The coordinator continues the trace in its calls to participants.
      schema:
        type: string
      example: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
    Tracestate:
      name: tracestate
      in: header
      description: Vendor data of the W3C trace context. Up to 512 bytes are passed on with traceparent.
      schema:
        type: string
      example: vendor=1
    Traces:
      name: Concordat-Traces
      in: header
      description: W3C trace context of the operations, in their order, separated by commas. "-" for none, else traceparent,
        and after a semicolon tracestate, in which %2C stands for a comma and %25 for a percent sign. Those at the end may be
        missing.
      schema:
        type: string
      example: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01;vendor=1,-
    PreferLock:
      name: Prefer
      in: header
      description: 'RFC 7240. wait=N: answer after N seconds at the latest; 60 when absent.'
      schema:
        type: string
      example: wait=10
    SessionInPath:
      name: session
      in: path
      description: The id of the session, from the response that opened it.
      required: true
      schema:
        $ref: '#/components/schemas/SessionId'
    LockInPath:
      name: lock
      in: path
      description: The name of the lock.
      required: true
      schema:
        $ref: '#/components/schemas/LockName'
    ClaimId:
      name: claim
      in: path
      description: The id that the client chose for the claim.
      required: true
      schema:
        $ref: '#/components/schemas/LeaseKey'
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: The ETag of an earlier response. The response is 304 if the transaction is unchanged and no participant
        is being called.
      schema:
        type: string
      example: '"1042"'
    OnlyNew:
      name: If-None-Match
      in: header
      description: With "*", the request only creates. If the object exists, the response is 412 and nothing is replaced.
      schema:
        type: string
        enum:
        - '*'
    BranchNumber:
      name: branch
      in: path
      description: The number of the branch within its transaction.
      required: true
      schema:
        type: integer
        minimum: 0
        maximum: 65535
    Results:
      name: Concordat-Results
      in: header
      description: With 1, the answer may contain `result` and `kind`.
      schema:
        type: string
        enum:
        - '1'
    Work:
      name: Concordat-Work
      in: header
      description: A digest of the payload, the same for equal JSON values. A participant keeps it to recognise a repeated PREPARE with another
        payload.
      schema:
        type: string
        pattern: ^[0-9a-f]{16}$
      example: 0d91347dbb9845f5
    CalledDatabase:
      name: Concordat-Database
      in: header
      description: The id of the database that the request is meant for. The leader sends ffffffffffffffff, which no
        database has, to learn the ids. A database adapter without ids ignores the header. A participant that cannot read
        its ids yet answers 503.
      schema:
        type: string
        pattern: ^[0-9a-f]{16}$
    Capability:
      name: Concordat-Capability
      in: header
      description: The transaction's secret from PREPARE, by which its participants authenticate to each other.
      schema:
        type: string
        maxLength: 256
  headers:
    RetryAfter:
      description: Seconds after which to ask again.
      schema:
        type: integer
        minimum: 1
    ETag:
      description: The log index of the transaction's last change, quoted.
      schema:
        type: string
        pattern: ^"[0-9]+"$
    Location:
      description: The URL at which to read the transaction.
      schema:
        type: string
    IdempotencyReplayed:
      description: True if an earlier identical request had begun this transaction.
      schema:
        type: string
        enum:
        - "true"
    Allow:
      description: The methods that the path has.
      schema:
        type: string
    WWWAuthenticate:
      description: The scheme to authenticate with.
      schema:
        type: string
    Batch:
      description: 'This participant also takes batches. 1 offers POST /v1/branches:batch, and requests offers POST
        /v1/branches/batch. That form gets prepares only with the further header Concordat-Batch-Prepares: 1.'
      schema:
        type: string
        enum:
        - '1'
        - requests
  responses:
    InvalidRequest:
      description: The request is malformed; nothing happened.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            body:
              value:
                type: urn:concordat:problem:invalid-request
                title: The request is malformed
                status: 400
                code: invalid-request
                effect: none
                retryable: false
                detail: /branches/0/payload is missing
                errors:
                - pointer: /branches/0/payload
                  detail: is missing
            parameter:
              value:
                type: urn:concordat:problem:invalid-request
                title: The request is malformed
                status: 400
                code: invalid-request
                effect: none
                retryable: false
                detail: limit must be a number from 1 to 200
                errors:
                - parameter: limit
                  detail: must be a number from 1 to 200
    Unauthenticated:
      description: Credentials are missing or wrong.
      headers:
        WWW-Authenticate:
          $ref: '#/components/headers/WWWAuthenticate'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            missing:
              value:
                type: urn:concordat:problem:unauthenticated
                title: Credentials are missing or wrong
                status: 401
                code: unauthenticated
                effect: none
                retryable: false
    NotUnderstood:
      description: The body is not JSON, or lacks a field. Nothing was done.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/ParticipantProblem'
          examples:
            member:
              value:
                title: invalid-request
                status: 400
                code: invalid-request
                detail: /epoch is missing
    OtherDatabase:
      description: The request is meant for another database. Nothing was written, and the answer says nothing about the branch.
      headers:
        Concordat-Database:
          description: The ids of this participant's database, sorted and joined by commas; at most 16.
          schema:
            type: string
      content:
        application/json:
          schema:
            $ref: '#/components/schemas/BranchAnswer'
          examples:
            other:
              value:
                status: 421
                reason: the call is for database 5d1c0e7a9b3f2468, and this is database 90ab17c4e2d6f853
    NotACoordinator:
      description: The secret or the certificate that the participant expects is missing or wrong. Nothing was done.
      headers:
        WWW-Authenticate:
          $ref: '#/components/headers/WWWAuthenticate'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/ParticipantProblem'
          examples:
            missing:
              value:
                title: unauthenticated
                status: 401
                code: unauthenticated
    Forbidden:
      description: The caller lacks the role, the consistent snapshot or transaction belongs to another caller, or the
        request is a cross-site request from a browser.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            role:
              value:
                type: urn:concordat:problem:forbidden
                title: The caller's role may not do this
                status: 403
                code: forbidden
                effect: none
                retryable: false
    TransactionNotFound:
      description: No such transaction.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            unknown:
              value:
                type: urn:concordat:problem:transaction-not-found
                title: No such transaction
                status: 404
                code: transaction-not-found
                effect: none
                retryable: false
                xid: g0-7-42
    ParticipantNotFound:
      description: No such participant.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            unknown:
              value:
                type: urn:concordat:problem:participant-not-found
                title: No such participant
                status: 404
                code: participant-not-found
                effect: none
                retryable: false
    NoRestorePoint:
      description: The cluster has recorded no restore point.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            none:
              value:
                type: urn:concordat:problem:route-not-found
                title: No such resource
                status: 404
                code: route-not-found
                effect: none
                retryable: false
                detail: the cluster has recorded no restore point
    MethodNotAllowed:
      description: The path has no such method.
      headers:
        Allow:
          $ref: '#/components/headers/Allow'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            method:
              value:
                type: urn:concordat:problem:method-not-allowed
                title: The resource has no such method
                status: 405
                code: method-not-allowed
                effect: none
                retryable: false
    RequestTimeout:
      description: The request did not arrive in time; nothing happened.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            slow:
              value:
                type: urn:concordat:problem:request-timeout
                title: The request did not arrive in time
                status: 408
                code: request-timeout
                effect: none
                retryable: true
    DecisionConflict:
      description: The transaction has another outcome, or takes no more branches.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            decided:
              value:
                type: urn:concordat:problem:already-decided
                title: The transaction has another outcome
                status: 409
                code: already-decided
                effect: none
                retryable: false
                xid: g0-7-42
            closed:
              value:
                type: urn:concordat:problem:registration-closed
                title: The transaction takes no more branches
                status: 409
                code: registration-closed
                effect: none
                retryable: false
                xid: g0-7-42
            steps:
              value:
                type: urn:concordat:problem:steps-differ
                title: The saga has other steps than are named
                status: 409
                code: steps-differ
                effect: none
                retryable: false
                detail: the step "hotel" is done, and is not among those that are to stay
                xid: trip-17
    LockConflict:
      description: The request conflicts with the current state, for example of a lock. `code` gives the cause.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            taken:
              value:
                type: urn:concordat:problem:lock-taken
                title: Somebody else has the lock
                status: 409
                code: lock-taken
                effect: none
                retryable: false
                detail: somebody else has it, or is before you
            deadlock:
              value:
                type: urn:concordat:problem:lock-deadlock
                title: The claim would wait for itself
                status: 409
                code: lock-deadlock
                effect: none
                retryable: false
            lost:
              value:
                type: urn:concordat:problem:lock-lost
                title: The lock has another holder since
                status: 409
                code: lock-lost
                effect: none
                retryable: false
                detail: nobody holds customer:7 with this token any more
            paused:
              value:
                type: urn:concordat:problem:participant-paused
                title: The participant is paused
                status: 409
                code: participant-paused
                effect: none
                retryable: false
    LeaseEnded:
      description: The session or claim has ended.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            session:
              value:
                type: urn:concordat:problem:session-ended
                title: The session has ended, and holds nothing
                status: 410
                code: session-ended
                effect: none
                retryable: false
            claim:
              value:
                type: urn:concordat:problem:claim-ended
                title: The claim has ended, and holds nothing
                status: 410
                code: claim-ended
                effect: none
                retryable: false
    ClaimReused:
      description: The claim exists, for other locks.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            claim:
              value:
                type: urn:concordat:problem:claim-reused
                title: The claim is for other locks
                status: 422
                code: claim-reused
                effect: none
                retryable: false
    CutRefused:
      description: There is no valid consistent snapshot. Discard any database snapshots, and begin again.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            behind:
              value:
                type: urn:concordat:problem:participant-behind
                title: A participant has commits outstanding
                status: 409
                code: participant-behind
                effect: none
                retryable: false
            busy:
              value:
                type: urn:concordat:problem:cut-busy
                title: Other cuts are under way
                status: 409
                code: cut-busy
                effect: none
                retryable: false
            broken:
              value:
                type: urn:concordat:problem:cut-broken
                title: The cut is broken
                status: 409
                code: cut-broken
                effect: none
                retryable: false
    ParticipantInUse:
      description: Unfinished transactions name the participant.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            use:
              value:
                type: urn:concordat:problem:participant-in-use
                title: Unfinished transactions name the participant
                status: 409
                code: participant-in-use
                effect: none
                retryable: true
    RegistrationRefused:
      description: The name belongs to another database (database-mismatch), or unfinished transactions name the participant
        (participant-in-use, with Retry-After).
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            database:
              value:
                type: urn:concordat:problem:database-mismatch
                title: The name belongs to another database
                status: 409
                code: database-mismatch
                effect: none
                retryable: false
    NothingToSettle:
      description: The step is not in a state in which it can be settled or answered this way.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            single:
              value:
                type: urn:concordat:problem:nothing-to-settle
                title: The step cannot be settled or answered so
                status: 409
                code: nothing-to-settle
                effect: none
                retryable: false
                detail: the transaction is finished
                xid: trip-17
    Misdirected:
      description: The stamp is that of another cluster, or a restored cluster still waits for the service. The branch stays
        prepared.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            misdirected:
              value:
                type: urn:concordat:problem:misdirected
                title: The branch belongs to another group
                status: 421
                code: misdirected
                effect: none
                retryable: false
    ResolutionRefused:
      description: The log or a participant has the other outcome (already-decided). Or the cluster is deciding, or no
        participant shows the commit (nothing-to-settle).
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            already-decided:
              value:
                type: urn:concordat:problem:already-decided
                title: The transaction has another outcome
                status: 409
                code: already-decided
                effect: none
                retryable: false
    TransferRefused:
      description: Leadership cannot be handed over now, or the chosen node is drained.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            single:
              value:
                type: urn:concordat:problem:transfer-refused
                title: Leadership cannot be handed over now
                status: 409
                code: transfer-refused
                effect: none
                retryable: true
                detail: there is no other node to hand leadership to
    MemberRefused:
      description: The cluster cannot add or remove this node now.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            single:
              value:
                type: urn:concordat:problem:member-refused
                title: The group cannot change so now
                status: 409
                code: member-refused
                effect: none
                retryable: true
                detail: node 4 is not waiting to be added
    XidClosed:
      description: The transaction has ended and its outcome has expired. An xid that the coordinator generated
        can never be submitted again. An expired xid that a client chose is normally accepted, and may run as a new
        transaction. Reading an expired xid of either kind returns 404.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            closed:
              value:
                type: urn:concordat:problem:xid-closed
                title: The transaction ended and was forgotten
                status: 410
                code: xid-closed
                effect: none
                retryable: false
                xid: g0-3-1
    PayloadTooLarge:
      description: The body is larger than the limit; nothing happened.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            large:
              value:
                type: urn:concordat:problem:payload-too-large
                title: The body is larger than the limit
                status: 413
                code: payload-too-large
                effect: none
                retryable: false
    UnsupportedMediaType:
      description: The body is not application/json.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            type:
              value:
                type: urn:concordat:problem:unsupported-media-type
                title: The body must be application/json
                status: 415
                code: unsupported-media-type
                effect: none
                retryable: false
    AlreadyExists:
      description: The request has If-None-Match, and the object exists. An earlier attempt of the same request may have
        created it.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            exists:
              value:
                type: urn:concordat:problem:already-exists
                title: It exists already
                status: 412
                code: already-exists
                effect: unknown
                retryable: false
                xid: transfer-17
    Unprocessable:
      description: Well-formed, but it cannot be done; nothing happened.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            key:
              value:
                type: urn:concordat:problem:idempotency-key-reused
                title: The idempotency key belongs to another request
                status: 422
                code: idempotency-key-reused
                effect: none
                retryable: false
            xid:
              value:
                type: urn:concordat:problem:xid-reused
                title: The xid belongs to another request
                status: 422
                code: xid-reused
                effect: none
                retryable: false
                xid: transfer-1
            step:
              value:
                type: urn:concordat:problem:step-reused
                title: The name belongs to another step
                status: 422
                code: step-reused
                effect: none
                retryable: false
                detail: the saga has another step of this name
                xid: trip-17
            participant:
              value:
                type: urn:concordat:problem:unknown-participant
                title: A branch names an unregistered participant
                status: 422
                code: unknown-participant
                effect: none
                retryable: false
                detail: billing
            branches:
              value:
                type: urn:concordat:problem:too-many-branches
                title: The transaction has too many branches
                status: 422
                code: too-many-branches
                effect: none
                retryable: false
    HeaderTooLarge:
      description: The header is larger than the limit; nothing happened.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            large:
              value:
                type: urn:concordat:problem:header-too-large
                title: The header is larger than the limit
                status: 431
                code: header-too-large
                effect: none
                retryable: false
    InternalError:
      description: A fault of the coordinator.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            fault:
              value:
                type: urn:concordat:problem:internal-error
                title: The coordinator failed
                status: 500
                code: internal-error
                effect: unknown
                retryable: false
    Unavailable:
      description: The node cannot serve the request now. This attempt had no effect.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            leader:
              value:
                type: urn:concordat:problem:no-leader
                title: No leader is known
                status: 503
                code: no-leader
                effect: none
                retryable: true
            quorum:
              value:
                type: urn:concordat:problem:no-quorum
                title: The cluster has no quorum
                status: 503
                code: no-quorum
                effect: none
                retryable: true
            limit:
              value:
                type: urn:concordat:problem:overloaded
                title: The coordinator is at one of its limits
                status: 503
                code: overloaded
                effect: none
                retryable: true
    NotHealthy:
      description: The node is not ready (`not-ready`), sees no leader or cannot reach its API (`no-leader`), or the leader
        lacks a majority (`no-quorum`).
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            cut-off:
              value:
                type: urn:concordat:problem:no-leader
                title: No leader is known
                status: 503
                code: no-leader
                effect: none
                retryable: true
                detail: this node sees no leader
    NotReady:
      description: The node replays its log, drains, or takes no part in a cluster.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            draining:
              value:
                type: urn:concordat:problem:not-ready
                title: The node is not ready for work
                status: 503
                code: not-ready
                effect: none
                retryable: true
                detail: the node is draining
    OutcomeUnknown:
      description: The request may or may not have had its effect. Read the transaction, or send the same request
        again under the same xid or Idempotency-Key. One that has neither is not retryable.
      headers:
        Retry-After:
          $ref: '#/components/headers/RetryAfter'
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/Problem'
          examples:
            lost:
              value:
                type: urn:concordat:problem:outcome-unknown
                title: The effect of the request is unknown
                status: 504
                code: outcome-unknown
                effect: unknown
                retryable: true
                xid: transfer-1
  schemas:
    Xid:
      type: string
      description: A transaction id, chosen by the client or generated by the coordinator.
      pattern: ^[A-Za-z0-9._-]{1,64}$
    ParticipantName:
      type: string
      description: Registered name of a participant.
      pattern: ^[a-z0-9-]{1,63}$
    Duration:
      type: string
      description: A duration such as 10s, 2.5s or 1m30s. The units are h, m, s and ms, with the largest first.
      pattern: ^([0-9]{1,15}([.][0-9]{1,9})?(h|m|s|ms))+$
    Time:
      type: string
      description: RFC 3339, UTC, milliseconds.
      format: date-time
    Protocol:
      type: string
      description: '2pc: two-phase commit. 3pc: quorum three-phase commit, which participants can finish without
        the coordinator. saga: steps that take effect one after another and are undone when one fails; participants are
        called for them as for 2pc.'
      enum:
      - 2pc
      - 3pc
      - saga
      x-enum-varnames:
      - TwoPhase
      - ThreePhase
      - Saga
    Mode:
      type: string
      description: 'submit: all branches arrive in one request. interactive: open, enlist, then commit or abort.'
      enum:
      - submit
      - interactive
    WaitFor:
      type: string
      description: 'What the answer waits for: begun (the transaction is durable), decision, or completion (all
        participants have acknowledged).'
      enum:
      - begun
      - decision
      - completion
    Outcome:
      type: string
      enum:
      - committed
      - aborted
    TransactionStateFilter:
      type: string
      description: A state by which transactions can be filtered.
      enum:
      - active
      - precommitted
      - committing
      - aborting
      - committed
      - aborted
    TransactionState:
      type: string
      description: active and precommitted are undecided; committing and aborting are decided and being delivered;
        committed and aborted are finished. Today active, precommitted, committing, aborting, committed or aborted;
        later versions may send others.
      x-known-values:
      - active
      - precommitted
      - committing
      - aborting
      - committed
      - aborted
    BranchPhase:
      type: string
      description: How far the branch is. Today enlisted, preparing, prepared, read_only, refused, precommitting,
        precommitted, committing, committed, aborting, aborted, running, done, undoing, undone, settled or in_doubt, of which the last six
        belong to steps of sagas; later versions may send others.
      x-known-values:
      - enlisted
      - preparing
      - prepared
      - read_only
      - refused
      - precommitting
      - precommitted
      - committing
      - committed
      - aborting
      - aborted
      - running
      - done
      - undoing
      - undone
      - settled
      - in_doubt
    DecisionReason:
      type: string
      description: Why the decision was what it was. Today all_voted_yes, participant_refused, deadline_passed,
        client_aborted, operator_aborted, inquiry_before_decision, participants_terminated or all_steps_done; later
        versions may send others.
      x-known-values:
      - all_voted_yes
      - participant_refused
      - deadline_passed
      - client_aborted
      - operator_aborted
      - inquiry_before_decision
      - participants_terminated
      - all_steps_done
    Metadata:
      type: object
      description: Keys and text values that the client chooses.
      maxProperties: 32
      propertyNames:
        minLength: 1
        maxLength: 64
      additionalProperties:
        type: string
        maxLength: 512
    Branch:
      type: object
      description: One participant's share of the transaction.
      required:
      - participant
      - payload
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the service that does this work.
        payload:
          description: Any JSON value. It reaches the participant byte for byte.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The timeout of one call. The default is the participant's call_timeout.
        result:
          type: boolean
          description: If true, the participant must return a result with its vote, and the committed branch shows it. A vote
            without one aborts the transaction.
      additionalProperties: false
    Compensation:
      type: object
      description: How a step is undone. Omitted fields have the values of the step. An empty object therefore still undoes
        the step, at the same participant.
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The service that runs the undo. The default is the step's participant.
        payload:
          description: Any JSON value for the undo. The default is the step's payload.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The timeout of one call of the undo. The default is the step's timeout.
      additionalProperties: false
    Step:
      type: object
      description: A step of a saga.
      required:
      - name
      - participant
      - payload
      properties:
        name:
          type: string
          pattern: ^[a-z0-9-]{1,32}$
          description: The name of the step, which must be unique within the saga.
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the service that does this work.
        payload:
          description: Any JSON value. It reaches the participant byte for byte. If the step has `uses`, it arrives as the
            field `payload` of an object.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The timeout of one call. The default is the participant's call_timeout.
        after:
          type: array
          items:
            type: string
          maxItems: 64
          description: The names of earlier steps that must be done before this one begins. The default is the previous
            step. With an empty list, the step begins at once.
        uses:
          type: array
          items:
            type: string
          maxItems: 64
          description: The names of earlier steps whose results this step receives, and for which it therefore waits. The
            payload plus 16 KiB for each result must fit in 1020 KiB. For a step on hold, this implies `result`.
        result:
          type: boolean
          description: If true, a step on hold must return a result with its vote. Other steps always return theirs.
        hold:
          type: boolean
          description: If true, the step is only prepared when its turn comes, and is committed or rolled back when the saga
            is decided. It must precede the pivot, and has no compensation.
        delay:
          $ref: '#/components/schemas/Duration'
          description: How long the step waits after its predecessors have ended. It cannot be combined with `hold`.
        pivot:
          type: boolean
          description: 'Marks the point of no return: when this step is done, the saga is committed. Steps listed before it
            end first. Later steps begin afterwards, and are retried until they succeed. A saga has at most one pivot.'
        compensation:
          oneOf:
          - $ref: '#/components/schemas/Compensation'
          - type: 'null'
          description: How to undo the step, or null if there is nothing to undo. It is required for each step before the
            pivot, unless the step has `hold`.
      additionalProperties: false
    JoinedRequest:
      x-stability: beta
      type: object
      description: The request whose work a step of a joined transaction stands for. It is only shown to operators.
      properties:
        callers:
          type: array
          items:
            $ref: '#/components/schemas/ParticipantName'
          maxItems: 16
          description: The services through which the request came, the outermost first.
        endpoint:
          type: string
          description: The endpoint or function that handled the request.
          maxLength: 200
      additionalProperties: false
    JoinedRequestView:
      x-stability: beta
      type: object
      description: The fields of a JoinedRequest, as responses show them.
      required:
      - callers
      - endpoint
      properties:
        callers:
          type: array
          description: The services through which the request came, outermost first.
          items:
            $ref: '#/components/schemas/ParticipantName'
        endpoint:
          type: string
          description: The endpoint or function that handled the request.
    InteractiveStep:
      type: object
      description: A step of an interactive saga. It comes after all that are done. It has either `payload` or `joined`.
      required:
      - name
      - participant
      properties:
        joined:
          $ref: '#/components/schemas/JoinedRequest'
          description: For all steps of a joined transaction, and for no others. The step is on hold.
        counts:
          $ref: '#/components/schemas/PartCounts'
          description: Sent with the caller's own joined step. It closes the listed branches, so that they prepare in
            parallel with that step.
        failure:
          type: string
          maxLength: 1024
          description: Why the branch of this joined step was rolled back. The transaction aborts, unless it is already
            decided.
        name:
          type: string
          pattern: ^[a-z0-9-]{1,32}$
          description: The name of the step, unique within the saga. A retry of the same step returns its result. A
            different step with this name is rejected.
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the service that does this work.
        payload:
          description: Any JSON value. It reaches the participant byte for byte.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The timeout of one call. The default is the participant's call_timeout.
        hold:
          type: boolean
          description: If true, the step stays in the phase `prepared`, and is committed or rolled back when the saga is
            decided. It has no compensation.
        result:
          type: boolean
          description: If true, a step on hold must return a result with its vote. It is not for a joined step.
        compensation:
          oneOf:
          - type: object
            properties:
              payload:
                description: Any JSON value; the step's own when absent.
              timeout:
                $ref: '#/components/schemas/Duration'
                description: The timeout of one call of the undo. The default is the step's timeout.
            additionalProperties: false
          - type: 'null'
          description: How the same participant undoes the step, or null if there is nothing to undo. It is required unless
            the step has `hold`.
      additionalProperties: false
    Settlement:
      type: object
      required:
      - step
      - reason
      properties:
        step:
          type: string
          maxLength: 32
          description: The name of the saga step.
        reason:
          type: string
          minLength: 1
          maxLength: 1024
          description: What was done by hand, for the audit trail.
        force:
          type: boolean
          description: Set this only if the participant will never answer again. The coordinator then does not ensure that
            the participant cannot also run the step. An undecided saga aborts.
      additionalProperties: false
    Stamp:
      type: string
      description: Identifies a cluster and one unbroken history of its log, so that a different or restored cluster can
        tell that it did not prepare a branch.
      pattern: ^[0-9a-f]{16}-[0-9a-f]{16}$
    BranchPlace:
      type: object
      required:
      - participant
      - branch
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the participant.
        branch:
          type: integer
          description: The number of the branch within its transaction.
          minimum: 0
          maximum: 65535
    NamedBranch:
      type: object
      additionalProperties: false
      required:
      - participant
      - branch
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the participant.
        branch:
          type: integer
          description: The number of the branch within its transaction.
          minimum: 0
          maximum: 65535
    ListedWait:
      type: object
      required:
      - cause
      - branches
      - age_ms
      - needs_attention
      - detail
      - command
      properties:
        cause:
          type: string
          description: Why the transaction is blocked (see docs/operating/trouble.md). Today other_group, unknown_history,
            unproven_abort, unproven_undo, awaited_service or other_database; later versions may send others.
          x-known-values:
          - other_group
          - unknown_history
          - unproven_abort
          - unproven_undo
          - awaited_service
          - other_database
        database:
          type: string
          description: The id of the database that is expected.
        xid:
          $ref: '#/components/schemas/Xid'
          description: The blocked transaction. It is absent if the entry concerns a whole participant.
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The participant, if the entry concerns a whole participant instead of one transaction.
        stamp:
          $ref: '#/components/schemas/Stamp'
          description: The stamp with which the branch asks for its outcome. It identifies the cluster that prepared the
            branch.
        branches:
          type: array
          description: The branches that ask, or those that are silent.
          items:
            $ref: '#/components/schemas/BranchPlace'
        age_ms:
          type: integer
          format: int64
          minimum: 0
          description: The milliseconds for which the current leader has seen this entry blocked.
        needs_attention:
          type: boolean
          description: True once the entry has been blocked for a minute, or for `transactions.attention_after` if that is
            shorter.
        detail:
          type: string
          description: A human-readable explanation of the cause.
        command:
          type: string
          description: The command that unblocks the transaction. Replace its words in capitals.
    WaitList:
      type: object
      required:
      - total
      - items
      properties:
        total:
          type: integer
          description: The number of entries, including those that `items` omits.
          minimum: 0
        items:
          type: array
          description: Up to 1,000 entries, oldest first.
          items:
            $ref: '#/components/schemas/ListedWait'
    ResolutionRequest:
      type: object
      additionalProperties: false
      required:
      - outcome
      - reason
      properties:
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The outcome to record and deliver.
        branches:
          type: array
          description: Branches besides those that have asked the leader.
          maxItems: 64
          items:
            $ref: '#/components/schemas/NamedBranch'
        force:
          type: boolean
          description: If true, decide regardless of what the participants report. A decision in the log is never overruled.
            The audit trail records the use of this option.
        all_registered:
          type: boolean
          description: Confirms that all services are registered. If no participant reports an abort, aborting needs this
            confirmation and an answer from every participant.
        reason:
          type: string
          description: The reason for this action, which the audit trail records.
          minLength: 1
          maxLength: 1024
    Resolution:
      type: object
      required:
      - xid
      - outcome
      - ended
      - unconfirmed
      - silent
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The outcome that was recorded.
        ended:
          type: array
          description: Branches that have confirmed the outcome.
          items:
            $ref: '#/components/schemas/BranchPlace'
        unconfirmed:
          type: array
          description: Branches that may still be prepared.
          items:
            $ref: '#/components/schemas/BranchPlace'
        silent:
          type: array
          description: Participants that did not say whether they have an outcome.
          items:
            $ref: '#/components/schemas/ParticipantName'
    Check:
      type: object
      required:
      - verdict
      - checked_at
      - guarantees
      properties:
        verdict:
          $ref: '#/components/schemas/CheckVerdict'
          description: The worst verdict among the guarantees.
        checked_at:
          $ref: '#/components/schemas/Time'
          description: When the check ran.
        guarantees:
          type: array
          description: The result for each guarantee.
          items:
            $ref: '#/components/schemas/CheckedGuarantee'
        advice:
          type: array
          description: Risks that break no guarantee, so the verdict of each is holds. Accepted advice is left out.
          items:
            $ref: '#/components/schemas/CheckFinding'
    CheckedGuarantee:
      type: object
      required:
      - name
      - verdict
      - findings
      properties:
        name:
          $ref: '#/components/schemas/GuaranteeName'
          description: The guarantee that was checked.
        verdict:
          $ref: '#/components/schemas/CheckVerdict'
          description: The worst verdict among the findings, or `holds` if there are none.
        detail:
          type: string
          description: What the verdict covers.
        findings:
          type: array
          description: The conditions that affect this guarantee.
          items:
            $ref: '#/components/schemas/CheckFinding'
    CheckFinding:
      type: object
      required:
      - condition
      - verdict
      - subjects
      - cause
      - remedy
      properties:
        condition:
          $ref: '#/components/schemas/CheckCondition'
          description: The name of the condition, which you can pass to `accept`.
        verdict:
          $ref: '#/components/schemas/CheckVerdict'
          description: What the condition means for the guarantee.
        subjects:
          type: array
          description: The affected participants or nodes. The list is empty if the finding concerns the whole cluster.
          items:
            type: string
        cause:
          type: string
          description: What is wrong. The text may quote a service.
        remedy:
          type: string
          description: How to fix the condition.
    CheckVerdict:
      type: string
      description: >-
        The worst of its findings. From best to worst, one of holds, accepted, unknown or fails. Later versions may add
        values.
      x-known-values:
      - holds
      - accepted
      - unknown
      - fails
    GuaranteeName:
      type: string
      description: The name of a guarantee that the check evaluates. One of one-outcome, survives-crash, survives-failover,
        nothing-in-doubt, can-be-restored, losses-are-found, events-arrive, only-known-callers or transactions-commit. Later
        versions may add values.
      x-known-values:
      - one-outcome
      - survives-crash
      - survives-failover
      - nothing-in-doubt
      - can-be-restored
      - losses-are-found
      - events-arrive
      - only-known-callers
      - transactions-commit
    CheckCondition:
      type: string
      description: The stable name of a finding (see docs/operating/check.md). One of no-facts, no-node-facts,
        no-group-facts, no-outbox-facts, lost-commits, lost-cluster, alarms, new-timeline,
        other-database, no-database-id, other-group,
        unlisted-groups, level, not-strict, missing-tables, log-fsync, fsync, full-page-writes, innodb-flush, sync-binlog,
        doublewrite, unsafe-table, other-xa-format, no-spare-node, no-standby, standby-away, subscriber-as-standby,
        forgotten-branch, no-prepared-slots, prepared-slots, database-problem, waits, saga-needs-help, cannot-reach-nodes, no-archive,
        archiver-fails, commit-blocks-cuts, no-restore-point, old-restore-point, not-in-restore-point, no-backup,
        short-recheck, no-spot-checks, no-relay, old-events, parked-events, dead-events, lax-sql-mode, parked-records,
        blocked-consumer, lost-records, no-access-file, no-tls, no-secret, participant-without-tls, file-refused,
        many-aborts, certificate-expires,
        not-pinned, paused, owners-not-enforced, names-not-protected, prepares-not-ordered, not-renewed,
        unreachable-node, unreachable-peer,
        unlisted-members, shared-pooler, shared-database-id, keeps-whole-answers, inbox-grows, keeps-silent-clients,
        no-age-indexes, clean-up-behind, slow-service, flow-aborts, late-events, shared-address,
        semi-sync-expires, no-connection-limit, no-free-connections or tracks-prepares. Later versions may add values.
      x-known-values:
      - no-facts
      - no-node-facts
      - no-group-facts
      - no-outbox-facts
      - lost-commits
      - lost-cluster
      - alarms
      - new-timeline
      - other-database
      - no-database-id
      - other-group
      - unlisted-groups
      - level
      - not-strict
      - missing-tables
      - log-fsync
      - fsync
      - full-page-writes
      - innodb-flush
      - sync-binlog
      - doublewrite
      - unsafe-table
      - other-xa-format
      - no-spare-node
      - no-standby
      - standby-away
      - subscriber-as-standby
      - forgotten-branch
      - no-prepared-slots
      - prepared-slots
      - database-problem
      - waits
      - saga-needs-help
      - cannot-reach-nodes
      - no-archive
      - archiver-fails
      - commit-blocks-cuts
      - no-restore-point
      - old-restore-point
      - not-in-restore-point
      - no-backup
      - short-recheck
      - no-spot-checks
      - no-relay
      - old-events
      - parked-events
      - dead-events
      - lax-sql-mode
      - parked-records
      - blocked-consumer
      - lost-records
      - no-access-file
      - no-tls
      - no-secret
      - participant-without-tls
      - file-refused
      - many-aborts
      - certificate-expires
      - not-pinned
      - paused
      - owners-not-enforced
      - names-not-protected
      - prepares-not-ordered
      - not-renewed
      - unreachable-node
      - unreachable-peer
      - unlisted-members
      - shared-pooler
      - shared-database-id
      - keeps-whole-answers
      - inbox-grows
      - keeps-silent-clients
      - no-age-indexes
      - clean-up-behind
      - slow-service
      - flow-aborts
      - late-events
      - shared-address
      - semi-sync-expires
      - no-connection-limit
      - no-free-connections
      - tracks-prepares
    NodeFacts:
      type: object
      required:
      - has_fsync
      - has_access_file
      - is_on_loopback
      - lacks_tls
      properties:
        has_fsync:
          type: boolean
          description: True if the node syncs its log to disk (log.fsync).
        has_access_file:
          type: boolean
          description: True if the node authenticates callers (api.access_file).
        is_on_loopback:
          type: boolean
          description: No other machine reaches its API.
        lacks_tls:
          type: boolean
          description: A listener that other machines reach takes connections without TLS.
        prepares_in_order:
          type: boolean
          description: The setting transactions.prepare_in_order.
        certificate_expires:
          type: boolean
          description: The node's certificate expires soon.
        has_refused_file:
          type: boolean
          description: The node has rejected its access file or its secret file.
        has_recent_backup:
          type: boolean
          description: The node has served a backup within check.restore_point_age.
    LevelRequest:
      type: object
      additionalProperties: false
      required:
      - level
      properties:
        level:
          type: integer
          minimum: 6
          description: The feature level to switch to. This version accepts only 6.
        reason:
          type: string
          description: The reason for this action.
          maxLength: 1024
    RaisedLevel:
      type: object
      required:
      - level
      properties:
        level:
          type: integer
          description: The cluster's feature level after the request.
          minimum: 6
    StepAnswer:
      type: object
      required:
      - step
      - done
      - reason
      properties:
        step:
          type: string
          maxLength: 32
          description: The name of the saga step.
        undo:
          type: boolean
          description: True if the report concerns the step's undo.
        call:
          type: integer
          minimum: 0
          description: The `call` that the step shows. If `done` is false and the number is that of another call, the
            response is 409. Without this field the report applies to the latest call, so it is not safe to retry.
        done:
          type: boolean
          description: Whether the call took effect. If false, the coordinator calls again if that is still needed.
        result:
          description: The result of a completed step, as any JSON value of up to 16 KiB. It is required if the registered
            function has a result.
        reason:
          type: string
          minLength: 1
          maxLength: 1024
          description: How you know, for the audit trail.
      additionalProperties: false
    Submission:
      type: object
      description: A transaction to begin.
      properties:
        protocol:
          $ref: '#/components/schemas/Protocol'
          description: The commit protocol. The default is 2pc.
        mode:
          $ref: '#/components/schemas/Mode'
          description: Whether this request contains all the work (submit, the default), or later requests add it
            (interactive).
        joined:
          type: boolean
          x-stability: beta
          description: Makes an interactive saga a joined transaction, to which the called endpoints add their own steps.
        branches:
          type: array
          items:
            $ref: '#/components/schemas/Branch'
          maxItems: 64
          description: The work of each participant. The mode submit needs at least one branch. A saga has `steps` instead.
        steps:
          type: array
          items:
            $ref: '#/components/schemas/Step'
          maxItems: 64
          description: The steps of a saga, which has no `branches`.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The time from acceptance after which an undecided transaction is aborted. The default is the setting
            transactions.default_timeout, normally 30s. If a saga's pivot or a submitted transaction's only branch may
            already have committed, the transaction waits for that participant instead.
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Your own keys and values, such as an order number. They are shown with the transaction, and you can
            search for them.
        wait_for:
          $ref: '#/components/schemas/WaitFor'
          description: The state that the response waits for. The default is the decision. Without Prefer, a commit then
            waits up to 3 s for the participants' commits, but not for a saga's steps after its pivot.
        locks:
          type: array
          items:
            $ref: '#/components/schemas/TransactionLock'
          maxItems: 64
          description: Locks that the transaction acquires before it starts, and holds until its participants are done.
            Waiting for them counts towards `timeout`.
      additionalProperties: false
    TransactionLock:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the lock.
        mode:
          type: string
          enum:
          - exclusive
          - shared
          description: Whether the lock is exclusive, which is the default, or shared with other holders.
        slots:
          $ref: '#/components/schemas/LockSlots'
          description: Makes the lock a semaphore with up to this many holders.
        token:
          type: integer
          format: int64
          minimum: 0
          description: Your fencing token, if you already hold the lock. No other client then gets the lock before the
            transaction has ended. Give a token for all locks or for none.
      additionalProperties: false
    Commit:
      type: object
      properties:
        wait_for:
          $ref: '#/components/schemas/WaitFor'
          description: The state that the response waits for. The default is the decision. Without Prefer, a commit then
            waits up to 3 s for the participants' commits, but not for a saga's steps after its pivot.
        steps:
          type: array
          items:
            type: string
          maxItems: 64
          description: For an interactive saga, the names of all steps that the orchestrator knows to be done. If other
            steps are done, or one has not answered, nothing is committed, and a joined transaction is aborted.
        counts:
          $ref: '#/components/schemas/PartCounts'
          description: The number of successful requests for each open branch among `steps`, by default 1. The commit closes
            these branches and waits for their votes.
      additionalProperties: false
    PartCounts:
      type: object
      description: For each open branch of a joined transaction, by step name, the number of requests that the caller has
        seen succeed.
      maxProperties: 64
      additionalProperties:
        type: integer
        minimum: 1
        maximum: 999999999
    Abort:
      type: object
      properties:
        wait_for:
          $ref: '#/components/schemas/WaitFor'
          description: The state that the response waits for. The default is the decision.
        reason:
          type: string
          description: Why the transaction is aborted. It is required with `by_operator`.
          maxLength: 1024
        by_operator:
          type: boolean
          description: 'An operator''s intervention: audited, and it needs a reason and the role operator.'
      additionalProperties: false
    Reason:
      type: object
      properties:
        reason:
          type: string
          description: The reason for this action, which the audit trail records.
          maxLength: 1024
      additionalProperties: false
    BranchView:
      type: object
      required:
      - branch
      - participant
      - phase
      - attempts
      properties:
        branch:
          type: integer
          minimum: 0
          description: Position within the transaction, from 0.
          maximum: 65535
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the participant.
        phase:
          $ref: '#/components/schemas/BranchPhase'
          description: How far the branch or step has progressed.
        attempts:
          type: integer
          minimum: 0
          description: The number of calls made for the current operation. A follower reports 0.
        last_error:
          type: string
          description: The error of the last failed attempt.
        refusal_code:
          type: string
          description: The participant's code for its refusal, if it gave one.
        details:
          description: The JSON value with which the participant has explained its refusal, if any.
        needs_help:
          type: boolean
          description: True if this step of a saga, or its undo, was refused or is in doubt, and waits for an operator.
        undo:
          type: boolean
          description: True if it is the undo of the step that is in doubt.
        call:
          type: integer
          description: Identifies the call that is in doubt. Pass it to POST /v1/transactions/{xid}/answer. It changes with
            the leader.
        delayed:
          type: boolean
          description: True while this step of a saga waits for its delay. Only the leader knows that.
        waits_for_room:
          type: boolean
          description: True while the transaction's first call waits because this branch's participant owes too many
            answers. Otherwise absent. Only the leader knows that.
        after:
          type: array
          items:
            type: integer
          description: The branches for which this saga step waits. It appears only together with a timeline, and is absent
            if the step waits for all earlier ones.
        step:
          type: string
          description: In a saga, the name of the step.
        result:
          description: The JSON value that the step has returned, or the committed branch if it was asked for one. For a branch
            or a step on hold, null means that it has returned nothing, and an absent result is unknown.
        joined:
          $ref: '#/components/schemas/JoinedRequestView'
          description: In a joined transaction, the request that did the work of this branch.
        prepare:
          $ref: '#/components/schemas/CarriedPrepare'
          description: The PREPARE for a joined step that was sent with the preference `carry-vote`.
        open:
          type: boolean
          description: True while this joined branch accepts further requests. Only the leader reports it.
        part:
          $ref: '#/components/schemas/OpenPart'
          description: The state of a joined branch whose step was sent with the preference `stay-open`.
    OpenPart:
      type: object
      description: Only in the answer to a joined step with the preference `stay-open`.
      required:
      - remaining_ms
      - count
      properties:
        remaining_ms:
          type: integer
          minimum: 0
          description: The time until the transaction's deadline.
        count:
          type: integer
          minimum: 0
          description: 0 while the branch stays open. Otherwise the service prepares the branch, provided that it has run
            this many requests.
    CarriedPrepare:
      type: object
      description: Only in the answer to a joined step with the preference `carry-vote`. No call brings this PREPARE.
      required:
      - database
      - prefer
      - body
      properties:
        database:
          type: string
          description: The id of the database that must answer.
        prefer:
          type: string
          description: The preference that reports a yes, in the next request for this step.
        body:
          type: string
          description: The body of the PREPARE, as JSON text.
    TimelineEvent:
      type: object
      required:
      - at
      - event
      properties:
        at:
          $ref: '#/components/schemas/Time'
          description: When the event happened.
        event:
          type: string
          description: Stable name. Today begun, resumed, enlisted, commit_requested, voted_yes, voted_no,
            voted_read_only, call_failed, precommitted, accepted, superseded, deadline_passed, decided_commit,
            decided_abort, acknowledged, alarm, retry_requested, ended, events_dropped, step_done, step_refused, step_sealed,
            step_undone, step_settled, turned_back, locked, step_in_doubt, step_answered, step_accepted or step_delayed;
            later versions may send others.
          x-known-values:
          - begun
          - resumed
          - enlisted
          - commit_requested
          - voted_yes
          - voted_no
          - voted_read_only
          - call_failed
          - precommitted
          - accepted
          - superseded
          - deadline_passed
          - decided_commit
          - decided_abort
          - acknowledged
          - alarm
          - retry_requested
          - ended
          - events_dropped
          - step_done
          - step_refused
          - step_sealed
          - step_undone
          - step_settled
          - turned_back
          - locked
          - step_in_doubt
          - step_answered
          - step_accepted
          - step_delayed
        branch:
          type: integer
          description: The number of the branch, if the event concerns one.
          minimum: 0
          maximum: 65535
        detail:
          type: string
          description: Human-readable details, such as an error or an operator's reason.
        count:
          type: integer
          description: How often the event happened with this detail, from `at` to `last_at`. Absent if only once.
          minimum: 2
        last_at:
          $ref: '#/components/schemas/Time'
          description: When it last happened. Absent if only once.
    Transaction:
      type: object
      required:
      - xid
      - protocol
      - mode
      - state
      - branches
      - created_at
      - log_index
      - needs_attention
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        protocol:
          type: string
          description: The protocol of the transaction. Today 2pc, 3pc or saga; later versions may send others.
          x-known-values:
          - 2pc
          - 3pc
          - saga
        mode:
          type: string
          description: How the transaction was begun. Today submit or interactive; later versions may send others.
          x-known-values:
          - submit
          - interactive
        joined:
          type: boolean
          description: True for a joined transaction. It is absent otherwise, and when only the outcome is still remembered.
        caller:
          type: string
          description: The name in the access file of the caller that began it. Absent without an access file, for a transaction
            from before feature level 6, and when only the outcome is still remembered.
        state:
          $ref: '#/components/schemas/TransactionState'
          description: How far the transaction has progressed. In `committing` and `aborting` the outcome is final, but some
            participants have not acknowledged it yet.
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The decision. It is absent while the transaction is undecided.
        reason:
          $ref: '#/components/schemas/DecisionReason'
          description: Why the transaction has this outcome. It is absent while the transaction is undecided.
        detail:
          type: string
          description: A human-readable explanation, such as which participant refused and why.
        refusal_code:
          type: string
          description: The participant's code for the refusal that has aborted the transaction, if it gave one.
        details:
          description: The JSON value with which the participant has explained that refusal, if any.
        attempts_incomplete:
          type: boolean
          description: True if this node has not seen all calls, so that the branches' `attempts` may be too low. Only with the timeline.
        details_expired:
          type: boolean
          description: True if only the outcome is still remembered, so that results and a refusal's code are absent.
        conflict:
          type: boolean
          description: True if the transaction was aborted because a participant met a lock, a deadlock or the like. The same work
            may succeed under a new xid. Absent otherwise, and when only the outcome is still remembered.
        branches:
          type: array
          description: The progress of each branch, or of each step of a saga.
          items:
            $ref: '#/components/schemas/BranchView'
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: The metadata that the client submitted.
        created_at:
          $ref: '#/components/schemas/Time'
          description: When the coordinator accepted the transaction.
        decided_at:
          $ref: '#/components/schemas/Time'
          description: When the outcome was decided. It is absent until then.
        finished_at:
          $ref: '#/components/schemas/Time'
          description: When the transaction finished at all participants. It is absent until then.
        log_index:
          type: integer
          format: int64
          minimum: 0
          description: Log index of the last change; also the ETag.
        needs_attention:
          type: boolean
          description: True if the transaction has been unfinished for longer than transactions.attention_after.
        waits_for_locks:
          type: boolean
          description: True while the transaction waits for its locks, during which no participant is called. It appears
            only for transactions with locks.
        locks:
          type: array
          items:
            $ref: '#/components/schemas/ClaimedLock'
          description: The locks that the transaction holds or waits for, until it has ended.
        timeline:
          type: array
          items:
            $ref: '#/components/schemas/TimelineEvent'
          description: The history of the transaction. Lists omit it.
    TransactionPage:
      type: object
      required:
      - transactions
      properties:
        transactions:
          type: array
          description: The matching transactions on this page.
          items:
            $ref: '#/components/schemas/Transaction'
          maxItems: 200
        stale:
          type: boolean
          description: True if a node answers that is not the serving leader. Transactions and errors may be missing then.
        unfinished:
          type: integer
          minimum: 0
          description: With order=newest, on the first page at least. The number of unfinished transactions that pass the filters.
        remembered:
          type: integer
          minimum: 0
          description: With order=newest. The number of transactions whose records the node keeps.
        complete_since:
          $ref: '#/components/schemas/Time'
          description: With order=newest. Transactions that ended earlier may be missing from lists.
        next_cursor:
          type: string
          description: Pass this as `cursor` to get the next page. It is absent on the last page.
    InquiryOutcome:
      type: string
      description: The outcome of the transaction. After `undecided`, ask again later.
      enum:
      - committed
      - aborted
      - undecided
    Inquiry:
      type: object
      required:
      - xid
      - outcome
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        outcome:
          $ref: '#/components/schemas/InquiryOutcome'
          description: The outcome to apply to the branch. After `undecided`, ask again later.
    ParticipantDefinition:
      type: object
      required:
      - base_url
      properties:
        base_url:
          type: string
          description: http or https URL below which the participant serves its contract.
          maxLength: 2048
          format: uri
        tls_name:
          type: string
          description: Expected certificate name; the URL's host when absent.
          maxLength: 253
        database:
          type: string
          description: Pins the name to the database with this id, so that no other database can take it over. The value
            `any` removes the pin. It needs the role operator.
          pattern: ^([0-9a-f]{16}|any)$
        call_timeout:
          $ref: '#/components/schemas/Duration'
          description: How long the coordinator waits for the response to one call. The default is 10s, and the maximum 10m.
        max_concurrent_calls:
          type: integer
          minimum: 1
          description: Prepares and steps in flight at a time; 64 when absent. Decisions have the same limit of their own,
            and transactions that hold rows there may exceed it. For an external HTTP API it limits all calls.
          maximum: 4096
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Maps keys of a transaction's metadata to the headers in which the participant receives their values.
            If omitted, the current mapping stays.
        metadata_keys:
          type: array
          items:
            type: string
            minLength: 1
            maxLength: 64
          maxItems: 32
          description: Keys of a transaction's metadata whose values the participant receives in the bodies of its calls. A
            service's registration only adds keys, and an operator's replaces them. If omitted, they stay. Keys need all nodes at
            version 0.10.0 or later.
        plain:
          $ref: '#/components/schemas/PlainService'
          description: Registers the service as an external HTTP API, and describes how to call it.
        wants_secret:
          type: boolean
          description: Asks for the secret by which the service recognises the nodes' calls. The cluster draws one for each
            name, and keeps it until a restore or the name's removal. The answer lacks `secrets` until every node has been
            connected with version 0.10.0 or later. A node of 0.9.0 rejects this field.
      additionalProperties: false
    PlainService:
      type: object
      description: Describes an external HTTP API, which is a service that does not implement the participant contract. It
        can take part only in sagas.
      required:
      - do
      properties:
        do:
          $ref: '#/components/schemas/PlainFunction'
          description: The request that performs a step.
        undo:
          $ref: '#/components/schemas/PlainFunction'
          description: The request that compensates for a step.
        hooks_url:
          type: string
          format: uri
          maxLength: 2048
          description: The address at which the service reaches the coordinators. Required if a function waits and
            cannot be polled, or uses /hook.
      additionalProperties: false
    PlainFunction:
      type: object
      description: 'One endpoint, in up to 8 KiB. In templates, {"$": "/payload/amount"} stands for what the JSON pointer finds in xid,
        step, key, hook, metadata, payload, and results or, of an undo, result. {"$": {"text": "Order {/xid}"}} is a text with values in
        it. With encoded in the place of text, each value is percent-encoded.'
      required:
      - path
      properties:
        path:
          type: string
          description: Below base_url. {/result/id} in it becomes one segment, or one value of the query. A path that begins with
            a value of the result takes that value as an address, which must lie below base_url.
        method:
          type: string
          enum:
          - POST
          - PUT
          - PATCH
          - DELETE
          - GET
          description: The HTTP method. The default is POST.
        body:
          description: A template for the request body. The default is the payload, or no body for DELETE and GET.
        form:
          type: boolean
          description: The body is sent as application/x-www-form-urlencoded.
        content_type:
          type: string
          maxLength: 256
          description: The Content-Type of the request, such as application/merge-patch+json. It does not change the body.
        headers:
          type: object
          description: Request headers by name, as texts or templates. Keep secrets in participants.headers_directory
            instead.
        repeats:
          description: The name of the header in which the service takes an idempotency key, or true if the same request twice has one
            effect.
        remembers:
          $ref: '#/components/schemas/Duration'
          description: How long the service remembers idempotency keys. The default is 24h.
        stores_refusals:
          type: boolean
          description: The service stores a refusal under the idempotency key, and repeats it to every later call with that key.
            A listed refusal then counts at once, also while an earlier call may still arrive. It needs repeats.
        lingers:
          $ref: '#/components/schemas/Duration'
          description: The longest time for which a request can still take effect after the coordinator has given up on it.
            The range is 100ms to 24h, and the default 1m.
        ask:
          type: object
          description: A GET that tells whether a call has happened.
          required:
          - path
          properties:
            path:
              type: string
              description: The path of the GET request below base_url, as a template.
            found:
              type: string
              description: A JSON pointer into the answer. What it finds takes the place of the call's answer. An empty value, or a
                missing element of an array, says that the call did not happen. "" is the whole body.
            absent:
              description: A status, or a list of statuses, that says that the call did not happen, such as 404.
          additionalProperties: false
        result:
          description: A template with pointers into status, headers and body of the answer; up to 16 KiB. If omitted, it is
            the body.
        reason:
          type: string
          description: A JSON pointer to the text of a refusal, such as /body/error/message.
        answers:
          type: object
          description: What answers mean, by their status or by 2xx or 4xx. Each value is done, refused, later, unknown or wait, or a
            PlainVerdict. The key html can only be unknown, and stands for an unlisted 2xx with a page of HTML. A new registration
            is stored with it, and with 202 as unknown unless a rule covers that status.
        hook:
          $ref: '#/components/schemas/PlainVerdict'
          description: 'How the body that the service posts after wait is read. It needs done. If omitted, the body has
            done: true or false.'
        poll:
          type: object
          description: A GET request that polls for the outcome after `wait`. Apart from `path`, it has the fields of a
            PlainVerdict, which default to those of `hook`.
          properties:
            path:
              type: string
              description: Made from xid, step, key, and the headers and body of the accepting answer, such as
                /jobs/{/body/id} or {/headers/location}. If omitted, the function's ask is polled.
            at:
              type: string
              description: A JSON pointer to the state in the response body.
            done:
              type: array
              description: The values that mean that the call succeeded.
              items: {}
            refused:
              type: array
              description: The values that mean that the call was refused.
              items: {}
            wait:
              type: array
              description: The values that mean that the service is still working on the call.
              items: {}
          additionalProperties: false
        seals:
          type: boolean
          description: True if the service accepts the undo before or without its step, and the step has no effect
            afterwards. It is allowed only for an undo with `repeats`.
      additionalProperties: false
    PlainVerdict:
      type: object
      description: The place in a body that tells the outcome of a call. A value that no list has decides nothing.
      properties:
        at:
          type: string
          description: A JSON pointer into the body.
        done:
          type: array
          items: {}
          description: Values that say that the call is done.
        refused:
          type: array
          items: {}
          description: Values that say that the call is refused.
        wait:
          type: array
          items: {}
          description: Values that say that the service still works on the call.
      additionalProperties: false
    Participant:
      type: object
      required:
      - name
      - base_url
      - call_timeout
      - max_concurrent_calls
      properties:
        name:
          $ref: '#/components/schemas/ParticipantName'
          description: The name by which transactions refer to the participant.
        secrets:
          type: array
          description: Only in the answer to a registration with wants_secret. It has the secret of each shard, and replaces
            the service's list. Calls carry one of them in the header Concordat-Secret.
          items:
            type: string
        base_url:
          type: string
          description: The URL below which the coordinator calls the participant.
          format: uri
        tls_name:
          type: string
          description: The name expected in the participant's certificate. If absent, it is the host of base_url.
        call_timeout:
          $ref: '#/components/schemas/Duration'
          description: How long the coordinator waits for the response to one call.
        max_concurrent_calls:
          type: integer
          description: The limit for prepares and steps in flight. For an external HTTP API, it limits all calls.
          minimum: 1
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Maps keys of a transaction's metadata to the headers in which the participant receives their values.
        metadata_keys:
          type: array
          items:
            type: string
          description: Keys of a transaction's metadata whose values the participant receives in the bodies of its calls.
        plain:
          type: object
          description: The functions of an external HTTP API, as they were registered.
        warnings:
          type: array
          items:
            type: string
          description: Human-readable warnings about settings in `plain` that are valid but probably unintended. A stored
            description may also have mistakes for which a new or changed one gets 400. It is absent if there are none.
        database:
          type: string
          description: The id of the database that gets its new branches. Absent if the service has sent none.
        pinned:
          type: boolean
          description: An operator has chosen the database.
        awaited:
          type: boolean
          description: A restored cluster neither calls nor answers it until it registers, renews or is resumed. An
            external HTTP API must be resumed. Absent otherwise.
        paused:
          type: boolean
          description: It gets no new work. Absent otherwise.
        pause_cause:
          type: string
          description: Why the leader has paused it; one of lost_commits, lost_in_other_shard or lost_cluster. Absent for an
            operator's pause.
        health:
          $ref: '#/components/schemas/ParticipantHealth'
          description: The results of the leader's recent calls. Request it with `health=true`.
    Caller:
      type: object
      required:
      - name
      - roles
      properties:
        name:
          type: string
          description: The caller's name in the access file. Without an access file it is `anonymous`, and every caller is
            an operator.
        roles:
          type: array
          description: The caller's roles. Each operation lists the roles that may call it in x-roles.
          items:
            type: string
            description: Today client, participant, operator, viewer or cut; later versions may send others.
            x-known-values:
            - client
            - participant
            - operator
            - viewer
            - cut
    CutRequest:
      type: object
      description: A request to hold back commits for a consistent snapshot.
      properties:
        participants:
          type: array
          items:
            $ref: '#/components/schemas/ParticipantName'
          description: The participants whose commits are held back. An absent or empty list means all.
        limit:
          $ref: '#/components/schemas/Duration'
          description: The longest time for which commits are held back. The default is 500ms, and the maximum 2s.
        save:
          type: boolean
          description: If true, the leader keeps its own state at the consistent snapshot for download. This needs the role
            operator, and no list of participants.
      additionalProperties: false
    Cut:
      type: object
      required:
      - cut
      - sagas
      - restored
      properties:
        cut:
          type: string
          description: The id of the consistent snapshot, for use in /v1/cuts/{cut}.
        sagas:
          type: array
          items:
            $ref: '#/components/schemas/Xid'
          description: These sagas may be half done in the snapshots.
        restored:
          type: boolean
          description: The cluster was restored, so the caller must also check the prepared branches (docs/guides/cuts.md).
    ConfirmedCut:
      type: object
      required:
      - cut
      - held_ms
      properties:
        cut:
          type: string
          description: The id of the consistent snapshot, for use in /v1/cuts/{cut}.
        held_ms:
          type: integer
          minimum: 0
          description: How long commits were held.
    Recheck:
      description: A scan for commits that a participant's database has lost. Its list is exact for the committed
        transactions that began after complete_since.
      type: object
      required:
      - participant
      - state
      - checked
      - remaining
      - lost_count
      - lost
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the participant.
        state:
          type: string
          description: The progress of the scan. Today none, running or finished; later versions may send others.
          x-known-values:
          - none
          - running
          - finished
        complete_since:
          $ref: '#/components/schemas/Time'
          description: The scan covers all committed transactions that began after this time. It is absent in the state
            `none`.
        reaches_back:
          type: boolean
          description: For a finished scan, true if the database has the oldest commit that was checked, or the participant
            has made no older one. If false, commits before complete_since may be lost although the list is empty.
        repaired_count:
          type: integer
          minimum: 1
          description: Branches that are recorded as repaired, and are not checked. Absent if there are none.
        checked:
          type: integer
          description: The number of commits checked so far.
          minimum: 0
        remaining:
          type: integer
          description: The number of commits still to check.
          minimum: 0
        last_error:
          type: string
          description: Why the scan for lost commits makes no progress.
        lost_count:
          type: integer
          description: The number of lost commits, including those that `lost` omits.
          minimum: 0
        lost:
          type: array
          items:
            $ref: '#/components/schemas/LostCommit'
          description: Up to 10,000 lost commits, oldest first.
    LostCommit:
      type: object
      required:
      - xid
      - branch
      - decided_at
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        branch:
          type: integer
          description: The number of the branch within its transaction.
          minimum: 0
        step:
          type: string
          description: The name of the step, in a saga.
        undo:
          type: boolean
          description: True if the undo of that step is lost. Absent otherwise.
        decided_at:
          $ref: '#/components/schemas/Time'
          description: When the transaction was decided.
    RepairRequest:
      type: object
      description: It has either xid or all.
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The transaction whose lost commits you have repaired.
        branch:
          type: integer
          minimum: 0
          maximum: 65535
          description: Only this branch of the xid, as the scan for lost commits lists it.
        all:
          type: boolean
          description: All listed losses. It is refused while the scan for lost commits runs.
        reason:
          type: string
          description: The reason for this action, which the audit trail records.
          maxLength: 1024
      additionalProperties: false
    ListedGroup:
      type: object
      required:
      - name
      - id
      - urls
      properties:
        name:
          type: string
          description: The name of the shard.
          pattern: ^[a-z0-9-]{1,16}$
        id:
          type: string
          description: The id of the shard's cluster, as its own GET /v1/groups reports it.
          pattern: ^[0-9a-f]{16}$
        urls:
          type: array
          description: The API URLs of the shard's nodes.
          minItems: 1
          maxItems: 9
          items:
            type: string
            maxLength: 300
        remembers_from:
          type: integer
          minimum: 0
          maximum: 64
          description: Every transaction that this shard remembers began when the list had at least this many shards.
    ListedGroupRequest:
      type: object
      required:
      - name
      - id
      - urls
      properties:
        name:
          type: string
          description: The name of the shard.
          pattern: ^[a-z0-9-]{1,16}$
        id:
          type: string
          description: The id of the shard's cluster, as its own GET /v1/groups reports it.
          pattern: ^[0-9a-f]{16}$
        urls:
          type: array
          description: The API URLs of the shard's nodes.
          minItems: 1
          maxItems: 9
          items:
            type: string
            maxLength: 300
        remembers_from:
          type: integer
          minimum: 0
          maximum: 64
          description: Every transaction that this shard remembers began when the list had at least this many shards.
      additionalProperties: false
    GroupListRequest:
      type: object
      required:
      - groups
      properties:
        groups:
          type: array
          description: All shards, in the order in which they were added.
          minItems: 2
          maxItems: 64
          items:
            $ref: '#/components/schemas/ListedGroupRequest'
      additionalProperties: false
    GroupList:
      type: object
      required:
      - xid_number
      - groups
      properties:
        id:
          type: string
          description: This cluster's id. It is absent with --dev, because such a node cannot be a shard.
        xid_number:
          type: integer
          description: The number in the xids that this cluster generates. Each shard must have a different one.
        groups:
          type: array
          description: All shards, in the order in which they were added.
          items:
            $ref: '#/components/schemas/ListedGroup'
    Lookup:
      type: object
      required:
      - found
      - remembers_from
      properties:
        found:
          type: string
          description: The kind of record that the shard has. One of nothing, claim, tombstone or transaction. Later
            versions may add values.
          x-known-values:
          - nothing
          - claim
          - tombstone
          - transaction
        xid:
          $ref: '#/components/schemas/Xid'
          description: The xid under which the record was found. It is absent for a key.
        remembers_from:
          type: integer
          description: Every transaction that this shard remembers began when the list had at least this many shards.
    RestorePointRequest:
      type: object
      required:
      - name
      - databases
      properties:
        name:
          type: string
          description: The name of the restore point, which PostgreSQL takes as recovery_target_name.
          minLength: 1
          maxLength: 128
        databases:
          type: array
          description: The position of the restore point in each database.
          minItems: 1
          items:
            $ref: '#/components/schemas/RestorePlaceRequest'
        without:
          type: array
          description: Participants that cannot return to the point.
          items:
            $ref: '#/components/schemas/ParticipantName'
      additionalProperties: false
    RestorePlaceRequest:
      type: object
      required:
      - participants
      properties:
        participants:
          type: array
          description: The participants that use this database.
          minItems: 1
          items:
            $ref: '#/components/schemas/ParticipantName'
        system:
          type: string
          maxLength: 32
          description: The system identifier of the PostgreSQL server.
        timeline:
          type: integer
          description: The PostgreSQL timeline on which the restore point was created.
          format: int64
          minimum: 1
        lsn:
          type: string
          description: The position of the restore point in PostgreSQL's write-ahead log.
          maxLength: 32
      additionalProperties: false
    RestorePoint:
      type: object
      required:
      - name
      - databases
      - without
      - at
      properties:
        name:
          type: string
          description: The name of the restore point, which PostgreSQL takes as recovery_target_name.
          minLength: 1
          maxLength: 128
        at:
          $ref: '#/components/schemas/Time'
          description: When the cluster recorded the restore point.
        databases:
          type: array
          description: The position of the restore point in each database.
          minItems: 1
          items:
            $ref: '#/components/schemas/RestorePlace'
        without:
          type: array
          description: Participants that cannot return to the point.
          items:
            $ref: '#/components/schemas/ParticipantName'
    RestorePlace:
      type: object
      required:
      - participants
      properties:
        participants:
          type: array
          description: The participants that use this database.
          minItems: 1
          items:
            $ref: '#/components/schemas/ParticipantName'
        system:
          type: string
          maxLength: 32
          description: The system identifier of the PostgreSQL server.
        timeline:
          type: integer
          description: The PostgreSQL timeline on which the restore point was created.
          format: int64
          minimum: 1
        lsn:
          type: string
          description: The position of the restore point in PostgreSQL's write-ahead log.
          maxLength: 32
    ParticipantHealth:
      type: object
      description: What the leader observed in its recent calls to the participant. It makes no calls just to measure
        health.
      required:
      - state
      - calls
      - queued
      properties:
        state:
          type: string
          description: 'Today unused, ok, refusing, silent or failing; later versions may send others. unused: this leader has not
            called it. refusing: it says that it cannot work now. silent: no response comes back. failing: it responds with errors.'
          x-known-values:
          - unused
          - ok
          - refusing
          - silent
          - failing
        since:
          $ref: '#/components/schemas/Time'
          description: When the participant entered this state. It is absent in the state `unused`.
        last_error:
          type: string
          description: The error of the last failed call, even if later calls succeeded.
        last_call_at:
          $ref: '#/components/schemas/Time'
          description: When the last call ended. It is absent in the state `unused`.
        latency_ms:
          type: integer
          minimum: 0
          description: The mean time to answer a prepare or a step, over the last one to two minutes. It is absent if there was
            no such answer.
        calls:
          type: integer
          minimum: 0
          description: The number of calls in flight.
        queued:
          type: integer
          minimum: 0
          description: The number of calls that wait for a free slot, or for a consistent snapshot or a pause to end.
        lost:
          type: integer
          minimum: 1
          description: Commits that the participant no longer has; see its scan for lost commits. Absent if none is known.
        waiting:
          type: integer
          minimum: 0
          description: Transactions that wait for it. Above 2,000 unfinished transactions the count may be 10 s old.
        flows:
          type: array
          description: The five flows with the most unfinished transactions at this participant, the largest first. The flow with
            the highest share of recent aborts is among them, or follows. The field is absent if there is no flow to show.
          items:
            $ref: '#/components/schemas/Flow'
    Flow:
      type: object
      description: The transactions of one caller with the same participants and a similar timeout. Callers
        take turns at a busy participant, and then each caller's flows do.
      required:
      - participants
      - protocol
      - timeout
      - running
      - waiting
      - aborts
      properties:
        caller:
          type: string
          description: The caller's name in the access file. It is absent without authentication.
        participants:
          type: array
          description: The participants that the transactions name when they begin.
          items:
            type: string
        protocol:
          type: string
          description: The protocol of the latest transaction, as in a submission.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: The timeout of the latest transaction.
        running:
          type: integer
          minimum: 0
          description: The number of unfinished transactions that do not count as `waiting`.
        waiting:
          type: integer
          minimum: 0
          description: The number of transactions that wait for room at any of their participants, or for their turn at this one.
        aborts:
          type: integer
          minimum: 0
          description: The number of transactions of the last one to two minutes that aborted by a lock conflict at this
            participant, or that waited for it until their deadline.
    LockName:
      type: string
      pattern: ^[A-Za-z0-9._:/-]{1,128}$
    LeaseKey:
      type: string
      pattern: ^[A-Za-z0-9._-]{8,64}$
    SessionId:
      type: string
      description: The id of a session. Keep it secret, because any client that knows it can act for the session.
    SessionOpening:
      type: object
      required:
      - owner
      properties:
        owner:
          $ref: '#/components/schemas/LockName'
          description: A human-readable name of the client.
        key:
          $ref: '#/components/schemas/LeaseKey'
          description: A random idempotency key. A retry with the same key opens no second session.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: The session ends if it is not renewed for this long. The range is 1s to 60s, and the default 15s.
        delay:
          $ref: '#/components/schemas/Duration'
          description: How long the session's locks stay unavailable to others after its ttl has run out. The maximum is
            60s, and the default is no delay.
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Data that readers of the session's locks can see, such as the holder's address.
      additionalProperties: false
    LockWish:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the lock.
        mode:
          type: string
          description: Whether the lock is exclusive, which is the default, or shared with other holders.
          enum:
          - exclusive
          - shared
        slots:
          $ref: '#/components/schemas/LockSlots'
          description: Makes the lock a semaphore with up to this many holders.
      additionalProperties: false
    LockSlots:
      type: integer
      minimum: 1
      maximum: 1000
      description: Makes the lock a semaphore with up to this many holders. If holders give different numbers, the lowest
        applies.
    LockVersion:
      type: string
      pattern: ^[0-9a-f]{1,16}$
      description: A value that changes when the lock's holders or their metadata change.
    SessionDescription:
      type: object
      required:
      - metadata
      properties:
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: The new metadata, which replaces all of the old.
      additionalProperties: false
    DoneNote:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the completed task.
      additionalProperties: false
    Done:
      type: object
      required:
      - lock
      - name
      - done
      properties:
        lock:
          $ref: '#/components/schemas/LockName'
          description: The name of the lock.
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the task.
        done:
          type: boolean
          description: True if the task is recorded as completed.
        done_at:
          $ref: '#/components/schemas/Time'
          description: When the task was recorded. It is absent if `done` is false.
    Claim:
      type: object
      description: A request for locks. Give either an existing `session`, or `owner` and the other fields that open a new
        session.
      required:
      - claim
      - locks
      properties:
        session:
          $ref: '#/components/schemas/SessionId'
          description: The existing session that is to hold the locks.
        owner:
          $ref: '#/components/schemas/LockName'
          description: A human-readable name of the client.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: The session ends if it is not renewed for this long. The range is 1s to 60s, and the default 15s.
        delay:
          $ref: '#/components/schemas/Duration'
          description: How long the session's locks stay unavailable to others after its ttl has run out. The maximum is
            60s, and the default is no delay.
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Data that readers of the session's locks can see, such as the holder's address.
        key:
          $ref: '#/components/schemas/LeaseKey'
          description: The idempotency key of the session to open. The default is the value of `claim`.
        claim:
          $ref: '#/components/schemas/LeaseKey'
          description: A random id for this claim. Reuse it for retries, and choose a new one each time you acquire the
            locks again.
        under:
          type: string
          pattern: ^([A-Za-z0-9._-]{1,128}/)?[A-Za-z0-9._-]{8,64}$
          description: The claim whose locks you keep while you wait for these, for deadlock detection. Write a claim of
            another session as SESSION/CLAIM.
        locks:
          type: array
          description: The locks to acquire. They are granted all together.
          items:
            $ref: '#/components/schemas/LockWish'
          minItems: 1
          maxItems: 64
        queue:
          type: boolean
          description: If false, the request is rejected instead of waiting for the locks.
      additionalProperties: false
    ClaimedLock:
      type: object
      required:
      - name
      - mode
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the lock.
        mode:
          type: string
          description: The lock mode. Today exclusive or shared; later versions may send others.
          x-known-values:
          - exclusive
          - shared
        token:
          type: integer
          format: int64
          minimum: 0
          description: The fencing token, which is higher than that of every earlier holder. Send it with each write, so
            that the storage can reject older tokens.
        slots:
          type: integer
          minimum: 2
          description: The number of slots that the claim asked for. It is absent unless the lock is a semaphore.
        slot:
          type: integer
          minimum: 1
          description: The slot that the claim holds. Tokens increase per slot, so compare them separately for each slot.
    ClaimState:
      type: object
      required:
      - session
      - ttl
      - claim
      - state
      - locks
      properties:
        session:
          $ref: '#/components/schemas/SessionId'
          description: The id of the session, which you need to renew and close it.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: The session ends if it is not renewed for this long.
        claim:
          $ref: '#/components/schemas/LeaseKey'
          description: The id that the client chose for the claim.
        state:
          type: string
          description: Whether the claim has its locks. Today held or waiting; later versions may send others.
          x-known-values:
          - held
          - waiting
        locks:
          type: array
          description: The locks that the claim holds or waits for.
          items:
            $ref: '#/components/schemas/ClaimedLock'
        place:
          type: integer
          minimum: 1
          description: The claim's position in the queue, while it waits.
    SessionClaim:
      type: object
      required:
      - claim
      - state
      - locks
      properties:
        claim:
          $ref: '#/components/schemas/LeaseKey'
          description: The id that the client chose for the claim.
        state:
          type: string
          description: Whether the claim has its locks. Today held or waiting; later versions may send others.
          x-known-values:
          - held
          - waiting
        locks:
          type: array
          description: The locks that the claim holds or waits for.
          items:
            $ref: '#/components/schemas/ClaimedLock'
    Session:
      type: object
      required:
      - owner
      - ttl
      - delay
      - opened_at
      properties:
        session:
          $ref: '#/components/schemas/SessionId'
          description: The id of the session, which you need to renew and close it.
        owner:
          $ref: '#/components/schemas/LockName'
          description: The human-readable name of the client that opened the session.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: The session ends if it is not renewed for this long.
        delay:
          $ref: '#/components/schemas/Duration'
          description: How long the session's locks stay unavailable to others after its ttl has run out.
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: The data that the client has attached to the session.
        opened_at:
          $ref: '#/components/schemas/Time'
          description: When the session was opened.
        claims:
          type: array
          items:
            $ref: '#/components/schemas/SessionClaim'
          description: The claims of the session. Lists omit them.
        holds:
          type: array
          items:
            $ref: '#/components/schemas/LockName'
          description: Only in lists. The locks that up to five of the session's claims hold.
    SessionPage:
      type: object
      required:
      - sessions
      properties:
        sessions:
          type: array
          description: The sessions on this page.
          items:
            $ref: '#/components/schemas/Session'
          maxItems: 200
        next_cursor:
          type: string
          description: Pass this as `cursor` to get the next page. It is absent on the last page.
    LockHolder:
      type: object
      required:
      - owner
      - mode
      - since
      properties:
        owner:
          $ref: '#/components/schemas/LockName'
          description: The human-readable name of the client.
        transaction:
          $ref: '#/components/schemas/Xid'
          description: The xid, if the holder is a transaction.
        mode:
          type: string
          description: The lock mode. Today exclusive or shared; later versions may send others.
          x-known-values:
          - exclusive
          - shared
        slot:
          type: integer
          minimum: 1
          description: The holder's slot, if the lock is a semaphore.
        token:
          type: integer
          format: int64
          minimum: 1
          description: The fencing token of this slot.
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: The metadata of the client's session.
        since:
          $ref: '#/components/schemas/Time'
          description: When the claim got the lock or, if it is waiting, when it asked for it.
    Lock:
      type: object
      required:
      - name
      - state
      - token
      - holders
      - waiting
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: The name of the lock.
        state:
          type: string
          description: Whether the lock has a holder. Today free or held; later versions may send others.
          x-known-values:
          - free
          - held
        token:
          type: integer
          format: int64
          minimum: 0
          description: The fencing token of the holders, or for a semaphore the highest token of its slots. It is 0 while
            the lock is free.
        version:
          $ref: '#/components/schemas/LockVersion'
          description: Changes when the holders or their metadata change. Pass it as `unless_version` to wait for a change.
        slots:
          type: integer
          minimum: 2
          description: The lowest number of slots that a holder asked for. It is absent if none asked for slots.
        holders:
          type: array
          description: Up to 100 current holders.
          items:
            $ref: '#/components/schemas/LockHolder'
          maxItems: 100
        waiting:
          type: integer
          minimum: 0
          description: The number of claims in the lock's queue.
        waiters:
          type: array
          description: The first claims of the queue, with the time since which they wait. Absent if none waits.
          items:
            $ref: '#/components/schemas/LockHolder'
          maxItems: 10
    LockPage:
      type: object
      required:
      - locks
      properties:
        suspended:
          type: boolean
          description: Present while a restored cluster grants no lock, which lasts 132 seconds.
        locks:
          type: array
          description: The locks on this page.
          items:
            $ref: '#/components/schemas/Lock'
          maxItems: 200
        next_cursor:
          type: string
          description: Pass this as `cursor` to get the next page. It is absent on the last page.
    AuditPage:
      type: object
      required:
      - actions
      properties:
        actions:
          type: array
          description: The actions on this page, newest first.
          items:
            $ref: '#/components/schemas/AuditAction'
          maxItems: 200
        stale:
          type: boolean
          description: True if this node has no leader or is still replaying its log, so that newer actions may be missing.
        next_cursor:
          type: string
          description: Pass this as `cursor` to get the next page. It is absent on the last page.
    AuditAction:
      type: object
      required:
      - at
      - who
      - action
      - object
      - reason
      - log_index
      properties:
        at:
          $ref: '#/components/schemas/Time'
          description: When the action was recorded.
        who:
          type: string
          description: The caller's name in the access file; empty when there is none.
        action:
          type: string
          description: What was done. Today abort, retry, put-participant, remove-participant, cluster.transfer,
            cluster.add-member, cluster.remove-member, cluster.replace-member, settle, free-lock, answer,
            pause-participant, resume-participant, recheck, clear-recheck, repaired, restore-point, refused, resolve,
            cluster.raise-level, put-groups, end-session or drain; later versions may send others.
          x-known-values:
          - abort
          - retry
          - put-participant
          - remove-participant
          - cluster.transfer
          - cluster.add-member
          - cluster.remove-member
          - cluster.replace-member
          - settle
          - free-lock
          - answer
          - pause-participant
          - resume-participant
          - recheck
          - clear-recheck
          - repaired
          - restore-point
          - refused
          - resolve
          - cluster.raise-level
          - put-groups
          - end-session
          - drain
        object:
          type: string
          description: An xid, a participant's name, a lock's or a node's id, a session's owner, a restore point's name, or the route of a refused request.
        reason:
          type: string
          description: The reason that was recorded with the action. It may be empty.
        log_index:
          type: integer
          description: The index of the log entry that recorded the action.
          format: int64
          minimum: 1
    ParticipantList:
      type: object
      required:
      - participants
      properties:
        participants:
          type: array
          description: All registered participants.
          items:
            $ref: '#/components/schemas/Participant'
        recheck_since:
          $ref: '#/components/schemas/Time'
          description: How far back a scan for lost commits would reach now.
        recheck_is_short:
          type: boolean
          description: True if records of commits younger than a day have expired (transactions.finished_retained), so that
            a scan for lost commits covers less than a day.
    Node:
      type: object
      required:
      - id
      - is_self
      - is_leader
      properties:
        id:
          type: integer
          description: The id of the node within its cluster.
          minimum: 1
        api_url:
          type: string
          description: The URL of the node's HTTP API.
          format: uri
        peer_address:
          type: string
          description: The host and port at which other nodes reach it for Raft.
        disk:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: Identifies its data directory. Absent if the answering node has never met it. Nodes of one cluster
            know each other's disks.
        is_self:
          type: boolean
          description: True for the answering node.
        is_leader:
          type: boolean
          description: True if the answering node regards this node as the leader.
        match_index:
          type: integer
          format: int64
          minimum: 0
          description: Highest log index known to be on that node. Only the leader reports it.
        votes:
          type: boolean
          description: False while a new node learns the log; absent afterwards.
        connected:
          type: boolean
          description: Messages of the answering node reach that one. Absent for the answering node itself.
        last_contact_ms:
          type: integer
          format: int64
          minimum: 0
          description: The milliseconds since the last message from this node. The leader reports it for all other nodes. A
            follower reports it for the leader and for disconnected nodes.
        lag:
          type: integer
          format: int64
          minimum: 0
          description: Log entries that it is not known to have. Only the leader reports it.
        trouble:
          type: string
          description: Why it cannot be reached, is refused, refuses the answering node or is not ready; absent while nothing is wrong.
        level:
          type: integer
          minimum: 1
          description: The highest feature level that the node supports. It is absent while the node is not connected.
    Cluster:
      type: object
      description: The cluster as the answering node sees it.
      required:
      - cluster
      - node_id
      - role
      - serving
      - term
      - epoch
      - last_index
      - commit_index
      - applied_index
      - snapshot_index
      - replayed
      - draining
      - version
      - nodes
      properties:
        cluster:
          type: string
          description: The configured name of the cluster.
        group_id:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: A random id, chosen when the cluster was bootstrapped. It is absent before the first election, and if
            a version before 0.5.0 bootstrapped the cluster.
        node_id:
          type: integer
          minimum: 1
          description: The answering node.
        role:
          type: string
          description: The Raft role of the answering node. Today leader, follower or candidate; later versions may send
            others.
          x-known-values:
          - leader
          - follower
          - candidate
        leader_id:
          type: integer
          minimum: 1
          description: The id of the leader. It is absent while no leader is known.
        serving:
          type: boolean
          description: This node is the leader and takes work.
        term:
          type: integer
          description: The current Raft term of the answering node.
          format: int64
          minimum: 0
        epoch:
          type: integer
          description: A number that rises with each new leadership, so that participants can reject a former leader's
            prepares. It is not the Raft term.
          format: int64
          minimum: 0
        last_index:
          type: integer
          description: The index of the last entry in this node's log.
          format: int64
          minimum: 0
        commit_index:
          type: integer
          description: The highest log index that this node knows to be committed.
          format: int64
          minimum: 0
        applied_index:
          type: integer
          description: The highest log index that this node has applied to its state.
          format: int64
          minimum: 0
        snapshot_index:
          type: integer
          description: The log index of this node's newest Raft snapshot.
          format: int64
          minimum: 0
        replayed:
          type: boolean
          description: True once the node has replayed its log after starting.
        disk_free_bytes:
          type: integer
          format: int64
          minimum: 0
          description: Free space on the disk of the answering node's data directory.
        draining:
          type: boolean
          description: True if the node is being drained, and therefore reports that it is not ready.
        refuses:
          type: string
          description: Why new transactions are refused at the moment; absent while they are taken.
        trouble:
          type: string
          description: Why requests at this node are not decided. It sees no leader, cannot reach the leader's API, or the
            leader lacks a majority. Absent while no such cause is known.
        is_new:
          type: boolean
          description: True while this node has an empty disk and belongs to no cluster; absent otherwise.
        has_left:
          type: boolean
          description: True after this node was removed from the cluster, and absent otherwise.
        voters:
          type: array
          description: The members that vote, by the log of this node.
          items:
            type: integer
            minimum: 1
        advice:
          type: string
          description: What an operator must do on Kubernetes to bring the cluster back; absent while there is nothing to
            do.
        version:
          type: string
          description: The version of Concordat on the answering node.
        level:
          type: integer
          minimum: 1
          description: The feature level that a node must support to be a member. It rises when a feature is used that
            earlier versions lack. A leader has at least 6.
        newest_level:
          type: integer
          minimum: 1
          description: The highest feature level that the answering node understands.
        stamp:
          $ref: '#/components/schemas/Stamp'
          description: Identifies the cluster and the current history of its log. It is absent until the node has applied a leader's first entry.
        is_dev:
          type: boolean
          description: True if the node runs with `--dev`, which needs no stamp; absent otherwise.
        nodes:
          type: array
          description: The nodes of the cluster.
          items:
            $ref: '#/components/schemas/Node'
        strangers:
          type: array
          description: Nodes that belong to a different cluster with the same name. It is absent if this node knows of none.
          items:
            type: integer
            minimum: 1
        newcomers:
          type: array
          description: Nodes with empty disks that wait to be added. Only the leader reports them.
          items:
            type: integer
            minimum: 1
    Summary:
      type: object
      description: Only the leader knows counted_at, waiting and causes.
      required:
      - unfinished
      - aborts
      properties:
        unfinished:
          type: integer
          description: The number of unfinished transactions.
          format: int64
          minimum: 0
        stale:
          type: boolean
          description: True if the answering node is not the serving leader.
        counted_at:
          $ref: '#/components/schemas/Time'
          description: When the leader counted `waiting` and `causes`.
        waiting:
          type: integer
          format: int64
          minimum: 0
          description: The number of waiting transactions whose cause is not `plan`. Each counts once.
        causes:
          type: array
          description: The waiting transactions, by cause.
          items:
            $ref: '#/components/schemas/WaitGroup'
        aborts:
          type: array
          items:
            $ref: '#/components/schemas/Transaction'
          description: The last five aborted transactions since the node started, newest first, without step results.
        traffic:
          $ref: '#/components/schemas/Traffic'
          description: Statistics of recently finished transactions. Request them with `traffic=true`.
    WaitGroup:
      type: object
      description: The transactions that wait for the same cause. A transaction that waits for two participants appears in
        two entries.
      required:
      - cause
      - count
      - since
      - oldest
      properties:
        cause:
          type: string
          description: What the transactions wait for. Today operator, participant, locks or plan; later versions may send
            others. participant and locks count after 5 s. plan is a delay, or a call that an external HTTP API has accepted.
        participant:
          type: string
          description: The participant that the transactions wait for, if any.
        count:
          type: integer
          description: The number of transactions that wait for this cause.
          format: int64
          minimum: 0
        since:
          $ref: '#/components/schemas/Time'
          description: When the oldest of these transactions began.
        oldest:
          type: array
          items:
            $ref: '#/components/schemas/Transaction'
          description: Up to five of these transactions, oldest first, without step results.
    Traffic:
      type: object
      description: The transactions that have finished lately.
      required:
      - period_ms
      - transactions
      - participants
      - links
      properties:
        period_ms:
          type: integer
          format: int64
          minimum: 0
          description: The length of the period in milliseconds. It ends now, and covers at most 10 minutes and about 5,000
            branches.
        transactions:
          type: integer
          description: The number of transactions that finished in the period.
          format: int64
          minimum: 0
        participants:
          type: array
          description: The outcomes for each service.
          items:
            $ref: '#/components/schemas/ParticipantTraffic'
        links:
          type: array
          description: The pairs of services that took part in the same transactions.
          items:
            $ref: '#/components/schemas/TrafficLink'
    ParticipantTraffic:
      type: object
      description: The outcomes of the transactions in which a service had a branch or was a caller.
      required:
      - name
      - committed
      - aborted
      properties:
        name:
          type: string
          description: The name of the service.
        committed:
          type: integer
          description: The number of its transactions that committed in the period.
          format: int64
          minimum: 0
        aborted:
          type: integer
          description: The number of its transactions that aborted in the period.
          format: int64
          minimum: 0
    TrafficLink:
      type: object
      description: Two services in the same transactions.
      required:
      - from
      - to
      - kind
      - transactions
      properties:
        from:
          type: string
          description: The service of the first branch, the earlier step or the caller, depending on `kind`.
        to:
          type: string
          description: The service of the other branch, the next step or the callee, depending on `kind`.
        kind:
          type: string
          description: How the two services are related. Today with (the first branch and another one), then (a step and the
            next in its list) or calls (caller and callee in a joined transaction); later versions may send others.
        transactions:
          type: integer
          format: int64
          minimum: 0
          description: The number of finished transactions with this link. It is 0 if only a waiting transaction has it.
    History:
      type: object
      required:
      - points
      properties:
        points:
          type: array
          description: Oldest first, about 120 at most. The last one is not complete yet.
          items:
            $ref: '#/components/schemas/HistoryPoint'
        stale:
          type: boolean
          description: True if a node answers that is not the serving leader.
    HistoryPoint:
      type: object
      required:
      - at
      - length_ms
      - committed
      - aborted
      - waiting
      properties:
        at:
          $ref: '#/components/schemas/Time'
          description: The start of the interval that the point covers.
        length_ms:
          type: integer
          format: int64
          minimum: 0
          description: The time that the point covers.
        committed:
          type: integer
          format: int64
          minimum: 0
          description: Decisions to commit.
        aborted:
          type: integer
          format: int64
          minimum: 0
          description: Decisions to abort.
        waiting:
          type: integer
          format: int64
          minimum: 0
          description: Transactions that had waited for 5 s or longer, without those that wait for their client or as planned.
        estimated:
          type: boolean
          description: True if waiting comes from a sample. A node takes one above 2,000 unfinished transactions, unless it
            has counted as the leader.
        p50_ms:
          type: integer
          format: int64
          minimum: 0
          description: The median time to a decision, rounded up to the limit of a histogram bucket, and at most 30000. It
            is absent if there were no decisions.
        p99_ms:
          type: integer
          format: int64
          minimum: 0
          description: The 99th percentile of the time to a decision, measured like p50_ms.
    MemberAddition:
      type: object
      required:
      - id
      properties:
        id:
          type: integer
          description: The id of the node to add. The leader lists the candidates as `newcomers` in GET /v1/cluster.
          minimum: 1
          maximum: 1000000000
        reason:
          type: string
          description: The reason for this action, which the audit trail records.
          maxLength: 1024
      additionalProperties: false
    Transfer:
      type: object
      properties:
        to:
          type: integer
          minimum: 1
          description: The id of the new leader. The default is the node with the most complete log.
        reason:
          type: string
          description: The reason for this action, which the audit trail records.
          maxLength: 1024
      additionalProperties: false
    Health:
      type: object
      required:
      - status
      properties:
        status:
          type: string
          description: The HTTP status says the same. Today alive, ready or healthy; later versions may send others.
          x-known-values:
          - alive
          - ready
          - healthy
    Event:
      type: object
      description: One `data:` line of the event stream.
      required:
      - event
      - xid
      - log_index
      properties:
        event:
          type: string
          description: What happened to the transaction. Today begun, precommitted, decided, finished or step (of a saga); later
            versions may send others.
          x-known-values:
          - begun
          - precommitted
          - decided
          - finished
          - step
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        log_index:
          type: integer
          description: The index of the log entry that caused the event.
          format: int64
          minimum: 0
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The outcome, in the event `decided`.
        branches:
          type: integer
          description: The number of branches, in the event `begun`.
          minimum: 0
        step:
          type: string
          description: The name of the saga step.
        phase:
          type: string
          description: 'What became of the step: done, undone, settled by an operator, or refused; after the decision it is
            then tried again.'
    Complaint:
      type: object
      description: One thing that is wrong with a request, with one of pointer, parameter and header.
      required:
      - detail
      properties:
        pointer:
          type: string
          description: JSON pointer into the body.
        parameter:
          type: string
          description: Query parameter.
        header:
          type: string
          description: Header field.
        detail:
          type: string
          description: What is wrong with the value.
    ProblemCode:
      type: string
      description: What went wrong, for programs; see docs/reference/errors.md. Today invalid-request,
        unauthenticated, forbidden, route-not-found, transaction-not-found, participant-not-found, method-not-allowed,
        request-timeout, already-decided, registration-closed, participant-in-use, nothing-to-settle, steps-differ,
        lock-taken, lock-deadlock, lock-lost, participant-paused, participant-behind, cut-busy, cut-broken, misdirected,
        database-mismatch, transfer-refused, member-refused,
        xid-closed, session-ended, claim-ended, already-exists, payload-too-large, unsupported-media-type, idempotency-key-reused, xid-reused, step-reused,
        claim-reused, unknown-participant,
        too-many-branches, header-too-large, internal-error, overloaded, no-leader, no-quorum, not-ready or
        outcome-unknown; later versions may send others.
      x-known-values:
      - invalid-request
      - unauthenticated
      - forbidden
      - route-not-found
      - transaction-not-found
      - participant-not-found
      - method-not-allowed
      - request-timeout
      - already-decided
      - registration-closed
      - participant-in-use
      - nothing-to-settle
      - steps-differ
      - lock-taken
      - lock-deadlock
      - lock-lost
      - participant-paused
      - participant-behind
      - cut-busy
      - cut-broken
      - misdirected
      - database-mismatch
      - transfer-refused
      - member-refused
      - xid-closed
      - session-ended
      - claim-ended
      - already-exists
      - payload-too-large
      - unsupported-media-type
      - idempotency-key-reused
      - xid-reused
      - step-reused
      - claim-reused
      - unknown-participant
      - too-many-branches
      - header-too-large
      - internal-error
      - overloaded
      - no-leader
      - no-quorum
      - not-ready
      - outcome-unknown
    Effect:
      type: string
      description: Whether the request changed anything. `none` means that it did not, `unknown` that it may have, and
        `applied` that it took full effect.
      enum:
      - none
      - unknown
      - applied
    Problem:
      type: object
      description: RFC 9457 problem document.
      required:
      - type
      - title
      - status
      - code
      - effect
      - retryable
      properties:
        type:
          type: string
          description: A URN that identifies the error, and ends with `code`.
          pattern: "^urn:concordat:problem:"
        title:
          type: string
          description: A short human-readable summary of this kind of error.
        status:
          type: integer
          description: The HTTP status of the response.
          minimum: 400
          maximum: 599
        code:
          $ref: '#/components/schemas/ProblemCode'
          description: The name of the error, for programs to act on.
        effect:
          $ref: '#/components/schemas/Effect'
          description: Whether this request changed anything. It says nothing about earlier attempts.
        retryable:
          type: boolean
          description: True if the same request may succeed later. It is false after an unknown effect if a retry could
            apply the change twice.
        detail:
          type: string
          description: A human-readable explanation. Its wording may change.
        xid:
          type: string
          description: The transaction that the error concerns, if it is known.
        errors:
          type: array
          description: The individual mistakes in the request.
          items:
            $ref: '#/components/schemas/Complaint'
          maxItems: 32
        secrets:
          type: array
          description: Only for a registration with wants_secret that some shards have accepted. The service adds their secrets
            to its list.
          items:
            type: string
    ParticipantProblem:
      type: object
      description: The problem document of a participant. It has the fields of Problem, but all are optional.
      properties:
        status:
          type: integer
          description: The HTTP status of the response.
        code:
          type: string
          description: The name of the error, for programs to act on.
        title:
          type: string
          description: A short human-readable summary of this kind of error.
        detail:
          type: string
          description: A human-readable explanation. Its wording may change.
        effect:
          type: string
          description: Whether this request changed anything. It says nothing about earlier attempts.
        retryable:
          type: boolean
          description: True if the same request may succeed later.
    Peer:
      type: object
      required:
      - branch
      - participant
      - base_url
      properties:
        branch:
          type: integer
          description: The number of the branch within its transaction.
          minimum: 0
          maximum: 65535
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The registered name of the participant.
        base_url:
          type: string
          description: The URL below which this participant answers status requests and ballots.
          format: uri
        database:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: The id of the database that holds the branch. Requests to this peer send it as Concordat-Database.
    BranchUse:
      type: string
      pattern: ^[0-9a-f]{16}-[0-9a-f]{16}\.[0-9a-f]{16}\.[0-9a-f]{16}$
      description: Tells apart transactions that reuse one xid. It consists of the cluster's stamp, a random number, and the
        digest of the client's request.
    BranchOperation:
      type: string
      description: What the participant is to do with its branch.
      enum:
      - prepare
      - pre-commit
      - commit
      - abort
      - commit-one-phase
      - learn
      - seal
    BranchRequest:
      type: object
      required:
      - operation
      - epoch
      - attempt
      properties:
        operation:
          $ref: '#/components/schemas/BranchOperation'
          description: What the participant must do with the branch.
        epoch:
          type: integer
          format: int64
          minimum: 0
          description: The epoch of the calling leader, a number that rises with each new leadership. A prepare with a lower
            epoch than the highest seen for the xid is refused.
        attempt:
          type: integer
          minimum: 0
          description: Grows with every call of the same operation.
          maximum: 4294967295
        protocol:
          $ref: '#/components/schemas/Protocol'
          description: The commit protocol of the branch. Saga steps are sent as 2pc.
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The name under which the coordinator knows this participant.
        payload:
          description: The client's JSON value for this branch. Only prepare and commit-one-phase have it.
        participants:
          type: array
          items:
            $ref: '#/components/schemas/Peer'
          maxItems: 256
          description: 'Only in a prepare: all others in this transaction, for termination among participants. The branch
            that is called is not among them: its number stands in the path and its name in `participant`.'
        quorum:
          type: integer
          minimum: 0
          description: In a 3PC prepare, the number of acceptors (voters in ballots) that a decision needs.
          maximum: 65535
        coordinator_is_acceptor:
          type: boolean
          description: In a 3PC prepare, true if the cluster also votes in ballots. It does so when the number of
            participants is even.
        joined:
          type: boolean
          description: 'Only in a prepare: a request has done the work of this branch. The call asks for the vote, and its
            payload is null.'
        capability:
          type: string
          description: In a prepare, the secret by which the transaction's participants authenticate to each other.
          maxLength: 256
        coordinators:
          type: array
          items:
            type: string
            format: uri
          maxItems: 64
          description: 'Only in a prepare: where to inquire. Keep the whole URL, whose path may hold a stamp.'
        reason:
          type: string
          maxLength: 1024
          description: In a seal, the value `settled` if an operator has settled the step. Return it in the answers to later
            calls.
        use:
          $ref: '#/components/schemas/BranchUse'
          description: prepare, commit-one-phase, seal and abort only. A branch keeps its first use as long as its outcome.
            It refuses a prepare with another digest, and while it is prepared an abort with another stamp.
        step_age:
          type: integer
          minimum: 0
          description: 'Undos only: seconds since the step was done in this database. A participant that surely keeps outcomes
            that long refuses the undo unless the step is committed.'
        wants_result:
          type: boolean
          description: In a prepare, commit-one-phase or seal, true if a yes or a commit must have `result`, even if it is null.
        metadata:
          type: object
          additionalProperties:
            type:
            - string
            - 'null'
          description: In a prepare, commit-one-phase, commit or abort, the value of each of the registration's `metadata_keys`.
            It is null if the transaction has none.
        headers:
          type: object
          additionalProperties:
            type: string
          description: In a prepare or commit-one-phase, the headers that carry metadata, with names in lower case.
    BatchedBranchRequest:
      type: object
      required:
      - xid
      - branch
      - operation
      - epoch
      - attempt
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
          description: The id of the transaction.
        branch:
          type: integer
          description: The number of the branch within its transaction.
          minimum: 0
          maximum: 65535
        operation:
          $ref: '#/components/schemas/BranchOperation'
          description: What the participant must do with the branch.
        epoch:
          type: integer
          format: int64
          minimum: 0
          description: The epoch of the calling leader, a number that rises with each new leadership. A prepare with a lower
            epoch than the highest seen for the xid is refused.
        attempt:
          type: integer
          minimum: 0
          description: Grows with every call of the same operation.
          maximum: 4294967295
        protocol:
          $ref: '#/components/schemas/Protocol'
          description: The commit protocol of the branch. Saga steps are sent as 2pc.
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The name under which the coordinator knows this participant.
        payload:
          description: The client's JSON value for this branch. Only prepare and commit-one-phase have it.
        participants:
          type: array
          items:
            $ref: '#/components/schemas/Peer'
          maxItems: 256
          description: 'Only in a prepare: all others in this transaction, for termination among participants. The branch
            that is called is not among them: its number stands in the path and its name in `participant`.'
        quorum:
          type: integer
          minimum: 0
          description: In a 3PC prepare, the number of acceptors (voters in ballots) that a decision needs.
          maximum: 65535
        coordinator_is_acceptor:
          type: boolean
          description: In a 3PC prepare, true if the cluster also votes in ballots. It does so when the number of
            participants is even.
        joined:
          type: boolean
          description: 'Only in a prepare: a request has done the work of this branch. The call asks for the vote, and its
            payload is null.'
        capability:
          type: string
          description: In a prepare, the secret by which the transaction's participants authenticate to each other.
          maxLength: 256
        coordinators:
          type: array
          items:
            type: string
            format: uri
          maxItems: 64
          description: 'Only in a prepare: where to inquire. Keep the whole URL, whose path may hold a stamp.'
        reason:
          type: string
          maxLength: 1024
          description: In a seal, the value `settled` if an operator has settled the step. Return it in the answers to later
            calls.
        use:
          $ref: '#/components/schemas/BranchUse'
          description: prepare, commit-one-phase, seal and abort only. A branch keeps its first use as long as its outcome.
            It refuses a prepare with another digest, and while it is prepared an abort with another stamp.
        step_age:
          type: integer
          minimum: 0
          description: 'Undos only: seconds since the step was done in this database. A participant that surely keeps outcomes
            that long refuses the undo unless the step is committed.'
        wants_result:
          type: boolean
          description: In a prepare, commit-one-phase or seal, true if a yes or a commit must have `result`, even if it is null.
        metadata:
          type: object
          additionalProperties:
            type:
            - string
            - 'null'
          description: In a prepare, commit-one-phase, commit or abort, the value of each of the registration's `metadata_keys`.
            It is null if the transaction has none.
        headers:
          type: object
          additionalProperties:
            type: string
          description: In a prepare or commit-one-phase, the headers that carry metadata, with names in lower case.
    Vote:
      type: string
      description: 'After a prepare. read_only: the branch changed nothing and needs no decision.'
      enum:
      - 'yes'
      - 'no'
      - read_only
    BranchAnswer:
      type: object
      required:
      - status
      properties:
        status:
          type: integer
          minimum: 100
          description: Repeats the HTTP status, so that each answer of a batch has one.
          maximum: 599
        vote:
          $ref: '#/components/schemas/Vote'
          description: The participant's vote. A 200 answer to a prepare must have it.
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The outcome of the branch. A 200 answer to commit-one-phase must have it.
        reason:
          type: string
          description: 'A human-readable reason, which all clients of the transaction can read. Longer texts are truncated.
            In a refusal without a kind, the text gives the kind: conflict if it begins with "retryable: ", settled if it is
            "settled" or "the transaction was aborted", undone if it is "undone", and service otherwise. After a refused
            pre-commit: ballot, when a higher ballot was promised.'
          maxLength: 1024
        kind:
          type: string
          description: 'Why the branch is aborted, in the answers to prepare, commit-one-phase and seal. It takes precedence
            over the text of the reason. Today service, conflict, settled or undone; coordinators ignore other values.
            service: the service has refused. conflict: a lock, a deadlock or the like was the cause; clients may submit the same
            work again, and branches here are prepared one after another for an hour. settled: a seal with the reason
            settled, or an abort, has closed the branch. undone: the step was done, and its undo is done too.'
          x-known-values:
          - service
          - conflict
          - settled
          - undone
        code:
          type: string
          description: In a refusal, a code for the client's program. It is cut after 64 characters.
        details:
          description: In a refusal, any JSON value of at most 16 KiB for the client's program.
        result:
          description: The result of a yes or a commit whose call has `wants_result`, or of a committed saga step, as any JSON
            value of at most 16 KiB. With a longer result, a
            step counts as unanswered, is retried, and is reported to operators. Send it only after `wants_result` or the header
            Concordat-Results.
        retry_after_ms:
          type: integer
          description: The milliseconds after which the coordinator should retry. With status 503, it also states that
            nothing was done.
          minimum: 0
          maximum: 86400000
        use:
          $ref: '#/components/schemas/BranchUse'
          description: The stored first use of a prepared or committed branch, in every 200 and 409 to a call with a use.
        state:
          type: string
          description: The state of the branch. It comes only with `use`. Today prepared or committed; later versions may
            send others.
          x-known-values:
          - prepared
          - committed
    BatchRequest:
      type: object
      required:
      - operations
      properties:
        operations:
          type: array
          description: The operations to run. The response has one answer for each, in the same order.
          items:
            $ref: '#/components/schemas/BatchedBranchRequest'
          maxItems: 256
    RequestBatch:
      type: object
      required:
      - requests
      properties:
        requests:
          type: array
          description: The requests to run concurrently. The response has one answer for each, in the same order.
          minItems: 1
          maxItems: 256
          items:
            type: object
            required:
            - path
            - headers
            - body
            properties:
              path:
                type: string
                description: The path of the single call, without the path of the base URL. The method is POST.
              headers:
                type: object
                additionalProperties:
                  type: string
                description: The headers of the single call, with names in lower case. Only the batch has Authorization.
              body:
                type: string
                description: The JSON text of the single call.
    BatchAnswer:
      type: object
      required:
      - answers
      properties:
        answers:
          type: array
          items:
            $ref: '#/components/schemas/BranchAnswer'
          maxItems: 256
          description: One for each operation, in their order.
    ParticipantFacts:
      type: object
      description: Facts for `concordat check`. They contain either `database` or `problem`, or neither if the service's
        database adapter does not use Concordat's SQL.
      required: [status, service]
      properties:
        status:
          type: integer
          description: Repeats the HTTP status.
        service:
          type: object
          description: The library and settings of the service.
          required: [library, strict, has_secret, groups]
          properties:
            library:
              type: string
              description: The language of the service's library. Today cpp, go, java, python or typescript; other libraries
                may send others.
              x-known-values: [cpp, go, java, python, typescript]
            strict:
              type: boolean
              description: The service refuses work that could escape its transaction. Only libraries before 0.10.0 can report false.
            has_secret:
              type: boolean
              description: The service asks coordinators for a secret.
            groups:
              type: integer
              description: The number of clusters that the service takes part in.
        registers:
          type: boolean
          description: The service registers itself. If it does not, only the probes show whether it reaches the nodes.
        failed_registrations:
          type: array
          description: The registrations or renewals whose last attempt failed at all nodes.
          items:
            type: object
            required: [status, error]
            properties:
              status:
                type: integer
                description: The HTTP status of a refusal, or else of any answer. It is 0 if no node has answered.
              error:
                type: string
                description: The error of the last attempt.
        unreachable:
          type: object
          description: The error for each URL of Concordat-Probe that gave no answer, or a status of 500 or more.
          additionalProperties:
            type: string
        clean_up:
          type: object
          description: How this replica's removal of old rows goes.
          required: [behind_seconds, error]
          properties:
            behind_seconds:
              type: integer
              description: The time since the start of the first run that has not succeeded yet, or 0.
            error:
              type: string
              description: The error of the last batch, or empty.
        shares_pooler:
          type: boolean
          description: At its start, the service found that decisions share the sessions of a pooler with requests.
        database:
          $ref: '#/components/schemas/DatabaseFacts'
          description: The settings and state of the service's database.
        problem:
          type: string
          description: Why the facts of the database could not be read, with the remedy.
    DatabaseFacts:
      type: object
      description: The result of concordat_facts(). A field that the service's login may not read is null, as is one whose
        table is missing. Counts stop at 1000.
      required: [server, version, name, ids, system, timeline, problem, settings, missing_tables, unsafe_tables, standbys, archiver,
        prepared, alarms, outbox]
      properties:
        server:
          type: string
          description: The database product. Today postgresql, mysql or mariadb; later versions may send others.
          x-known-values: [postgresql, mysql, mariadb]
        version:
          type: string
          description: The version of the database server.
        name:
          type: string
          description: The database's name.
        ids:
          type: [array, 'null']
          description: The rows of concordat_identity.
          items:
            type: string
        system:
          type: [string, 'null']
          description: PostgreSQL's system identifier.
        timeline:
          type: [integer, 'null']
          description: PostgreSQL's timeline.
        problem:
          type: [string, 'null']
          description: What the readiness check finds for a service that prepares nothing.
        settings:
          type: object
          description: 'The server''s texts, or null for a setting that it lacks. PostgreSQL: fsync, full_page_writes,
            synchronous_standby_names, archive_mode, max_prepared_transactions and, before version 17,
            pg_stat_statements.track_utility. MySQL and MariaDB:
            innodb_flush_log_at_trx_commit, sync_binlog, log_bin, innodb_doublewrite, wsrep_on, the global sql_mode, and semi_sync for
            the status of semi-synchronous replication. From their migration 000025 on, they also have wsrep_cluster_size,
            group_replication_group_name, the session''s max_user_connections, semi_sync_timeout in milliseconds, and
            semi_sync_waits_alone, which says whether commits wait while no replica is connected. Their switches are ON or OFF.'
          additionalProperties:
            type: [string, 'null']
        missing_tables:
          type: array
          description: Concordat's tables that the database lacks. MySQL and MariaDB omit those on which the user has no
            privilege. If PostgreSQL has all tables, it lists their missing keys, and functions that were dropped with one.
          items:
            type: string
        unsafe_tables:
          type: [array, 'null']
          description: Up to 10 unlogged tables, or tables that are neither InnoDB nor ignored by the service.
          items:
            type: string
        standbys:
          type: [integer, 'null']
          description: Connected standbys that synchronous_standby_names lists, or semi-synchronous replicas.
        synchronous_subscribers:
          type: [array, 'null']
          description: Up to ten logical replication slots whose subscribers synchronous_standby_names matches. Only PostgreSQL has
            it, from migration 000034 on.
          items:
            type: string
        has_age_indexes:
          type: boolean
          description: Whether the database has the B-trees for clean-up. Only PostgreSQL has it, from migration 000034 on.
        silent_client_seconds:
          type: [integer, 'null']
          description: How long the server can keep the service's session after its machine has vanished. It is null if both are on
            one machine. It assumes that the kernel's tcp_retries2 allows no more time than the keepalives. Only PostgreSQL has it,
            from migration 000034 on.
        free_connections:
          type: [integer, 'null']
          description: How many more connections the server has room for, without regard to a limit of the service's own login.
            It exists from migration 000035 on (MySQL 000025).
        archiver:
          type: [object, 'null']
          description: PostgreSQL's archiver.
          properties:
            has_command:
              type: boolean
              description: archive_mode is not off, and archive_command is neither empty nor a placeholder such as `true`;
                or archive_library is set.
            is_failing:
              type: boolean
              description: The last failure is later than the last success.
            failed_wal:
              type: [string, 'null']
              description: The file of that failure.
        prepared:
          type: object
          description: The prepared transactions that wait for their outcome.
          properties:
            count:
              type: [integer, 'null']
              description: Prepared transactions of the whole server. Only PostgreSQL has it.
            other_formats:
              type: [integer, 'null']
              description: The server's prepared XA transactions whose format id is not 1. It is null for a service without XA,
                and PostgreSQL omits it.
            old:
              type: [array, 'null']
              description: Up to 20 of this database's prepared or reserved branches that are older than 60 s, oldest first.
              items:
                type: object
                properties:
                  xid:
                    type: string
                    description: The id of the transaction.
                  branch:
                    type: integer
                    description: The number of the branch within its transaction.
                  participant:
                    type: [string, 'null']
                    description: The registered name of the participant.
                  age_seconds:
                    type: integer
                    description: The age of the branch in seconds.
        alarms:
          type: [object, 'null']
          description: The rows of concordat_alarm.
          properties:
            count:
              type: integer
              description: The number of alarms.
            kinds:
              type: array
              description: The distinct kinds of these alarms.
              items:
                type: string
        outbox:
          type: [object, 'null']
          description: On PostgreSQL it needs SELECT on concordat_outbox, concordat_outbox_parked, concordat_outbox_dead and
            concordat_outbox_lease.
          properties:
            oldest_seconds:
              type: [integer, 'null']
              description: The age of the oldest waiting row that is not behind a parked key, or null if there is none. Only
                the first rows are read, so many parked rows can hide the others.
            parked:
              type: integer
              description: Parked keys.
            dead:
              type: integer
              description: Dead rows.
            relays:
              type: integer
              description: Relays with a live lease.
        inbox:
          type: [object, 'null']
          description: The state of all consumers that use this database. It is absent before migration 000032 (MySQL 000023).
          properties:
            parked:
              type: integer
              description: Parked records, up to 1000.
            blocked_seconds:
              type: integer
              description: For how long a partition has failed at one offset, or 0.
            lost_offsets:
              type: integer
              description: Offsets that Kafka deleted unread, and that no operator has acknowledged.
            retention_days:
              type: [integer, 'null']
              description: The stored retention of ids, or null if there is none.
            oldest_id_days:
              type: integer
              description: The age of the oldest id, or 0.
    BranchStatus:
      type: object
      required:
      - state
      properties:
        state:
          type: string
          description: unknown promises nothing, for a prepare may still arrive. Today unknown, prepared, committed or
            aborted; later versions may send others.
          x-known-values:
          - unknown
          - prepared
          - committed
          - aborted
    Ballot:
      type: object
      required:
      - round
      - proposer
      properties:
        round:
          type: integer
          description: The round of the ballot. Ballots are ordered by round, and then by proposer.
          minimum: 0
          maximum: 4294967295
        proposer:
          type: integer
          minimum: 0
          description: Branch number + 1; 0 is the cluster.
          maximum: 65535
    ParticipantBallot:
      type: object
      description: The ballot of a participant, which is above every ballot of the cluster.
      required:
      - round
      - proposer
      properties:
        round:
          type: integer
          description: The round of the ballot. Ballots are ordered by round, and then by proposer.
          minimum: 1
          maximum: 4294967295
        proposer:
          type: integer
          minimum: 1
          description: Branch number + 1.
          maximum: 65535
    PromiseRequest:
      type: object
      required:
      - ballot
      - capability
      properties:
        ballot:
          $ref: '#/components/schemas/ParticipantBallot'
          description: The proposer's ballot. The acceptor refuses it if it has promised a higher one.
        capability:
          type: string
          description: The transaction's secret from PREPARE, which authorizes the request.
          maxLength: 256
    AcceptRequest:
      type: object
      required:
      - ballot
      - value
      - capability
      properties:
        ballot:
          $ref: '#/components/schemas/ParticipantBallot'
          description: The proposer's ballot. The acceptor refuses it if it has promised a higher one.
        value:
          $ref: '#/components/schemas/Outcome'
          description: The proposed outcome.
        capability:
          type: string
          description: The transaction's secret from PREPARE, which authorizes the request.
          maxLength: 256
    BallotRejection:
      type: object
      description: The answer to a ballot with a wrong capability. The C++ SDK sends all fields. The other libraries send
        only `status` and `reason`.
      required:
      - status
      properties:
        status:
          type: integer
          description: Repeats the HTTP status.
          minimum: 403
          maximum: 403
        granted:
          type: boolean
          description: Always false, because the request was rejected.
        promised:
          $ref: '#/components/schemas/Ballot'
          description: A placeholder, which callers should ignore.
        reason:
          type: string
          description: Why the request was not granted.
          maxLength: 1024
    BallotAnswer:
      type: object
      required:
      - status
      - granted
      - promised
      properties:
        status:
          type: integer
          description: Repeats the HTTP status.
          minimum: 100
          maximum: 599
        granted:
          type: boolean
          description: True if the acceptor made the promise or accepted the value.
        promised:
          $ref: '#/components/schemas/Ballot'
          description: The highest ballot that the acceptor has promised.
        accepted_ballot:
          $ref: '#/components/schemas/Ballot'
          description: The highest ballot in which the acceptor has accepted a value, if any.
        accepted_value:
          $ref: '#/components/schemas/Outcome'
          description: The outcome that it accepted in that ballot. It is not necessarily final.
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: The final outcome, if the acceptor knows it. It ends the ballot.
        reason:
          type: string
          description: Why the request was not granted.
          maxLength: 1024
