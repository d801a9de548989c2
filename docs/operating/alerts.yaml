# Alerts for nodes and relays outside Kubernetes: name this file under rule_files of prometheus.yml. What to do stands in
# trouble.md and relay.md. Printed by scripts/alert-rules from the Helm chart.
groups:
  - name: concordat
    rules:
      - alert: ConcordatNobodyServes
        expr: |-
          sum by (job, group) (concordat_serving) == 0
          or max by (job, group) (up and on (job, instance) last_over_time(concordat_serving[7d])) == 0
          or max by (job, group) (concordat_healthy) == 0
          or on () absent(concordat_serving)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No leader has served for a minute; participants stay prepared
      - alert: ConcordatCredentialsRefused
        expr: max by (job, group, instance) (concordat_credential_files_refused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node has rejected its access, secret or headers file; a revoked token may still work
      - alert: ConcordatHeuristicOutcome
        expr: sum by (job, group) (increase(concordat_heuristic_alarms_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: A participant refused or lost a branch whose commit was decided
      - alert: ConcordatGuaranteeFails
        expr: min by (job, group, guarantee) (concordat_guarantee_holds) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A guarantee fails or is unknown; concordat check names cause and remedy
      - alert: ConcordatTransactionsAbort
        expr: max by (job, group, participant) (concordat_participant_abort_ratio) >= 0.2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A fifth or more of this participant's transactions abort there by a lock conflict or a deadline
      - alert: ConcordatServiceDown
        expr: max by (job, group, subject) (concordat_check_findings{guarantee="transactions-commit",condition="no-facts"}) > 0
        for: 6m
        labels: {severity: critical}
        annotations:
          summary: This service has not answered the leader's checks for six minutes
      - alert: ConcordatCertificateDue
        expr: max by (job, group, subject) (concordat_check_findings{condition="certificate-expires",subject!~"node .*"}) > 0
        labels: {severity: warning}
        annotations:
          summary: The certificate of this service expires soon; concordat check has the remedy
      - alert: ConcordatBranchInDoubt
        expr: max by (job, group) (concordat_branch_oldest_in_doubt_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A branch at a service has had no outcome for five minutes, and keeps its locks
      - alert: ConcordatCleanUpBehind
        expr: max by (job, group) (concordat_clean_up_behind_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: A service's clean-up of old rows has not finished for an hour, so its tables may grow
      - alert: ConcordatConsumerBlocked
        expr: max by (job, group, consumer) (concordat_inbox_blocked_seconds) > 300
        labels: {severity: critical}
        annotations:
          summary: A consumer has failed at one offset for five minutes, and the later records of that partition wait
      - alert: ConcordatRecordsNotApplied
        expr: |-
          max by (job, group, consumer) (concordat_inbox_parked_records + concordat_inbox_lost_offsets) > 0
          or max by (job, group, consumer) (concordat_inbox_id_conflicts_total > 0
            unless concordat_inbox_id_conflicts_total == concordat_inbox_id_conflicts_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them
      - alert: ConcordatTransactionsNeedAttention
        expr: max by (job, group) (concordat_transactions_needing_attention) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: Transactions have been unfinished or blocked for too long; see concordat txn list --in-doubt and concordat txn waits
      - alert: ConcordatSagaNeedsHelp
        expr: max by (job, group) (concordat_saga_steps_needing_help) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A step of a saga, or its undo, is refused or in doubt and waits for an operator
      - alert: ConcordatNodeUnreachable
        expr: max by (job, group, peer) (concordat_raft_peer_connected) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No other node has reached this one for five minutes; one more loss may leave no majority
      - alert: ConcordatNodeNotReady
        expr: min by (job, group, instance) (concordat_ready) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node has not been ready for five minutes; its /readyz says why
      - alert: ConcordatNodeLags
        expr: |-
          max by (job, group, peer) (
            (concordat_raft_peer_lag_entries > 10000
              or concordat_raft_peer_lag_entries > 0 and changes(concordat_raft_peer_match_index[3m]) == 0)
            and concordat_raft_peer_connected == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member has been far behind the leader, or has stored nothing, for five minutes
      - alert: ConcordatLeaderUnreachable
        expr: max by (job, group, instance) (concordat_leader_unreachable) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A follower cannot reach the API of its leader and refuses its clients
      - alert: ConcordatMetricsMissing
        expr: |-
          count by (job, group, instance) (
            up and on (job, instance) last_over_time(concordat_serving[7d])
            unless on (job, instance) concordat_disk_free_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node is down or cannot measure its data directory; its other alerts cannot fire
      - alert: ConcordatCertificateExpires
        expr: min by (job, group) (concordat_tls_certificate_days) < 14
        labels: {severity: warning}
        annotations:
          summary: The nodes' certificate expires within two weeks
      - alert: ConcordatAuthorityExpires
        expr: min by (job, group) (concordat_tls_authority_days) < 60
        labels: {severity: warning}
        annotations:
          summary: The CA that signed the nodes' certificate expires within two months, and all its certificates with it
      - alert: ConcordatPodsUnknown
        expr: max by (job, group) (concordat_pods_unknown) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node cannot read the number of pods from Kubernetes; scaling down now could stop the Concordat cluster
      - alert: ConcordatLeaderChangesOften
        expr: max by (job, group) (increase(concordat_raft_leader_changes_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader changes often; look for a slow disk or pauses
      - alert: ConcordatOverloaded
        expr: sum by (job, group, reason) (rate(concordat_requests_refused_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Clients have been refused for five minutes; the label reason names the limit
      - alert: ConcordatDiskFull
        expr: min by (job, group) (concordat_disk_free_bytes) < 500e6
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A node's disk has less than 500 MB left; when it is full, the node accepts no new work
      - alert: ConcordatShortMemory
        expr: min by (job, group) (concordat_xid_memory_seconds) < 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Transaction ids expire within a day, so a late retry may not get its original outcome
      - alert: ConcordatClocksApart
        expr: max by (job, group) (abs(concordat_clock_seconds - timestamp(concordat_clock_seconds))) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of a node and that of Prometheus are more than five seconds apart
  - name: concordat-relay
    rules:
      - alert: ConcordatRelayPublishesNothing
        expr: |-
          sum by (job, group) (concordat_outbox_buckets_owned) == 0
          or max by (job, group) (up and on (job, instance) last_over_time(concordat_outbox_buckets_owned[7d])) == 0
          or on () absent(concordat_outbox_buckets_owned)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No relay has owned a bucket for a minute; messages wait in the outbox
      - alert: ConcordatRelayNotReady
        expr: min by (job, group) (concordat_outbox_ready) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A relay has not been ready for five minutes; its /readyz and `concordat outbox status` say why
      - alert: ConcordatRelayCertificateExpires
        expr: min by (job, group, use) (concordat_outbox_certificate_days) < 14
        labels: {severity: warning}
        annotations:
          summary: A relay's certificate expires within two weeks
      - alert: ConcordatOutboxLags
        expr: max by (job, group) (concordat_outbox_oldest_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The oldest message has waited in the outbox for longer than 60 s
      - alert: ConcordatOutboxKeyParked
        expr: max by (job, group) (concordat_outbox_parked) > 0
        labels: {severity: warning}
        annotations:
          summary: Kafka refused a message; its key waits for an operator
      - alert: ConcordatOutboxRowDead
        expr: max by (job, group) (concordat_outbox_dead) > 0
        labels: {severity: warning}
        annotations:
          summary: A message was set aside unpublished and waits for an operator
      - alert: ConcordatOutboxPollSlow
        expr: max by (job, group) (concordat_outbox_last_poll_seconds) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Polls of the outbox are slow; look for a transaction that holds vacuum back
