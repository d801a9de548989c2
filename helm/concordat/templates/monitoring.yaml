{{- if .Values.metrics.prometheusRule.enabled }}
{{- $job := printf "{namespace=%q,service=%q}" .Release.Namespace (include "concordat.name" .) }}
{{- $namespaces := list .Release.Namespace }}
{{- range .Values.metrics.services }}{{ with (.).namespace }}{{ $namespaces = append $namespaces . }}{{ end }}{{ end }}
{{- $services := printf "{namespace=~%q}" (uniq $namespaces | join "|") }}
{{- $andJob := printf ",%s" (trimAll "{}" $job) }}
{{- $runbook := .Values.metrics.prometheusRule.runbookUrl }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.name" .) "labels" .Values.metrics.prometheusRule.labels) | nindent 2 }}
spec:
  groups:
{{- if include "concordat.hasGroup" . }}
    - name: concordat
      rules:
        - alert: ConcordatNobodyServes
          expr: |-
            sum by (job, group) (concordat_serving{{ $job }}) == 0
            or max by (job, group) (up{{ $job }} and on (job, instance) last_over_time(concordat_serving{{ $job }}[7d])) == 0
            or max by (job, group) (concordat_healthy{{ $job }}) == 0
            or on () absent(concordat_serving{{ $job }})
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: No leader has served for a minute; participants stay prepared
            runbook_url: {{ $runbook }}#concordatnobodyserves
        - alert: ConcordatCredentialsRefused
          expr: max by (job, group, instance) (concordat_credential_files_refused{{ $job }}) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A node has rejected its access, secret or headers file; a revoked token may still work
            runbook_url: {{ $runbook }}#concordatcredentialsrefused
        - alert: ConcordatHeuristicOutcome
          expr: sum by (job, group) (increase(concordat_heuristic_alarms_total{{ $job }}[1h])) > 0
          labels: {severity: critical}
          annotations:
            summary: A participant refused or lost a branch whose commit was decided
            runbook_url: {{ $runbook }}#concordatheuristicoutcome
        - alert: ConcordatGuaranteeFails
          expr: min by (job, group, guarantee) (concordat_guarantee_holds{{ $job }}) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: A guarantee fails or is unknown; concordat check names cause and remedy
            runbook_url: {{ $runbook }}#concordatguaranteefails
        - alert: ConcordatTransactionsAbort
          expr: max by (job, group, participant) (concordat_participant_abort_ratio{{ $job }}) >= 0.2
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: A fifth or more of this participant's transactions abort there by a lock conflict or a deadline
            runbook_url: {{ $runbook }}#concordattransactionsabort
        - alert: ConcordatServiceDown
          expr: max by (job, group, subject) (concordat_check_findings{guarantee="transactions-commit",condition="no-facts"{{ $andJob }}}) > 0
          for: 6m
          labels: {severity: critical}
          annotations:
            summary: This service has not answered the leader's checks for six minutes
            runbook_url: {{ $runbook }}#concordatservicedown
        - alert: ConcordatCertificateDue
          expr: max by (job, group, subject) (concordat_check_findings{condition="certificate-expires",subject!~"node .*"{{ $andJob }}}) > 0
          labels: {severity: warning}
          annotations:
            summary: The certificate of this service expires soon; concordat check has the remedy
            runbook_url: {{ $runbook }}#concordatcertificatedue
        - alert: ConcordatBranchInDoubt
          expr: max by (job, group) (concordat_branch_oldest_in_doubt_seconds{{ $services }}) > 300
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: A branch at a service has had no outcome for five minutes, and keeps its locks
            runbook_url: {{ $runbook }}#concordatbranchindoubt
        - alert: ConcordatCleanUpBehind
          expr: max by (job, group) (concordat_clean_up_behind_seconds{{ $services }}) > 3600
          labels: {severity: warning}
          annotations:
            summary: A service's clean-up of old rows has not finished for an hour, so its tables may grow
            runbook_url: {{ $runbook }}#concordatcleanupbehind
        - alert: ConcordatConsumerBlocked
          expr: max by (job, group, consumer) (concordat_inbox_blocked_seconds{{ $services }}) > 300
          labels: {severity: critical}
          annotations:
            summary: A consumer has failed at one offset for five minutes, and the later records of that partition wait
            runbook_url: {{ $runbook }}#concordatconsumerblocked
        - alert: ConcordatRecordsNotApplied
          {{- /* Most libraries create the counter with the first conflict, which increase() would miss. */}}
          expr: |-
            max by (job, group, consumer) (concordat_inbox_parked_records{{ $services }} + concordat_inbox_lost_offsets{{ $services }}) > 0
            or max by (job, group, consumer) (concordat_inbox_id_conflicts_total{{ $services }} > 0
              unless concordat_inbox_id_conflicts_total{{ $services }} == concordat_inbox_id_conflicts_total{{ $services }} offset 1h)
          labels: {severity: warning}
          annotations:
            summary: A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them
            runbook_url: {{ $runbook }}#concordatrecordsnotapplied
        - alert: ConcordatTransactionsNeedAttention
          expr: max by (job, group) (concordat_transactions_needing_attention{{ $job }}) > 0
          for: 0m
          labels: {severity: warning}
          annotations:
            summary: Transactions have been unfinished or blocked for too long; see concordat txn list --in-doubt and concordat txn waits
            runbook_url: {{ $runbook }}#concordattransactionsneedattention
        - alert: ConcordatSagaNeedsHelp
          expr: max by (job, group) (concordat_saga_steps_needing_help{{ $job }}) > 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: A step of a saga, or its undo, is refused or in doubt and waits for an operator
            runbook_url: {{ $runbook }}#concordatsaganeedshelp
        - alert: ConcordatNodeUnreachable
          expr: max by (job, group, peer) (concordat_raft_peer_connected{{ $job }}) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: No other node has reached this one for five minutes; one more loss may leave no majority
            runbook_url: {{ $runbook }}#concordatnodeunreachable
        - alert: ConcordatNodeNotReady
          expr: min by (job, group, instance) (concordat_ready{{ $job }}) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A node has not been ready for five minutes; its /readyz says why
            runbook_url: {{ $runbook }}#concordatnodenotready
        - alert: ConcordatNodeLags
          expr: |-
            max by (job, group, peer) (
              (concordat_raft_peer_lag_entries{{ $job }} > 10000
                or concordat_raft_peer_lag_entries{{ $job }} > 0 and changes(concordat_raft_peer_match_index{{ $job }}[3m]) == 0)
              and concordat_raft_peer_connected{{ $job }} == 1)
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A member has been far behind the leader, or has stored nothing, for five minutes
            runbook_url: {{ $runbook }}#concordatnodelags
        - alert: ConcordatLeaderUnreachable
          expr: max by (job, group, instance) (concordat_leader_unreachable{{ $job }}) == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: A follower cannot reach the API of its leader and refuses its clients
            runbook_url: {{ $runbook }}#concordatleaderunreachable
        - alert: ConcordatMetricsMissing
          expr: |-
            count by (job, group, instance) (
              up{{ $job }} and on (job, instance) last_over_time(concordat_serving{{ $job }}[7d])
              unless on (job, instance) concordat_disk_free_bytes{{ $job }})
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A node is down or cannot measure its data directory; its other alerts cannot fire
            runbook_url: {{ $runbook }}#concordatmetricsmissing
        {{- if include "concordat.tlsSecret" . }}
        - alert: ConcordatCertificateExpires
          expr: min by (job, group) (concordat_tls_certificate_days{{ $job }}) < 14
          labels: {severity: warning}
          annotations:
            summary: The nodes' certificate expires within two weeks
            runbook_url: {{ $runbook }}#concordatcertificateexpires
        - alert: ConcordatAuthorityExpires
          expr: min by (job, group) (concordat_tls_authority_days{{ $job }}) < 60
          labels: {severity: warning}
          annotations:
            summary: The CA that signed the nodes' certificate expires within two months, and all its certificates with it
            runbook_url: {{ $runbook }}#concordatauthorityexpires
        {{- end }}
        {{- if include "concordat.followsPods" . }}
        - alert: ConcordatPodsUnknown
          expr: max by (job, group) (concordat_pods_unknown{{ $job }}) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A node cannot read the number of pods from Kubernetes; scaling down now could stop the Concordat cluster
            runbook_url: {{ $runbook }}#concordatpodsunknown
        {{- end }}
        - alert: ConcordatLeaderChangesOften
          expr: max by (job, group) (increase(concordat_raft_leader_changes_total{{ $job }}[15m])) > 5
          labels: {severity: warning}
          annotations:
            summary: The leader changes often; look for a slow disk or pauses
            runbook_url: {{ $runbook }}#concordatleaderchangesoften
        - alert: ConcordatOverloaded
          expr: sum by (job, group, reason) (rate(concordat_requests_refused_total{{ $job }}[5m])) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Clients have been refused for five minutes; the label reason names the limit
            runbook_url: {{ $runbook }}#concordatoverloaded
        - alert: ConcordatDiskFull
          expr: min by (job, group) (concordat_disk_free_bytes{{ $job }}) < 500e6
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: A node's disk has less than 500 MB left; when it is full, the node accepts no new work
            runbook_url: {{ $runbook }}#concordatdiskfull
        - alert: ConcordatShortMemory
          expr: min by (job, group) (concordat_xid_memory_seconds{{ $job }}) < 86400
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Transaction ids expire within a day, so a late retry may not get its original outcome
            runbook_url: {{ $runbook }}#concordatshortmemory
        - alert: ConcordatClocksApart
          expr: max by (job, group) (abs(concordat_clock_seconds{{ $job }} - timestamp(concordat_clock_seconds{{ $job }}))) > 5
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The clock of a node and that of Prometheus are more than five seconds apart
            runbook_url: {{ $runbook }}#concordatclocksapart
{{- end }}
{{- range include "concordat.relays" . | fromYamlArray }}
{{- /* scripts/alert-rules knows the values of a relay as .Values.relay, and omits lines that begin with an action. */}}
{{- $_ := set . "Values" (dict "relay" .relay) }}
{{- $pod := printf "{namespace=%q,pod=~\"%s-[^-]+-[^-]+\"}" $.Release.Namespace .name }}
{{- $runbook := $.Values.metrics.prometheusRule.relayRunbookUrl }}
    - name: concordat-relay
      {{- trimPrefix "relay" .component }}
      rules:
        - alert: ConcordatRelayPublishesNothing
          expr: |-
            sum by (job, group) (concordat_outbox_buckets_owned{{ $pod }}) == 0
            or max by (job, group) (up{{ $pod }} and on (job, instance) last_over_time(concordat_outbox_buckets_owned{{ $pod }}[7d])) == 0
            or on () absent(concordat_outbox_buckets_owned{{ $pod }})
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: No relay has owned a bucket for a minute; messages wait in the outbox
            runbook_url: {{ $runbook }}#the-lag-grows
        - alert: ConcordatRelayNotReady
          expr: min by (job, group) (concordat_outbox_ready{{ $pod }}) == 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: A relay has not been ready for five minutes; its /readyz and `concordat outbox status` say why
            runbook_url: {{ $runbook }}#health
        - alert: ConcordatRelayCertificateExpires
          expr: min by (job, group, use) (concordat_outbox_certificate_days{{ $pod }}) < 14
          labels: {severity: warning}
          annotations:
            summary: A relay's certificate expires within two weeks
            runbook_url: {{ $runbook }}#health
        - alert: ConcordatOutboxLags
          expr: max by (job, group) (concordat_outbox_oldest_seconds{{ $pod }}) > {{ .Values.relay.lagAlertSeconds }}
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: The oldest message has waited in the outbox for longer than {{ .Values.relay.lagAlertSeconds }} s
            runbook_url: {{ $runbook }}#the-lag-grows
        - alert: ConcordatOutboxKeyParked
          expr: max by (job, group) (concordat_outbox_parked{{ $pod }}) > 0
          labels: {severity: warning}
          annotations:
            summary: Kafka refused a message; its key waits for an operator
            runbook_url: {{ $runbook }}#a-key-is-parked
        - alert: ConcordatOutboxRowDead
          expr: max by (job, group) (concordat_outbox_dead{{ $pod }}) > 0
          labels: {severity: warning}
          annotations:
            summary: A message was set aside unpublished and waits for an operator
            runbook_url: {{ $runbook }}#a-row-is-dead
        - alert: ConcordatOutboxPollSlow
          expr: max by (job, group) (concordat_outbox_last_poll_seconds{{ $pod }}) > 0.01
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Polls of the outbox are slow; look for a transaction that holds vacuum back
            runbook_url: {{ $runbook }}#the-lag-grows
{{- end }}
{{- end }}
