# The contract of Concordat's HTTP API and of its participants. A test compares the paths with the route
# table, the codes with docs/reference/errors.md, and live answers with the schemas.
openapi: 3.1.0
info:
  title: Concordat
  version: 0.6.0
  summary: Distributed transactions over HTTP.
  description: 'The coordinator''s API, and tagged participant the contract that participants serve. Every error is
    an RFC 9457 problem document that says what the request did. Any node takes any request: a follower forwards
    it to the leader. HEAD works wherever GET does. Unknown members of a command body are errors. With several
    groups, a node forwards to the groups that a request concerns, and each answer names its group in the header
    Concordat-Group. A request with that header concerns only the named group, unless it begins a transaction, uses locks or is a cut.'
servers:
- url: http://127.0.0.1:8700
  description: A node started for development.
tags:
- name: transactions
  description: Begin, decide and read transactions.
- name: locks
  description: Locks between services, with tokens that tell who is late.
- name: participants
  description: The registry of services that take part.
- name: cuts
  description: Snapshots of several databases that agree.
- name: cluster
  description: The group of coordinators, and what operators do with it.
- name: health
  description: For load balancers and supervisors.
- name: participant
  description: Not served by the coordinator. It calls these routes at each participant, below its base_url.
security:
- bearer: []
- {}
paths:
  /v1/transactions:
    post:
      operationId: submitTransaction
      summary: Begin a transaction under an xid made by the coordinator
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
          description: Decided; see outcome.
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
          description: Durable, but what was waited for is not reached yet.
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
      - client
      - operator
      - viewer
      parameters:
      - name: state
        in: query
        description: Only this state.
        schema:
          $ref: '#/components/schemas/TransactionStateFilter'
      - name: decided
        in: query
        description: Only decided or only undecided ones.
        schema:
          type: boolean
      - name: participant
        in: query
        description: Only those with a branch at this participant.
        schema:
          $ref: '#/components/schemas/ParticipantName'
      - name: older_than
        in: query
        description: Only those begun longer ago.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: in_doubt
        in: query
        description: 'true: only those in which a participant may be in doubt.'
        schema:
          type: boolean
      - name: metadata
        in: query
        description: Only those with this value in their metadata, or with this key=value.
        schema:
          type: string
      - name: search
        in: query
        description: Only those whose xid begins so, or whose metadata has this value or key=value. It searches all groups.
        schema:
          type: string
      - name: outcome
        in: query
        description: Only those that are decided so.
        schema:
          $ref: '#/components/schemas/Outcome'
      - name: reason
        in: query
        description: Only those that are decided for this reason.
        schema:
          $ref: '#/components/schemas/DecisionReason'
      - name: newer_than
        in: query
        description: Only those decided, or else begun, within this time.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: since
        in: query
        description: Only those decided, or else begun, at this time or later. RFC 3339.
        schema:
          type: string
          format: date-time
      - name: until
        in: query
        description: Only those decided, or else begun, before this time. RFC 3339.
        schema:
          type: string
          format: date-time
      - name: unfinished
        in: query
        description: 'true: only those that are not finished.'
        schema:
          type: boolean
      - name: waiting
        in: query
        description: 'true: only unfinished ones that wait neither for their client nor as planned, such as for a delay. With participant: those that wait for it.'
        schema:
          type: boolean
      - name: needs_help
        in: query
        description: 'true: only sagas with a step or undo that is refused or in doubt, and waits for an operator.'
        schema:
          type: boolean
      - name: order
        in: query
        description: 'xid: in the order of the xids; a page may be short and still have a successor. newest: unfinished ones by their
          begin, then finished ones by their end; the search reads on until the page is full.'
        schema:
          type: string
          enum:
          - xid
          - newest
          default: xid
      - name: consistency
        in: query
        description: 'leader: a follower asks the leader, and answers itself only if that fails. stale: the addressed node answers.'
        schema:
          type: string
          enum:
          - leader
          - stale
          default: leader
      - name: xid_prefix
        in: query
        description: Only xids that begin so.
        schema:
          $ref: '#/components/schemas/Xid'
      - name: cursor
        in: query
        description: next_cursor of the previous page.
        schema:
          type: string
      - name: limit
        in: query
        description: Transactions on a page.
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
      summary: Begin a transaction under an xid of the client's
      description: 'Idempotent: the same xid and the same body give the recorded outcome, the same xid with another
        body is refused.'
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
          description: Decided; see outcome.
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
          description: Durable, but what was waited for is not reached yet.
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
        has changed after that log index.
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
        description: 'stale: from the answering node''s own state.'
        schema:
          type: string
          enum:
          - linearizable
          - stale
          default: linearizable
      - name: wait_index
        in: query
        description: Long poll.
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
        description: Requests with the same key, participant and payload enlist one branch in this transaction. Nodes
          before 0.6.0 ignore the key.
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
          description: Decided as wanted.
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
          description: What was waited for is not reached yet.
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
          description: Decided as wanted.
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
          description: What was waited for is not reached yet.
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
      summary: Make every waiting retry due now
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
          description: The transaction after it.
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
      description: 'The role participant may only add steps with `joined` under its own name. With the preference
        `carry-vote`, such a step may get its PREPARE in the answer instead of a call. The next request then
        reports the vote, or makes the leader call. With the preference `stay-open`, from level 6, the answer has `part`,
        and the step is not called. A repetition then waits until the caller closes the part.'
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
          description: The step is done or refused, now or before, also in a saga that is committed.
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
          description: It is under way; send the same again.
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
      summary: Say that a step of a saga, or its undo, was seen to by hand
      description: With the step "0" and force, it aborts a submitted transaction of one branch without a seal.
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
          description: The transaction after it.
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
      summary: What the group cannot decide, with the command that ends each wait
      description: The leader answers. It lists a branch while that branch keeps asking.
      tags:
      - transactions
      x-roles:
      - client
      - operator
      - viewer
      responses:
        '200':
          description: The waits.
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
                      detail: Another group prepared the branch.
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
      summary: Decide a waiting transaction by hand
      description: If the cause is other_group and you have its backup, restore it first. The leader asks the participants, refuses to contradict an
        outcome, logs the decision, and delivers it once. The request may be repeated. It needs level 6.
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
      summary: Say whether a call of a plain service has happened
      description: For a step or an undo whose call has no answer, or whose hook has not come. That it has not happened is refused
        while a call may still arrive; no further call is made from then on.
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
          description: The transaction after it.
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
      summary: A plain service says what became of a call that it has accepted
      description: The service got this address with the call. The token in it is all that it shows.
      tags:
      - transactions
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: token
        in: query
        required: true
        schema:
          type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: Any JSON value. The member hook of the function says how it is read. Any +json type is taken too.
            examples:
              usual:
                value:
                  done: true
          application/x-www-form-urlencoded:
            schema:
              description: A form is read as an object whose members are texts.
            examples:
              usual:
                value:
                  done: 'true'
      responses:
        '200':
          description: It is in the log, or says nothing new. A state that the function does not list becomes the step's last_error.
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
      description: The service got this address with the call. The token in it is all that it shows.
      tags:
      - transactions
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: token
        in: query
        required: true
        schema:
          type: string
      requestBody:
        required: true
        content:
          application/json:
            schema:
              description: Any JSON value. The member hook of the function says how it is read. Any +json type is taken too.
            examples:
              usual:
                value:
                  done: true
          application/x-www-form-urlencoded:
            schema:
              description: A form is read as an object whose members are texts.
            examples:
              usual:
                value:
                  done: 'true'
      responses:
        '200':
          description: It is in the log, or says nothing new. A state that the function does not list becomes the step's last_error.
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
      summary: 'Quorum 3PC: the coordinator group promises to accept nothing lower'
      description: For participants that end a transaction by themselves, where PREPARE said that the coordinator
        group is an acceptor. The answer is committed in the log before it is given. Before PRECOMMIT is logged the
        group aborts the transaction instead, which settles it. An unknown transaction is aborted first, as by an
        inquiry. A wrong capability is answered like an unknown transaction, 404.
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
      summary: 'Quorum 3PC: the coordinator group accepts a value'
      description: As for promises, the group is one acceptor, whichever node is asked, and its answer is committed in
        the log before it is given.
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
      summary: What became of a transaction, under a stamp
      description: As `/v1/inquiry/{xid}`, at the URL that PREPARE named. Another group answers 421, and logs nothing.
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
        description: The branch in doubt, its number and the name that `participant` of its PREPARE had. When the transaction that was
          decided under this xid has no such branch, the answer is "aborted"; a name that no participant has is refused.
        schema:
          type: string
          pattern: ^[0-9]{1,5} [a-z0-9-]{1,63}$
        example: 1 inventory
      - $ref: '#/components/parameters/BranchAge'
      - name: Concordat-Peers
        in: header
        description: "`undecided`: all other participants were asked, and none has an outcome. A group needs it after it has answered 404."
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
      summary: 'Quorum 3PC: the coordinator group promises to accept nothing lower, under a stamp'
      description: As `/v1/transactions/{xid}/ballots/promise`, at the URL that PREPARE named. Another group answers 421, and logs nothing.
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
      summary: 'Quorum 3PC: the coordinator group accepts a value, under a stamp'
      description: As `/v1/transactions/{xid}/ballots/accept`, at the URL that PREPARE named. Another group answers 421, and logs nothing.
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
      summary: What became of a transaction
      description: For participants. Linearizable. A transaction that is unknown is aborted first, and the abort
        is durable before it is told. If another history of the group may have committed the branch, the answer is 404
        until its peers are undecided. From level 6 on, that includes a branch that asks without a stamp.
      tags:
      - participants
      x-roles:
      - participant
      - operator
      parameters:
      - $ref: '#/components/parameters/Xid'
      - name: Concordat-Branch
        in: header
        description: The branch in doubt, its number and the name that `participant` of its PREPARE had. When the transaction that was
          decided under this xid has no such branch, the answer is "aborted"; a name that no participant has is refused.
        schema:
          type: string
          pattern: ^[0-9]{1,5} [a-z0-9-]{1,63}$
        example: 1 inventory
      - $ref: '#/components/parameters/BranchAge'
      - name: Concordat-Peers
        in: header
        description: "`undecided`: all other participants were asked, and none has an outcome. A group needs it after it has answered 404."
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
      description: It carries the lease of all locks that are asked for in its name. `POST /v1/locks` opens one by
        itself.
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
          description: It is open; the same key gives the same session.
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
      description: Only operators see their ids.
      tags:
      - locks
      x-roles:
      - operator
      - viewer
      parameters:
      - name: owner
        in: query
        description: Only those of this owner.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: cursor
        in: query
        description: next_cursor of the previous page.
        schema:
          type: string
      - name: limit
        in: query
        description: Items on a page.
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
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/SessionInPath'
      responses:
        '204':
          description: It has ended, now or before.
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
      description: Every third of its ttl. Whoever hears nothing for the whole ttl, counted from when he sent the
        last renewal that was answered, has lost his locks. The leader answers only if a majority has
        recently confirmed it.
      tags:
      - locks
      x-roles:
      - client
      - operator
      parameters:
      - $ref: '#/components/parameters/SessionInPath'
      responses:
        '200':
          description: 'It goes on, with these claims: free those that you do not know.'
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
      summary: Change what a session says of itself
      description: Whoever follows one of its locks hears of it at once. It does not renew the session.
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
          description: Others see it from now on.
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
      summary: Ask for locks
      description: All of them at once. The answer comes when it is your turn.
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
          description: They are held.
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
          description: 'They are not free yet: the same request keeps its place in the queue.'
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
        description: Only names that begin so.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: contended
        in: query
        description: 'true: only those for which a claim waits.'
        schema:
          type: boolean
      - name: owner
        in: query
        description: Only those that this owner holds.
        schema:
          $ref: '#/components/schemas/LockName'
      - name: cursor
        in: query
        description: next_cursor of the previous page.
        schema:
          type: string
      - name: limit
        in: query
        description: Items on a page.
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
      summary: Who has a lock
      description: A name that nobody has used is a free lock.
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
        description: 'Long poll: answer when the token is another one, or after the time that Prefer says. 0 for a
          free lock.'
        schema:
          type: integer
          format: int64
          minimum: 0
      - name: unless_version
        in: query
        description: 'The same for all changes: of holders, and of what they say of themselves.'
        schema:
          $ref: '#/components/schemas/LockVersion'
      - $ref: '#/components/parameters/PreferLock'
      responses:
        '200':
          description: Its state.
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
      summary: Take a lock from its holder
      description: Its holder may still work. Only for one that has gone astray and goes on renewing.
      tags:
      - locks
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/LockInPath'
      - name: token
        in: query
        required: true
        description: Of the hold that is to end.
        schema:
          type: integer
          format: int64
          minimum: 1
      - name: reason
        in: query
        description: Why, for the audit trail.
        schema:
          type: string
          maxLength: 1024
      responses:
        '204':
          description: The next one has it.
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
      summary: Whether something was done under a lock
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
        description: Of what was done. It belongs to the lock.
        schema:
          $ref: '#/components/schemas/LockName'
      responses:
        '200':
          description: Whether it was, and when.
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
      summary: Note that something is done
      description: Before you free the lock, so that the next holder finds it.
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
          description: It is remembered, now or before.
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
        description: Of the claim.
        schema:
          $ref: '#/components/schemas/SessionId'
      responses:
        '204':
          description: It has ended, now or before.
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
        description: 'true: with what the leader knows of their health. The node asks it.'
        schema:
          type: boolean
      responses:
        '200':
          description: All of them.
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
        description: 'true: with what the leader knows of their health. The node asks it.'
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
      description: A caller with the role participant alone registers the name that the access file gives it, and no other. Only
        an operator registers or replaces a plain service. Its member plain cannot change while an unfinished transaction names it.
        A base_url with 0.0.0.0 or [::] is refused unless the caller and all nodes run on one machine.
        A service's own registration keeps the fields that it omits. With participants.protect_names it also keeps a base_url at
        which the same database answers.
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
        description: 'true: a running service checks that the group still knows it. A known name stays as it is (204). A name whose
          removal is in the audit trail is refused (404). Any other name is registered (200). A restored group that awaits the
          service takes its base_url, and stops waiting. So does a group that gives the name to its database, or whose registered
          replica of the same database is silent.'
        schema:
          type: boolean
      - name: Concordat-Database
        in: header
        description: The ids of the service's database, separated by commas. From level 6, another database keeps the name (409)
          if it is pinned or answers at the registered URL. A registration without ids at another URL clears an id that is not pinned.
        schema:
          type: string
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
          description: With renew, the name is registered already.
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
        description: Why, for the audit trail.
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
      summary: Give a participant no new work
      description: New branches and joining parts that name it get 409 participant-paused. Steps and undos of sagas
        wait, and so do their steps on hold elsewhere. An interactive saga that holds already gets 409 for its step.
        Transactions that have begun run to their end. The pause survives changes of leader and new registrations.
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
      description: Waiting steps start at once.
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
      summary: Find the commits that a participant has lost
      description: The leader asks the participant for each of its commits and undos of the last day whose record the group
        has. Earlier findings stay listed. A plain service cannot be checked.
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
      summary: Read the last recheck
      description: From level 6 the result is in the log, and a new leader repeats a recheck that has not ended. Below that
        level a change of leader discards it.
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
      summary: Stop the recheck and clear its findings
      description: This ends the alarm. It repairs nothing, and keeps the recorded repairs.
      tags:
      - participants
      x-roles:
      - operator
      parameters:
      - $ref: '#/components/parameters/Name'
      - name: reason
        in: query
        description: Why, for the audit trail.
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
      summary: Record that the data has the effect of lost commits again
      description: Rechecks no longer list these branches, a transaction that waits for their commit ends, and a saga that
        aborts undoes them. A branch must be listed as lost, or have refused its commit. The request needs level 6, and may be
        repeated.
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
      summary: Read this group's list of groups
      tags:
      - cluster
      x-roles:
      - client
      - operator
      - viewer
      responses:
        '200':
          description: The list is empty while the group is alone.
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
      summary: Store the list of groups in this group
      description: '`concordat group add` sends this to the first group, and then to the others. The list must begin with
        the names of the current one, and must contain this group''s id. It needs level 6.'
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
      summary: Ask whether this group has a transaction
      description: Nodes of other groups send this, with their caller's credentials. The read is linearizable.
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
        description: This group is the home of these names, so its newest tombstones count too.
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
      summary: Record the newest restore point
      description: '`concordat restore-point` sends this. The audit trail records it. It needs level 6.'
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
      summary: Read the newest restore point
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
      summary: Hold commits, so that snapshots of several databases agree
      description: The leader answers when no transaction is half committed at the participants. Take the snapshots,
        then end the cut. A request waits up to 10 s for other cuts. The cut holds every group of the list.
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
      summary: Release the hold and confirm the cut
      description: Use the snapshots only after 200. The request may be repeated. Only the caller that has begun the cut may end
        it. So may an operator, and the cut is then broken for that caller.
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
      summary: The replicated state at a cut
      description: A file for `concordatd --restore`. The leader serves it for a minute after it has confirmed a cut
        with `save`. Other nodes do not forward this request. With several groups, the id of a cut has a part for each,
        separated by dots. Ask each group's leader with its part.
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
      summary: What operators did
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
        description: next_cursor of the previous page.
        schema:
          type: string
      - name: limit
        in: query
        description: Actions on a page.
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
        description: 'leader: a follower asks the leader, and answers itself only if that fails. stale: the addressed node answers.'
        schema:
          type: string
          enum:
          - leader
          - stale
          default: stale
      - name: node
        in: query
        description: The id of the member that shall answer, whatever consistency says. 503 if it does not.
        schema:
          type: integer
          format: int64
          minimum: 1
      responses:
        '200':
          description: Its state.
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
                    version: 0.6.0
                    level: 1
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
      summary: What waits and why, the latest aborts, and which participants work together
      description: The counts cover all transactions. Above 2,000 unfinished ones the leader counts every 10 s, and not for each request.
      tags:
      - transactions
      x-roles:
      - client
      - operator
      - viewer
      parameters:
      - name: traffic
        in: query
        description: 'true: with the member traffic.'
        schema:
          type: boolean
      - name: consistency
        in: query
        description: 'leader: a follower asks the leader, and answers itself only if that fails. stale: the addressed node answers.'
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
        description: How far back, at most 6h. One hour if absent.
        schema:
          $ref: '#/components/schemas/Duration'
      - name: consistency
        in: query
        description: 'leader: a follower asks the leader, and answers itself only if that fails. stale: the addressed node answers.'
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
                    version: 0.6.0
                    level: 1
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
      summary: Raise an upgraded group to level 6
      description: No node can go back to a version before 0.6.0 afterwards. Save a backup next. The answer is 503 while a
        member is older or not connected.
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
          description: The group has the level, perhaps from an earlier request.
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
      summary: Take a node that waits with an empty disk into the group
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
          description: It has begun; GET /v1/cluster shows how it goes on.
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
                    version: 0.6.0
                    level: 1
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
      summary: Let a node go; it counts no more, and may be switched off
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
        description: Why, for the audit trail.
        schema:
          type: string
          maxLength: 1024
      responses:
        '202':
          description: It has begun; GET /v1/cluster shows how it goes on.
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
                    version: 0.6.0
                    level: 1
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
      description: A file for `concordatd --restore`. It holds everything that the group had decided when the request began. A node answers 503
        `not-ready` if no leader with a majority confirms this within ten seconds.
      tags:
      - cluster
      x-roles:
      - operator
      parameters:
      - name: consistency
        in: query
        description: 'stale: the state of the addressed node, which may be old. A node that has not replayed its log still answers 503.'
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
      summary: Which guarantees hold, with cause and remedy for the others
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
        description: Guarantees and conditions to do without, separated by commas. They add to the setting check.accept.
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
      summary: The settings of this node that the leader's check judges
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
                    version: 0.6.0
                    level: 1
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
      summary: Who the caller is, and what it may do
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
          description: As the node's access file says.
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
      - client
      - operator
      - viewer
      parameters:
      - name: rate
        in: query
        description: 'At most so many events a second. How many there were besides is said within a second: {"event":"skipped","count":812}.'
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
          description: It does.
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
      description: >-
        It does not require a leader: a cluster that starts could never become ready. On Kubernetes a node is not ready while
        the StatefulSet has too few pods for the group to decide.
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
      summary: Undo the branch; an unknown branch is done, and refuses a later prepare
      security:
      - {}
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
      summary: 'The only branch: do the work and commit it'
      security:
      - {}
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
          description: Done, now or before.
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
          description: Refused for good.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
      summary: 'Sagas: a branch that has not committed never will'
      security:
      - {}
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
          description: Done, now or before.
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
          description: 'Later: nothing was done.'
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
          description: 'Later: nothing was done.'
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
          description: 'Later, if Retry-After or retry_after_ms says when: nothing was done.'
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
          description: All were looked at.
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
          description: 'Later: none was done.'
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
      description: 'Coordinators from 0.5.0 send this form of a batch to participants whose answers carry Concordat-Batch:
        requests. Prepares travel alone, unless those answers also carry Concordat-Batch-Prepares: 1. Run the requests at the
        same time, each as if it had arrived alone. One that waits for a lock must not delay the others. So answer when some have
        ended and then none for 50 to 500 ms, and let the others go on. Answer these with status 500, and prepares with status 503
        and retry_after_ms 0. The coordinator repeats them, and sends work without batches for up to a minute.'
      security:
      - {}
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
        does not queue behind work, and answers within 4 s. Libraries before 0.6.0 lack it.
      parameters:
      - name: Concordat-Probe
        in: header
        description: URLs of nodes and other participants, separated by spaces. A service that has a secret sends GET to all
          of them at once, without a token or secret, and waits 2 s. A service without a secret ignores the header.
        schema:
          type: string
      security:
      - {}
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
      summary: What a participant knows of a branch
      description: For peers and people.
      security: []
      parameters:
      - $ref: '#/components/parameters/Xid'
      - $ref: '#/components/parameters/BranchNumber'
      - $ref: '#/components/parameters/Capability'
      - $ref: '#/components/parameters/CalledDatabase'
      responses:
        '200':
          description: Its state.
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
      description: Where api.access_file names callers with tokens. Others are known by their certificate, or need nothing.
    participantSecret:
      type: http
      scheme: bearer
      description: What coordinators show with participants.secret_file, another one for each participant.
  parameters:
    Xid:
      name: xid
      in: path
      required: true
      schema:
        $ref: '#/components/schemas/Xid'
    Stamp:
      name: stamp
      in: path
      required: true
      schema:
        $ref: '#/components/schemas/Stamp'
    CutId:
      name: cut
      in: path
      required: true
      schema:
        type: string
    BranchAge:
      name: Concordat-Branch-Age
      in: header
      description: Seconds since the branch was prepared. If the group may have forgotten a transaction of this age,
        it answers 404 for an unknown xid, and leaves the outcome to the peers.
      schema:
        type: integer
        minimum: 0
    Name:
      name: name
      in: path
      required: true
      schema:
        $ref: '#/components/schemas/ParticipantName'
    Prefer:
      name: Prefer
      in: header
      description: 'RFC 7240. wait=N: 200 if the decision is reached in N seconds, else 202. respond-async: 202
        as soon as the transaction is durable.'
      schema:
        type: string
      example: wait=10
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: The same key and the same body give the same transaction. The metric concordat_xid_memory_seconds says
        for how long the group remembers a key. A key that another caller has used is refused.
      schema:
        type: string
        minLength: 1
        maxLength: 255
    Traceparent:
      name: traceparent
      in: header
      description: W3C trace context; continued towards the participants.
      schema:
        type: string
      example: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
    Tracestate:
      name: tracestate
      in: header
      description: W3C trace context, what vendors add to it; passed on with traceparent, up to 512 bytes.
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
      required: true
      schema:
        $ref: '#/components/schemas/SessionId'
    LockInPath:
      name: lock
      in: path
      required: true
      schema:
        $ref: '#/components/schemas/LockName'
    ClaimId:
      name: claim
      in: path
      required: true
      schema:
        $ref: '#/components/schemas/LeaseKey'
    IfNoneMatch:
      name: If-None-Match
      in: header
      schema:
        type: string
      example: '"1042"'
    OnlyNew:
      name: If-None-Match
      in: header
      description: '"*": only if there is none of this name yet; else the answer is 412 and nothing is replaced.'
      schema:
        type: string
        enum:
        - '*'
    BranchNumber:
      name: branch
      in: path
      required: true
      schema:
        type: integer
        minimum: 0
        maximum: 65535
    Results:
      name: Concordat-Results
      in: header
      description: '1: the answer may have a result and a kind.'
      schema:
        type: string
        enum:
        - '1'
    Work:
      name: Concordat-Work
      in: header
      description: A digest of the payload, the same for equal JSON values. A participant keeps it to recognise a repeated PREPARE with another
        payload. Coordinators of version 0.3.0 and before do not send it.
      schema:
        type: string
        pattern: ^[0-9a-f]{16}$
      example: 0d91347dbb9845f5
    CalledDatabase:
      name: Concordat-Database
      in: header
      description: The id of the database that the request is meant for. The leader sends ffffffffffffffff, which no database
        has, to learn the ids. A store without ids ignores the header. A participant that cannot read its ids yet answers 503.
      schema:
        type: string
        pattern: ^[0-9a-f]{16}$
    Capability:
      name: Concordat-Capability
      in: header
      description: The secret of this xid, shown by peers.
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
      description: Where the transaction is read.
      schema:
        type: string
    IdempotencyReplayed:
      description: 'true: an earlier identical request had begun this transaction.'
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
      description: The body is no JSON, or lacks a member. Nothing was done.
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
      description: The caller's role may not do this, the cut or transaction belongs to another caller, or a page of another site made a browser ask for a change.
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
      description: The group has recorded no restore point.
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
                detail: the group has recorded no restore point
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
      description: Not now, or never.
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
      description: What the request is about has ended.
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
      description: There is no valid cut. Discard any snapshots, and cut again.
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
      description: The step cannot be settled or answered so.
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
      description: The stamp is that of another group, or a restored group still waits for the service. The branch stays prepared.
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
      description: The log or a participant has the other outcome (already-decided). Or the group is deciding, or no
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
      description: Leadership cannot be handed over now.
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
      description: The group cannot change so now.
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
                detail: node 4 is not waiting to be taken in
    XidClosed:
      description: The transaction ended long ago and its outcome is no longer known; the xid cannot be used
        again.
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
      description: The request has If-None-Match, and what it would make exists, perhaps by an earlier copy of it.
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
      description: Not now; nothing happened.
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
      description: The node replays its log, drains, or takes no part in a group.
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
      description: Transaction id, chosen by the client or made by the coordinator.
      pattern: ^[A-Za-z0-9._-]{1,64}$
    ParticipantName:
      type: string
      description: Registered name of a participant.
      pattern: ^[a-z0-9-]{1,63}$
    Duration:
      type: string
      description: 'Numbers with units, the largest first: h, m, s, ms. 10s, 2.5s, 1m30s.'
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
        participants have acknowledged); decision when absent.'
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
      description: A state that transactions can be looked for by.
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
      description: Free text of the client, shown with the transaction.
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
        payload:
          description: Any JSON value. It reaches the participant byte for byte.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: Of one call; the participant's call_timeout when absent.
      additionalProperties: false
    Compensation:
      type: object
      description: How a step is undone. What is absent is the step's own.
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
        payload:
          description: Any JSON value.
        timeout:
          $ref: '#/components/schemas/Duration'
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
          description: Once in a saga.
        participant:
          $ref: '#/components/schemas/ParticipantName'
        payload:
          description: Any JSON value. It reaches the participant byte for byte; where the step uses results, as the member
            payload of an object.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: Of one call; the participant's call_timeout when absent.
        after:
          type: array
          items:
            type: string
          maxItems: 64
          description: Names of earlier steps that must be done before this one begins. Absent, it is the step before; empty,
            the step begins at once.
        uses:
          type: array
          items:
            type: string
          maxItems: 15
          description: Names of earlier steps whose results it gets, and which it therefore comes after. The payload and 16 KiB
            for each result take up to 252 KiB together.
        hold:
          type: boolean
          description: 'It is reserved when its turn has come (PREPARE), and confirmed or released when the saga is decided. Only
            before the pivot, and without compensation.'
        delay:
          $ref: '#/components/schemas/Duration'
          description: The step begins so long after the steps before it have ended. Not for a step on hold.
        pivot:
          type: boolean
          description: 'The point of no return, once at most: when it is done, the saga is committed. Steps listed before it
            end first; those behind it begin afterwards, and are tried until they are done.'
        compensation:
          oneOf:
          - $ref: '#/components/schemas/Compensation'
          - type: 'null'
          description: 'Required of each step before the pivot, unless it is on hold. null: there is nothing to undo.'
      additionalProperties: false
    JoinedRequest:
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
          maxLength: 200
      additionalProperties: false
    JoinedRequestView:
      type: object
      description: The members of a JoinedRequest.
      required:
      - callers
      - endpoint
      properties:
        callers:
          type: array
          items:
            $ref: '#/components/schemas/ParticipantName'
        endpoint:
          type: string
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
          description: In the caller's own joined step. It closes these parts, so that they prepare beside it.
        failure:
          type: string
          maxLength: 1024
          description: Why the part of this joined step was rolled back. The transaction aborts, unless it is decided.
        name:
          type: string
          pattern: ^[a-z0-9-]{1,32}$
          description: 'Once in a saga: the same step again gets what became of it, another one of this name is refused.'
        participant:
          $ref: '#/components/schemas/ParticipantName'
        payload:
          description: Any JSON value. It reaches the participant byte for byte.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: Of one call; the participant's call_timeout when absent.
        hold:
          type: boolean
          description: It is reserved, and confirmed or released when the saga is decided; without compensation. Its phase is
            prepared then.
        compensation:
          oneOf:
          - type: object
            properties:
              payload:
                description: Any JSON value; the step's own when absent.
              timeout:
                $ref: '#/components/schemas/Duration'
            additionalProperties: false
          - type: 'null'
          description: 'How it is undone, by the same participant; required unless it is on hold. null: there is nothing to undo.'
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
          description: Its name.
        reason:
          type: string
          minLength: 1
          maxLength: 1024
          description: What was done by hand, for the audit trail.
        force:
          type: boolean
          description: Its participant will never answer again, so nobody makes sure that the software does not do it as well. An
            undecided saga turns back.
      additionalProperties: false
    Stamp:
      type: string
      description: The group and its run, which is an unbroken history of its log. A group has a stamp from level 6 on.
      pattern: ^[0-9a-f]{16}-[0-9a-f]{16}$
    BranchPlace:
      type: object
      required:
      - participant
      - branch
      properties:
        participant:
          $ref: '#/components/schemas/ParticipantName'
        branch:
          type: integer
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
        branch:
          type: integer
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
          description: Today other_group, unknown_history, unproven_abort, unproven_undo, awaited_service, other_database
            or second_database; later versions may send others.
          x-known-values:
          - other_group
          - unknown_history
          - unproven_abort
          - unproven_undo
          - awaited_service
          - other_database
          - second_database
        database:
          type: string
          description: The id of the database that is expected.
        xid:
          $ref: '#/components/schemas/Xid'
        participant:
          $ref: '#/components/schemas/ParticipantName'
        stamp:
          $ref: '#/components/schemas/Stamp'
        branches:
          type: array
          description: The branches that ask, or those that are silent.
          items:
            $ref: '#/components/schemas/BranchPlace'
        age_ms:
          type: integer
          format: int64
          minimum: 0
          description: Under the current leader.
        needs_attention:
          type: boolean
          description: It has lasted a minute, or `transactions.attention_after` if that is shorter.
        detail:
          type: string
        command:
          type: string
          description: The command that ends the wait, for an operator to complete.
    WaitList:
      type: object
      required:
      - total
      - items
      properties:
        total:
          type: integer
          minimum: 0
        items:
          type: array
          description: The oldest first, and at most 1,000.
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
        branches:
          type: array
          description: Branches besides those that have asked the leader.
          maxItems: 64
          items:
            $ref: '#/components/schemas/NamedBranch'
        force:
          type: boolean
          description: Decide whatever the participants show. The log is never overruled. The audit trail records it.
        all_registered:
          type: boolean
          description: The operator has checked that all services are registered. An abort that no participant shows needs this,
            and an answer of each.
        reason:
          type: string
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
        outcome:
          $ref: '#/components/schemas/Outcome'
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
        checked_at:
          $ref: '#/components/schemas/Time'
        guarantees:
          type: array
          items:
            $ref: '#/components/schemas/CheckedGuarantee'
        advice:
          type: array
          description: Risks that break no guarantee, so the verdict of each is holds. Accepted advice is left out. Nodes
            before 0.7.0 give none.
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
        verdict:
          $ref: '#/components/schemas/CheckVerdict'
        detail:
          type: string
          description: What the verdict covers.
        findings:
          type: array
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
        verdict:
          $ref: '#/components/schemas/CheckVerdict'
        subjects:
          type: array
          description: Participants or nodes. It is empty for the whole group.
          items:
            type: string
        cause:
          type: string
          description: It may quote a service.
        remedy:
          type: string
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
      description: >-
        One of one-outcome, survives-crash, survives-failover, nothing-in-doubt, can-be-restored, losses-are-found,
        events-arrive or only-known-callers. Later versions may add values.
      x-known-values:
      - one-outcome
      - survives-crash
      - survives-failover
      - nothing-in-doubt
      - can-be-restored
      - losses-are-found
      - events-arrive
      - only-known-callers
    CheckCondition:
      type: string
      description: >-
        One of no-facts, no-node-facts, no-group-facts, no-outbox-facts, lost-commits, alarms, new-timeline, other-database,
        no-database-id, other-group, unlisted-groups, level, not-strict, missing-tables, log-fsync, fsync, full-page-writes,
        innodb-flush, sync-binlog, doublewrite, unsafe-table, other-xa-format, no-spare-node, no-standby, standby-away,
        forgotten-branch, no-prepared-slots, prepared-slots, database-problem, waits, saga-needs-help, cannot-reach-nodes,
        no-archive, archiver-fails, commit-blocks-cuts, no-restore-point, old-restore-point, not-in-restore-point, no-backup,
        short-recheck, no-spot-checks, no-relay, old-events, parked-events, dead-events, lax-sql-mode, parked-records,
        blocked-consumer, lost-records, no-access-file, no-tls,
        no-secret, participant-without-tls, file-refused, not-pinned, paused, owners-not-enforced, names-not-protected,
        not-renewed, unreachable-node, unreachable-peer, unlisted-members, shared-pooler, shared-database-id or inbox-grows.
        Later versions may add values.
      x-known-values:
      - no-facts
      - no-node-facts
      - no-group-facts
      - no-outbox-facts
      - lost-commits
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
      - not-pinned
      - paused
      - owners-not-enforced
      - names-not-protected
      - not-renewed
      - unreachable-node
      - unreachable-peer
      - unlisted-members
      - shared-pooler
      - shared-database-id
      - inbox-grows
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
        has_access_file:
          type: boolean
        is_on_loopback:
          type: boolean
          description: No other machine reaches its API.
        lacks_tls:
          type: boolean
          description: A listener that other machines reach takes connections without TLS.
        enforces_owners:
          type: boolean
          description: The setting api.enforce_owners. Nodes before 0.7.0 lack this field and the following ones.
        protects_names:
          type: boolean
          description: The setting participants.protect_names.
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
          description: This version takes only 6.
        reason:
          type: string
          maxLength: 1024
    RaisedLevel:
      type: object
      required:
      - level
      properties:
        level:
          type: integer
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
          description: Its name.
        undo:
          type: boolean
          description: It is about the undo of the step.
        call:
          type: integer
          minimum: 0
          description: The call in doubt, as the step shows it. With done false, an answer for another call gets 409.
            Without call, the answer counts for the latest one, so do not repeat it.
        done:
          type: boolean
          description: 'Whether the call has happened. false: it is made again if it is still needed.'
        result:
          description: Of a step that is done, any JSON value of up to 16 KiB. Required if its function has a result.
        reason:
          type: string
          minLength: 1
          maxLength: 1024
          description: How it is known, for the audit trail.
      additionalProperties: false
    Submission:
      type: object
      description: A transaction to begin.
      properties:
        protocol:
          $ref: '#/components/schemas/Protocol'
          description: 2pc when absent.
        mode:
          $ref: '#/components/schemas/Mode'
          description: submit when absent.
        joined:
          type: boolean
          description: Makes an interactive saga a joined transaction, to which the called endpoints add their own steps.
        branches:
          type: array
          items:
            $ref: '#/components/schemas/Branch'
          maxItems: 64
          description: At least one in mode submit. None in a saga.
        steps:
          type: array
          items:
            $ref: '#/components/schemas/Step'
          maxItems: 64
          description: Of a saga, instead of branches.
        timeout:
          $ref: '#/components/schemas/Duration'
          description: From acceptance until the transaction must be decided; 30s when absent. Undecided then, it
            is aborted.
        metadata:
          $ref: '#/components/schemas/Metadata'
        wait_for:
          $ref: '#/components/schemas/WaitFor'
        locks:
          type: array
          items:
            $ref: '#/components/schemas/TransactionLock'
          maxItems: 64
          description: The transaction starts when it has all of them, and holds them until its participants are done. Its
            timeout counts meanwhile.
      additionalProperties: false
    TransactionLock:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
        mode:
          type: string
          enum:
          - exclusive
          - shared
          description: exclusive when absent.
        slots:
          $ref: '#/components/schemas/LockSlots'
        token:
          type: integer
          format: int64
          minimum: 0
          description: 'Of your own hold, which the transaction joins: nobody gets the lock before it has ended. Of all locks, or
            of none.'
      additionalProperties: false
    Commit:
      type: object
      properties:
        wait_for:
          $ref: '#/components/schemas/WaitFor'
        steps:
          type: array
          items:
            type: string
          maxItems: 64
          description: 'Of an interactive saga: the names of all steps that are done, as far as its program knows. If others are
            done, or one has not answered, nothing is committed. A joined transaction is then aborted.'
        counts:
          $ref: '#/components/schemas/PartCounts'
          description: The commit closes the open parts among `steps`, and waits for their votes. A missing count is 1.
      additionalProperties: false
    PartCounts:
      type: object
      description: How many requests of each open part the caller has seen succeed, by the name of its step.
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
        reason:
          type: string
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
          description: Why, for the audit trail.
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
        phase:
          $ref: '#/components/schemas/BranchPhase'
        attempts:
          type: integer
          minimum: 0
          description: Calls of the current operation; 0 on a follower.
        last_error:
          type: string
          description: What the last attempt failed with.
        needs_help:
          type: boolean
          description: true if this step of a saga, or its undo, was refused or is in doubt, and waits for an operator.
        undo:
          type: boolean
          description: true if it is the undo of the step that is in doubt.
        call:
          type: integer
          description: Names the call that is in doubt. Pass it with the answer. A new leader gives another name.
        delayed:
          type: boolean
          description: true while this step of a saga waits for its delay. Only the leader knows that.
        after:
          type: array
          items:
            type: integer
          description: Only beside a timeline; the branches that this step of a saga waits for. Absent if those are all earlier ones.
        step:
          type: string
          description: Of a saga; its name.
        result:
          description: Of a saga; what the step gave, any JSON value.
        joined:
          $ref: '#/components/schemas/JoinedRequestView'
        prepare:
          $ref: '#/components/schemas/CarriedPrepare'
        open:
          type: boolean
          description: true while the part of this joined step takes further requests. Only the leader knows that.
        part:
          $ref: '#/components/schemas/OpenPart'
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
          description: 0 while the part stays open. Otherwise its owner prepares it, if it has run so many requests.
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
          minimum: 0
          maximum: 65535
        detail:
          type: string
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
        protocol:
          type: string
          description: As submitted. Today 2pc, 3pc or saga; later versions may send others.
          x-known-values:
          - 2pc
          - 3pc
          - saga
        mode:
          type: string
          description: As submitted. Today submit or interactive; later versions may send others.
          x-known-values:
          - submit
          - interactive
        joined:
          type: boolean
          description: true for a joined transaction. It is absent otherwise, and when only the outcome is still remembered.
        caller:
          type: string
          description: The name in the access file of the caller that began it. Absent without an access file, below level 6,
            and when only the outcome is still remembered.
        state:
          $ref: '#/components/schemas/TransactionState'
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: Absent while undecided.
        reason:
          $ref: '#/components/schemas/DecisionReason'
        detail:
          type: string
          description: For people, e.g. who refused and why.
        conflict:
          type: boolean
          description: True if the transaction was aborted because a participant met a lock, a deadlock or the like. The same work
            may succeed under a new xid. Absent otherwise, and when only the outcome is still remembered. Nodes before 0.5.0
            do not send it.
        branches:
          type: array
          items:
            $ref: '#/components/schemas/BranchView'
        metadata:
          $ref: '#/components/schemas/Metadata'
        created_at:
          $ref: '#/components/schemas/Time'
        decided_at:
          $ref: '#/components/schemas/Time'
        finished_at:
          $ref: '#/components/schemas/Time'
        log_index:
          type: integer
          format: int64
          minimum: 0
          description: Log index of the last change; also the ETag.
        needs_attention:
          type: boolean
          description: Unfinished for longer than the configured age.
        waits_for_locks:
          type: boolean
          description: Nobody is called for it before it has them. Only where it has locks.
        locks:
          type: array
          items:
            $ref: '#/components/schemas/ClaimedLock'
          description: Those that it has or waits for, until it has ended.
        timeline:
          type: array
          items:
            $ref: '#/components/schemas/TimelineEvent'
          description: Only when one transaction is read.
    TransactionPage:
      type: object
      required:
      - transactions
      properties:
        transactions:
          type: array
          items:
            $ref: '#/components/schemas/Transaction'
          maxItems: 200
        stale:
          type: boolean
          description: true if a node answers that is not the serving leader. Transactions and errors may be missing then.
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
          description: Absent on the last page.
    InquiryOutcome:
      type: string
      description: 'undecided: ask again later.'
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
        outcome:
          $ref: '#/components/schemas/InquiryOutcome'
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
          description: Pins the name to the database with this id; any removes the pin. It needs level 6 and the role operator.
          pattern: ^([0-9a-f]{16}|any)$
        call_timeout:
          $ref: '#/components/schemas/Duration'
          description: 10s when absent, at most 10m.
        max_concurrent_calls:
          type: integer
          minimum: 1
          description: Prepares and steps in flight at a time; 64 when absent. Decisions have the same limit of their own, and
            transactions that hold rows there may exceed it. For a plain service it limits all calls.
          maximum: 4096
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Keys of a transaction's metadata, and the headers in which the participant gets their values. Absent, they
            stay as they are.
        plain:
          $ref: '#/components/schemas/PlainService'
      additionalProperties: false
    PlainService:
      type: object
      description: The functions of a service that does not serve the participants' contract. It takes part in sagas only.
      required:
      - do
      properties:
        do:
          $ref: '#/components/schemas/PlainFunction'
        undo:
          $ref: '#/components/schemas/PlainFunction'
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
          description: POST when absent.
        body:
          description: A template. Absent, it is the payload, and nothing for DELETE and GET.
        form:
          type: boolean
          description: The body is sent as application/x-www-form-urlencoded.
        content_type:
          type: string
          maxLength: 256
          description: The Content-Type of the request, such as application/merge-patch+json. It does not change the body.
        headers:
          type: object
          description: Texts or templates by the names of headers. No secrets; those are in participants.headers_directory.
        repeats:
          description: The name of the header in which the service takes an idempotency key, or true if the same request twice has one
            effect.
        remembers:
          $ref: '#/components/schemas/Duration'
          description: So long it keeps keys; 24h when absent.
        lingers:
          $ref: '#/components/schemas/Duration'
          description: No request takes effect later than this after it was given up; 1m when absent, from 100ms to 24h.
        ask:
          type: object
          description: A GET that tells whether a call has happened.
          required:
          - path
          properties:
            path:
              type: string
            found:
              type: string
              description: A JSON pointer into the answer. What it finds takes the place of the call's answer. An empty value, or a
                missing element of an array, says that the call did not happen. "" is the whole body.
            absent:
              description: A status, or a list of statuses, that says that the call did not happen, such as 404.
          additionalProperties: false
        result:
          description: A template with pointers into status, headers and body of the answer; up to 16 KiB. Absent, it is the body.
        reason:
          type: string
          description: A JSON pointer to the text of a refusal, such as /body/error/message.
        answers:
          type: object
          description: What answers mean, by their status or by 2xx or 4xx. Each value is done, refused, later, unknown or wait, or a
            PlainVerdict.
        hook:
          $ref: '#/components/schemas/PlainVerdict'
          description: 'How the body that the service posts after wait is read. It needs done. Absent, the body has done: true or false.'
        poll:
          type: object
          description: A GET that tells the outcome after wait. Its other members are those of a PlainVerdict; absent, those of hook.
          properties:
            path:
              type: string
              description: Made from xid, step, key, and the headers and body of the accepting answer, such as /jobs/{/body/id} or
                {/headers/location}. Absent, the function's ask is polled.
            at:
              type: string
            done:
              type: array
              items: {}
            refused:
              type: array
              items: {}
            wait:
              type: array
              items: {}
          additionalProperties: false
        seals:
          type: boolean
          description: Only for an undo with repeats. It may arrive without or before its step, and the step has no effect after it.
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
        base_url:
          type: string
          format: uri
        tls_name:
          type: string
        call_timeout:
          $ref: '#/components/schemas/Duration'
        max_concurrent_calls:
          type: integer
          minimum: 1
        metadata:
          $ref: '#/components/schemas/Metadata'
        plain:
          type: object
          description: The functions of a plain service, as they were registered.
        warnings:
          type: array
          items:
            type: string
          description: What is valid in plain but probably not meant, for people to read. Absent if there is nothing.
        database:
          type: string
          description: The id of the database that gets its new branches. Absent if the service has sent none.
        pinned:
          type: boolean
          description: An operator has chosen the database.
        awaited:
          type: boolean
          description: A restored group neither calls nor answers it until it registers, renews or is resumed. Absent otherwise.
        paused:
          type: boolean
          description: An operator has paused it. Absent otherwise, and in the answer to a registration.
        health:
          $ref: '#/components/schemas/ParticipantHealth'
    Caller:
      type: object
      required:
      - name
      - roles
      properties:
        name:
          type: string
          description: anonymous where there is no access file, and everybody is an operator.
        roles:
          type: array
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
      description: limit is the longest hold. It is 500ms when absent, and 2s at most.
      properties:
        participants:
          type: array
          items:
            $ref: '#/components/schemas/ParticipantName'
          description: Absent or empty means all.
        limit:
          $ref: '#/components/schemas/Duration'
        save:
          type: boolean
          description: The leader keeps its state at the cut. This needs an operator, and no list of participants.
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
        sagas:
          type: array
          items:
            $ref: '#/components/schemas/Xid'
          description: These sagas may be half done in the snapshots.
        restored:
          type: boolean
          description: The group was restored, so the caller must also check the prepared branches (docs/guides/cuts.md).
    ConfirmedCut:
      type: object
      required:
      - cut
      - held_ms
      properties:
        cut:
          type: string
        held_ms:
          type: integer
          minimum: 0
          description: How long commits were held.
    Recheck:
      description: The list is exact for the committed transactions that began after complete_since.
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
        state:
          type: string
          description: Today none, running or finished; later versions may send others.
          x-known-values:
          - none
          - running
          - finished
        complete_since:
          $ref: '#/components/schemas/Time'
        reaches_back:
          type: boolean
          description: Of a finished recheck. True if the database has the oldest commit that was asked for, or the participant
            has made no older one. If it is false, commits before complete_since may be lost although the list is empty.
        repaired_count:
          type: integer
          minimum: 1
          description: Branches that are recorded as repaired, and are not checked. Absent if there are none.
        checked:
          type: integer
          minimum: 0
        remaining:
          type: integer
          minimum: 0
        last_error:
          type: string
          description: Why the recheck makes no progress.
        lost_count:
          type: integer
          minimum: 0
        lost:
          type: array
          items:
            $ref: '#/components/schemas/LostCommit'
          description: At most 10,000, oldest first.
    LostCommit:
      type: object
      required:
      - xid
      - branch
      - decided_at
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
        branch:
          type: integer
          minimum: 0
        step:
          type: string
          description: The name of the step, in a saga.
        undo:
          type: boolean
          description: True if the undo of that step is lost. Absent otherwise.
        decided_at:
          $ref: '#/components/schemas/Time'
    RepairRequest:
      type: object
      description: It has either xid or all.
      properties:
        xid:
          $ref: '#/components/schemas/Xid'
        branch:
          type: integer
          minimum: 0
          maximum: 65535
          description: Only this branch of the xid, as the recheck lists it.
        all:
          type: boolean
          description: All listed losses. It is refused while the recheck runs.
        reason:
          type: string
          description: Why, for the audit trail.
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
          pattern: ^[a-z0-9-]{1,16}$
        id:
          type: string
          pattern: ^[0-9a-f]{16}$
        urls:
          type: array
          minItems: 1
          maxItems: 9
          items:
            type: string
            maxLength: 300
        remembers_from:
          type: integer
          minimum: 0
          maximum: 64
          description: All that the group remembers began under a list with at least so many groups.
    ListedGroupRequest:
      type: object
      required:
      - name
      - id
      - urls
      properties:
        name:
          type: string
          pattern: ^[a-z0-9-]{1,16}$
        id:
          type: string
          pattern: ^[0-9a-f]{16}$
        urls:
          type: array
          minItems: 1
          maxItems: 9
          items:
            type: string
            maxLength: 300
        remembers_from:
          type: integer
          minimum: 0
          maximum: 64
          description: All that the group remembers began under a list with at least so many groups.
      additionalProperties: false
    GroupListRequest:
      type: object
      required:
      - groups
      properties:
        groups:
          type: array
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
          description: This group's id. It is absent below level 6.
        xid_number:
          type: integer
          description: The number in the xids that this group's leaders make. Groups of one list must differ in it.
        groups:
          type: array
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
          description: One of nothing, claim, tombstone or transaction. Later versions may add values.
          x-known-values:
          - nothing
          - claim
          - tombstone
          - transaction
        xid:
          $ref: '#/components/schemas/Xid'
        remembers_from:
          type: integer
    RestorePointRequest:
      type: object
      required:
      - name
      - databases
      properties:
        name:
          type: string
          minLength: 1
          maxLength: 128
        databases:
          type: array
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
          minItems: 1
          items:
            $ref: '#/components/schemas/ParticipantName'
        system:
          type: string
          maxLength: 32
          description: The system identifier of the PostgreSQL server.
        timeline:
          type: integer
          format: int64
          minimum: 1
        lsn:
          type: string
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
          minLength: 1
          maxLength: 128
        at:
          $ref: '#/components/schemas/Time'
        databases:
          type: array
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
          minItems: 1
          items:
            $ref: '#/components/schemas/ParticipantName'
        system:
          type: string
          maxLength: 32
          description: The system identifier of the PostgreSQL server.
        timeline:
          type: integer
          format: int64
          minimum: 1
        lsn:
          type: string
          maxLength: 32
    ParticipantHealth:
      type: object
      description: What the leader has met with in its last calls. Nobody is called only to find out.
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
        last_error:
          type: string
          description: Of the last call that failed, also when later ones did not.
        last_call_at:
          $ref: '#/components/schemas/Time'
        calls:
          type: integer
          minimum: 0
          description: In flight.
        queued:
          type: integer
          minimum: 0
          description: Calls that wait for a free slot, or for the end of a cut or a pause.
        lost:
          type: integer
          minimum: 1
          description: Commits that the participant no longer has; see its recheck. Absent if none is known.
        waiting:
          type: integer
          minimum: 0
          description: Transactions that wait for it. Above 2,000 unfinished transactions the count may be 10 s old.
    LockName:
      type: string
      pattern: ^[A-Za-z0-9._:/-]{1,128}$
    LeaseKey:
      type: string
      pattern: ^[A-Za-z0-9._-]{8,64}$
    SessionId:
      type: string
      description: Whoever knows it may act for the session.
    SessionOpening:
      type: object
      required:
      - owner
      properties:
        owner:
          $ref: '#/components/schemas/LockName'
          description: Who asks, for people.
        key:
          $ref: '#/components/schemas/LeaseKey'
          description: Random. The same again opens no second session.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: From 1s to 60s; 15s when absent. The session ends when it is not renewed for so long.
        delay:
          $ref: '#/components/schemas/Duration'
          description: 'At most 60s, none when absent: time after that in which nobody else gets its locks.'
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: 'Readers of its locks see it: say where you are.'
      additionalProperties: false
    LockWish:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
        mode:
          type: string
          description: exclusive when absent.
          enum:
          - exclusive
          - shared
        slots:
          $ref: '#/components/schemas/LockSlots'
      additionalProperties: false
    LockSlots:
      type: integer
      minimum: 1
      maximum: 1000
      description: Up to so many may have the lock. Of holders that name different numbers the lowest counts.
    LockVersion:
      type: string
      pattern: ^[0-9a-f]{1,16}$
      description: Of a lock's holders and what they say of themselves.
    SessionDescription:
      type: object
      required:
      - metadata
      properties:
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: Instead of what it said before.
      additionalProperties: false
    DoneNote:
      type: object
      required:
      - name
      properties:
        name:
          $ref: '#/components/schemas/LockName'
          description: Of what is done.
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
        name:
          $ref: '#/components/schemas/LockName'
        done:
          type: boolean
        done_at:
          $ref: '#/components/schemas/Time'
    Claim:
      type: object
      description: Either `session`, or `owner` and what else opens one.
      required:
      - claim
      - locks
      properties:
        session:
          $ref: '#/components/schemas/SessionId'
        owner:
          $ref: '#/components/schemas/LockName'
          description: Who asks, for people.
        ttl:
          $ref: '#/components/schemas/Duration'
          description: From 1s to 60s; 15s when absent. The session ends when it is not renewed for so long.
        delay:
          $ref: '#/components/schemas/Duration'
          description: 'At most 60s, none when absent: time after that in which nobody else gets its locks.'
        metadata:
          $ref: '#/components/schemas/Metadata'
          description: 'Readers of its locks see it: say where you are.'
        key:
          $ref: '#/components/schemas/LeaseKey'
          description: Of the session to open; that of the claim when absent.
        claim:
          $ref: '#/components/schemas/LeaseKey'
          description: Random. The same request may be repeated under it; the next hold needs another one.
        under:
          type: string
          pattern: ^([A-Za-z0-9._-]{1,128}/)?[A-Za-z0-9._-]{8,64}$
          description: The claim whose locks you keep while you wait for these. One of another session has that session and a
            slash before it.
        locks:
          type: array
          items:
            $ref: '#/components/schemas/LockWish'
          minItems: 1
          maxItems: 64
        queue:
          type: boolean
          description: 'false: refuse instead of waiting.'
      additionalProperties: false
    ClaimedLock:
      type: object
      required:
      - name
      - mode
      properties:
        name:
          $ref: '#/components/schemas/LockName'
        mode:
          type: string
          description: Today exclusive or shared; later versions may send others.
          x-known-values:
          - exclusive
          - shared
        token:
          type: integer
          format: int64
          minimum: 0
          description: Higher than that of every earlier holder. Send it with each write, to where it is compared.
        slots:
          type: integer
          minimum: 2
          description: That were asked for. Absent, it has none.
        slot:
          type: integer
          minimum: 1
          description: 'Which of them this is. Tokens rise for each slot: compare them under a name of its own.'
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
        ttl:
          $ref: '#/components/schemas/Duration'
        claim:
          $ref: '#/components/schemas/LeaseKey'
        state:
          type: string
          description: Today held or waiting; later versions may send others.
          x-known-values:
          - held
          - waiting
        locks:
          type: array
          items:
            $ref: '#/components/schemas/ClaimedLock'
        place:
          type: integer
          minimum: 1
          description: In the queue, while it waits.
    SessionClaim:
      type: object
      required:
      - claim
      - state
      - locks
      properties:
        claim:
          $ref: '#/components/schemas/LeaseKey'
        state:
          type: string
          description: Today held or waiting; later versions may send others.
          x-known-values:
          - held
          - waiting
        locks:
          type: array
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
        owner:
          $ref: '#/components/schemas/LockName'
        ttl:
          $ref: '#/components/schemas/Duration'
        delay:
          $ref: '#/components/schemas/Duration'
        metadata:
          $ref: '#/components/schemas/Metadata'
        opened_at:
          $ref: '#/components/schemas/Time'
        claims:
          type: array
          items:
            $ref: '#/components/schemas/SessionClaim'
          description: Absent in lists.
    SessionPage:
      type: object
      required:
      - sessions
      properties:
        sessions:
          type: array
          items:
            $ref: '#/components/schemas/Session'
          maxItems: 200
        next_cursor:
          type: string
          description: Absent on the last page.
    LockHolder:
      type: object
      required:
      - owner
      - mode
      - since
      properties:
        owner:
          $ref: '#/components/schemas/LockName'
        transaction:
          $ref: '#/components/schemas/Xid'
          description: It holds the lock itself.
        mode:
          type: string
          description: Today exclusive or shared; later versions may send others.
          x-known-values:
          - exclusive
          - shared
        slot:
          type: integer
          minimum: 1
          description: Of a lock with slots.
        token:
          type: integer
          format: int64
          minimum: 1
          description: Of this slot.
        metadata:
          $ref: '#/components/schemas/Metadata'
        since:
          $ref: '#/components/schemas/Time'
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
        state:
          type: string
          description: Today free or held; later versions may send others.
          x-known-values:
          - free
          - held
        token:
          type: integer
          format: int64
          minimum: 0
          description: Of all holders, or the highest of their slots; 0 while it is free.
        version:
          $ref: '#/components/schemas/LockVersion'
        slots:
          type: integer
          minimum: 2
          description: The lowest number that a holder has named. Absent where none has.
        holders:
          type: array
          items:
            $ref: '#/components/schemas/LockHolder'
          maxItems: 100
        waiting:
          type: integer
          minimum: 0
          description: Claims in its queue.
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
        locks:
          type: array
          items:
            $ref: '#/components/schemas/Lock'
          maxItems: 200
        next_cursor:
          type: string
          description: Absent on the last page.
    AuditPage:
      type: object
      required:
      - actions
      properties:
        actions:
          type: array
          items:
            $ref: '#/components/schemas/AuditAction'
          maxItems: 200
        next_cursor:
          type: string
          description: Absent on the last page.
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
        who:
          type: string
          description: The caller's name in the access file; empty when there is none.
        action:
          type: string
          description: What was done. Today abort, retry, put-participant, remove-participant, cluster.transfer,
            cluster.add-member, cluster.remove-member, cluster.replace-member, settle, free-lock, answer,
            pause-participant, resume-participant, recheck, clear-recheck, repaired, restore-point, refused, resolve or
            cluster.raise-level; later versions may send others.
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
        object:
          type: string
          description: An xid, a participant's name, a lock's or a node's id, a restore point's name, or the route of a refused request.
        reason:
          type: string
        log_index:
          type: integer
          format: int64
          minimum: 1
    ParticipantList:
      type: object
      required:
      - participants
      properties:
        participants:
          type: array
          items:
            $ref: '#/components/schemas/Participant'
        recheck_since:
          $ref: '#/components/schemas/Time'
          description: How far back a recheck would reach now.
        recheck_is_short:
          type: boolean
          description: The group has forgotten records of commits that are younger than a day (transactions.finished_retained).
    Node:
      type: object
      required:
      - id
      - is_self
      - is_leader
      properties:
        id:
          type: integer
          minimum: 1
        api_url:
          type: string
          format: uri
        peer_address:
          type: string
        disk:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: Identifies its data directory. Absent if the answering node has never met it. Nodes of one group
            know each other's disks.
        is_self:
          type: boolean
        is_leader:
          type: boolean
        match_index:
          type: integer
          format: int64
          minimum: 0
          description: Highest log index known to be on that node; told by the leader only.
        votes:
          type: boolean
          description: false while a new node learns the log; absent afterwards.
        connected:
          type: boolean
          description: Messages of the answering node reach that one. Absent for the answering node itself.
        last_contact_ms:
          type: integer
          format: int64
          minimum: 0
          description: Milliseconds since its last word. The leader tells it of all others, a follower of the leader and of
            nodes that are not connected.
        lag:
          type: integer
          format: int64
          minimum: 0
          description: Log entries that it is not known to have; told by the leader only.
        trouble:
          type: string
          description: Why it cannot be reached, is refused, refuses the answering node or is not ready; absent while nothing is wrong.
        level:
          type: integer
          minimum: 1
          description: How much of the group's state its version understands; absent while it is not connected.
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
        group_id:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: Drawn at random when the group was founded. Absent before its first leader, and in a group that a version before 0.5.0 has founded.
        node_id:
          type: integer
          minimum: 1
          description: The answering node.
        role:
          type: string
          description: Of the answering node. Today leader, follower or candidate; later versions may send others.
          x-known-values:
          - leader
          - follower
          - candidate
        leader_id:
          type: integer
          minimum: 1
          description: Absent while none is known.
        serving:
          type: boolean
          description: This node is the leader and takes work.
        term:
          type: integer
          format: int64
          minimum: 0
        epoch:
          type: integer
          format: int64
          minimum: 0
        last_index:
          type: integer
          format: int64
          minimum: 0
        commit_index:
          type: integer
          format: int64
          minimum: 0
        applied_index:
          type: integer
          format: int64
          minimum: 0
        snapshot_index:
          type: integer
          format: int64
          minimum: 0
        replayed:
          type: boolean
        disk_free_bytes:
          type: integer
          format: int64
          minimum: 0
          description: Free space on the disk of the answering node's data directory.
        draining:
          type: boolean
        refuses:
          type: string
          description: Why new transactions are refused at the moment; absent while they are taken.
        trouble:
          type: string
          description: Why requests at this node are not decided. It sees no leader, cannot reach the leader's API, or the
            leader lacks a majority. Absent while no such cause is known.
        is_new:
          type: boolean
          description: true while this node has an empty disk and belongs to no group; absent otherwise.
        has_left:
          type: boolean
          description: true after the group has let this node go; absent otherwise.
        voters:
          type: array
          description: The members that vote, by the log of this node.
          items:
            type: integer
            minimum: 1
        advice:
          type: string
          description: What an operator must do on Kubernetes to bring the group back; absent while there is nothing to do.
        version:
          type: string
        level:
          type: integer
          minimum: 1
          description: That a node needs to take part in this group. It rises when something is used that earlier versions do not know.
            An operator raises an upgraded group to 6.
        newest_level:
          type: integer
          minimum: 1
          description: The highest level that the answering node understands. Absent before 0.6.0.
        stamp:
          $ref: '#/components/schemas/Stamp'
        is_dev:
          type: boolean
          description: true if the node runs with `--dev`, which needs no stamp; absent otherwise.
        nodes:
          type: array
          items:
            $ref: '#/components/schemas/Node'
        strangers:
          type: array
          description: Nodes of this cluster's name that belong to another group; absent if this node knows none.
          items:
            type: integer
            minimum: 1
        newcomers:
          type: array
          description: Nodes that have empty disks and wait to be taken in; told by the leader.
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
          format: int64
          minimum: 0
        stale:
          type: boolean
          description: true if the answering node is not the serving leader.
        counted_at:
          $ref: '#/components/schemas/Time'
        waiting:
          type: integer
          format: int64
          minimum: 0
          description: Transactions with another cause than plan, each counted once.
        causes:
          type: array
          items:
            $ref: '#/components/schemas/WaitGroup'
        aborts:
          type: array
          items:
            $ref: '#/components/schemas/Transaction'
          description: The last five since the node started, newest first, without results of steps.
        traffic:
          $ref: '#/components/schemas/Traffic'
    WaitGroup:
      type: object
      description: The transactions that wait for one cause. One that waits for two participants is in two groups. since is the begin of the oldest.
      required:
      - cause
      - count
      - since
      - oldest
      properties:
        cause:
          type: string
          description: Today operator, participant, locks or plan; later versions may send others. participant and locks count
            after 5 s. plan is a delay, or a call that a plain service has accepted.
        participant:
          type: string
        count:
          type: integer
          format: int64
          minimum: 0
        since:
          $ref: '#/components/schemas/Time'
        oldest:
          type: array
          items:
            $ref: '#/components/schemas/Transaction'
          description: At most five, oldest first, without results of steps.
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
          description: It ends now, and covers at most 10 minutes and about 5,000 branches.
        transactions:
          type: integer
          format: int64
          minimum: 0
        participants:
          type: array
          items:
            $ref: '#/components/schemas/ParticipantTraffic'
        links:
          type: array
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
        committed:
          type: integer
          format: int64
          minimum: 0
        aborted:
          type: integer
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
        to:
          type: string
        kind:
          type: string
          description: Today with (the first branch and another one), then (a step and the next in its list) or calls (caller and callee
            in a joined transaction); later versions may send others.
        transactions:
          type: integer
          format: int64
          minimum: 0
          description: 0 if only a waiting transaction has this link.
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
          description: true if a node answers that is not the serving leader.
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
          description: true if waiting comes from a sample. A node takes one above 2,000 unfinished transactions, unless it has counted as the leader.
        p50_ms:
          type: integer
          format: int64
          minimum: 0
          description: Half of the decisions took at most this long, as the limit of a histogram's bucket, 30000 at most. Absent without decisions.
        p99_ms:
          type: integer
          format: int64
          minimum: 0
          description: The same for 99 % of them.
    MemberAddition:
      type: object
      required:
      - id
      properties:
        id:
          type: integer
          minimum: 1
          maximum: 1000000000
        reason:
          type: string
          description: Why, for the audit trail.
          maxLength: 1024
      additionalProperties: false
    Transfer:
      type: object
      properties:
        to:
          type: integer
          minimum: 1
          description: Node that shall lead; the most advanced one when absent.
        reason:
          type: string
          description: Why, for the audit trail.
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
        log_index:
          type: integer
          format: int64
          minimum: 0
        outcome:
          $ref: '#/components/schemas/Outcome'
        branches:
          type: integer
          minimum: 0
        step:
          type: string
          description: Its name.
        phase:
          type: string
          description: 'What became of the step: done, undone, settled by a person, or refused; after the decision it is then tried again.'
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
      description: 'What the request did: nothing, nobody knows, all of it.'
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
          description: Ends with the code.
          pattern: "^urn:concordat:problem:"
        title:
          type: string
        status:
          type: integer
          minimum: 400
          maximum: 599
        code:
          $ref: '#/components/schemas/ProblemCode'
        effect:
          $ref: '#/components/schemas/Effect'
        retryable:
          type: boolean
          description: The same request may succeed later, unchanged. False after an unknown effect if a second one would count
            twice.
        detail:
          type: string
        xid:
          type: string
        errors:
          type: array
          items:
            $ref: '#/components/schemas/Complaint'
          maxItems: 32
    ParticipantProblem:
      type: object
      description: The problem document of a participant. Its members are those of Problem, and none is promised.
      properties:
        status:
          type: integer
        code:
          type: string
        title:
          type: string
        detail:
          type: string
        effect:
          type: string
        retryable:
          type: boolean
    Peer:
      type: object
      required:
      - branch
      - participant
      - base_url
      properties:
        branch:
          type: integer
          minimum: 0
          maximum: 65535
        participant:
          $ref: '#/components/schemas/ParticipantName'
        base_url:
          type: string
          format: uri
        database:
          type: string
          pattern: ^[0-9a-f]{16}$
          description: The id of the database that holds the branch. Requests to this peer send it as Concordat-Database.
    BranchUse:
      type: string
      pattern: ^[0-9a-f]{16}-[0-9a-f]{16}\.[0-9a-f]{16}\.[0-9a-f]{16}$
      description: 'One use of an xid: the stamp GROUP-RUN, a random number, and the digest of the client''s request.'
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
        epoch:
          type: integer
          format: int64
          minimum: 0
          description: Of the calling leader. A prepare with a lower epoch than the highest seen for the xid is
            refused.
        attempt:
          type: integer
          minimum: 0
          description: Grows with every call of the same operation.
          maximum: 4294967295
        protocol:
          $ref: '#/components/schemas/Protocol'
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The name under which the coordinator knows this participant.
        payload:
          description: prepare and commit-one-phase only.
        participants:
          type: array
          items:
            $ref: '#/components/schemas/Peer'
          maxItems: 256
          description: 'prepare only: all others in this transaction, for termination among participants. The branch that is
            called is not among them: its number stands in the path and its name in `participant`.'
        quorum:
          type: integer
          minimum: 0
          description: 'prepare of 3pc only: acceptors that decide.'
          maximum: 65535
        coordinator_is_acceptor:
          type: boolean
        joined:
          type: boolean
          description: 'prepare only: a request has done the work of this branch. The call asks for the vote, and its payload is null.'
        capability:
          type: string
          description: 'prepare only: secret that peers show each other for this xid.'
          maxLength: 256
        coordinators:
          type: array
          items:
            type: string
            format: uri
          maxItems: 64
          description: 'prepare only: where to inquire. Keep the whole URL, whose path may hold a stamp.'
        reason:
          type: string
          maxLength: 1024
          description: 'seal only, and only after a person has settled the step: settled. It belongs into the answers of later calls.'
        use:
          $ref: '#/components/schemas/BranchUse'
          description: prepare, commit-one-phase, seal and abort only. A branch keeps its first use as long as its outcome.
            It refuses a prepare with another digest, and while it is prepared an abort with another stamp.
        step_age:
          type: integer
          minimum: 0
          description: 'Undos only: seconds since the step was done in this database. A participant that surely keeps outcomes
            that long refuses the undo unless the step is committed.'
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
        branch:
          type: integer
          minimum: 0
          maximum: 65535
        operation:
          $ref: '#/components/schemas/BranchOperation'
        epoch:
          type: integer
          format: int64
          minimum: 0
          description: Of the calling leader. A prepare with a lower epoch than the highest seen for the xid is
            refused.
        attempt:
          type: integer
          minimum: 0
          description: Grows with every call of the same operation.
          maximum: 4294967295
        protocol:
          $ref: '#/components/schemas/Protocol'
        participant:
          $ref: '#/components/schemas/ParticipantName'
          description: The name under which the coordinator knows this participant.
        payload:
          description: prepare and commit-one-phase only.
        participants:
          type: array
          items:
            $ref: '#/components/schemas/Peer'
          maxItems: 256
          description: 'prepare only: all others in this transaction, for termination among participants. The branch that is
            called is not among them: its number stands in the path and its name in `participant`.'
        quorum:
          type: integer
          minimum: 0
          description: 'prepare of 3pc only: acceptors that decide.'
          maximum: 65535
        coordinator_is_acceptor:
          type: boolean
        joined:
          type: boolean
          description: 'prepare only: a request has done the work of this branch. The call asks for the vote, and its payload is null.'
        capability:
          type: string
          description: 'prepare only: secret that peers show each other for this xid.'
          maxLength: 256
        coordinators:
          type: array
          items:
            type: string
            format: uri
          maxItems: 64
          description: 'prepare only: where to inquire. Keep the whole URL, whose path may hold a stamp.'
        reason:
          type: string
          maxLength: 1024
          description: 'seal only, and only after a person has settled the step: settled. It belongs into the answers of later calls.'
        use:
          $ref: '#/components/schemas/BranchUse'
          description: prepare, commit-one-phase, seal and abort only. A branch keeps its first use as long as its outcome.
            It refuses a prepare with another digest, and while it is prepared an abort with another stamp.
        step_age:
          type: integer
          minimum: 0
          description: 'Undos only: seconds since the step was done in this database. A participant that surely keeps outcomes
            that long refuses the undo unless the step is committed.'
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
        outcome:
          $ref: '#/components/schemas/Outcome'
        reason:
          type: string
          description: 'For people, among them all clients of the transaction; what is longer is cut. In a refusal without a kind,
            the text gives the kind: conflict if it begins with "retryable: ", settled if it is "settled" or "the transaction
            was aborted", undone if it is "undone", and service otherwise. After a refused pre-commit: ballot, when a higher
            ballot was promised.'
          maxLength: 1024
        kind:
          type: string
          description: 'Why the branch is aborted, in the answers to prepare, commit-one-phase and seal. It takes precedence over
            the text of the reason. Today service, conflict, settled or undone; coordinators ignore other values.
            Versions 0.3.0 and 0.4.0 ignore the member, and earlier ones reject it: the SDKs send it only in sagas.
            service: the service has refused. conflict: a lock, a deadlock or the like was the
            cause; clients may submit the same work again, and branches here are prepared one after another for an hour.
            settled: a seal with the reason settled, or an abort, has closed the branch. undone: the step was done, and its
            undo is done too.'
          x-known-values:
          - service
          - conflict
          - settled
          - undone
        result:
          description: Of a committed step of a saga, any JSON value of at most 16 KiB. After a longer one the step counts
            as not answered; it is called again, and a person is told. Only after a request with the header Concordat-Results.
        retry_after_ms:
          type: integer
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
      description: It has database or problem. It has neither if the service's store lacks the SQL of participants.
      required: [status, service]
      properties:
        status:
          type: integer
        service:
          type: object
          required: [library, strict, has_secret, groups]
          properties:
            library:
              type: string
              description: Today cpp, go, java, python or typescript; other libraries may send others.
              x-known-values: [cpp, go, java, python, typescript]
            strict:
              type: boolean
              description: The service has the option strict.
            has_secret:
              type: boolean
              description: The service asks coordinators for a secret.
            groups:
              type: integer
              description: The number of groups that the service takes part in.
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
        unreachable:
          type: object
          description: The error for each URL of Concordat-Probe that gave no answer, or a status of 500 or more.
          additionalProperties:
            type: string
        shares_pooler:
          type: boolean
          description: At its start, the service found that decisions share the sessions of a pooler with requests.
        database:
          $ref: '#/components/schemas/DatabaseFacts'
        problem:
          type: string
          description: Why the facts of the database could not be read, with the remedy.
    DatabaseFacts:
      type: object
      description: The result of concordat_facts(). A member that the service's login may not read is null, as is one whose
        table is missing. Counts stop at 1000.
      required: [server, version, name, ids, system, timeline, problem, settings, missing_tables, unsafe_tables, standbys, archiver,
        prepared, alarms, outbox]
      properties:
        server:
          type: string
          description: Today postgresql, mysql or mariadb; later versions may send others.
          x-known-values: [postgresql, mysql, mariadb]
        version:
          type: string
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
            synchronous_standby_names, archive_mode and max_prepared_transactions. MySQL and MariaDB:
            innodb_flush_log_at_trx_commit, sync_binlog, log_bin, innodb_doublewrite, wsrep_on, the global sql_mode, and semi_sync for
            the status of semi-synchronous replication. Their switches are ON or OFF.'
          additionalProperties:
            type: [string, 'null']
        missing_tables:
          type: array
          description: Concordat's tables that the database lacks. MySQL and MariaDB omit those on which the user has no right.
            If PostgreSQL has all tables, it lists their missing keys, and functions that were dropped with one.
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
                  branch:
                    type: integer
                  participant:
                    type: [string, 'null']
                  age_seconds:
                    type: integer
        alarms:
          type: [object, 'null']
          description: The rows of concordat_alarm.
          properties:
            count:
              type: integer
            kinds:
              type: array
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
          minimum: 0
          maximum: 4294967295
        proposer:
          type: integer
          minimum: 0
          description: Branch number + 1; 0 is the coordinator group.
          maximum: 65535
    ParticipantBallot:
      type: object
      description: The ballot of a participant, which is above every ballot of the coordinator group.
      required:
      - round
      - proposer
      properties:
        round:
          type: integer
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
        capability:
          type: string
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
        value:
          $ref: '#/components/schemas/Outcome'
        capability:
          type: string
          maxLength: 256
    BallotRejection:
      type: object
      description: The C++ SDK sends all members. The other libraries send only `status` and `reason`.
      required:
      - status
      properties:
        status:
          type: integer
          minimum: 403
          maximum: 403
        granted:
          type: boolean
        promised:
          $ref: '#/components/schemas/Ballot'
        reason:
          type: string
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
          minimum: 100
          maximum: 599
        granted:
          type: boolean
        promised:
          $ref: '#/components/schemas/Ballot'
          description: The highest promised.
        accepted_ballot:
          $ref: '#/components/schemas/Ballot'
        accepted_value:
          $ref: '#/components/schemas/Outcome'
        outcome:
          $ref: '#/components/schemas/Outcome'
          description: An outcome that is known settles it.
        reason:
          type: string
          maxLength: 1024
