# Two groups and the relays of two databases, watched by one Prometheus. One of each is well; the other one's alert fires and names it.
# From minute 5 on nobody leads in the group "orders", from minute 5 on all nodes of "stock" are down.
rule_files: [../../../docs/operating/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="concordat", group="well", instance="a1"}', values: '1x30'}
      - {series: 'concordat_serving{job="concordat", group="well", instance="a1"}', values: '1x30'}
      - {series: 'concordat_raft_peer_connected{job="concordat", group="well", instance="a1", peer="2"}', values: '1x30'}
      - {series: 'up{job="concordat", group="orders", instance="b1"}', values: '1x30'}
      - {series: 'concordat_serving{job="concordat", group="orders", instance="b1"}', values: '1x5 0x25'}
      - {series: 'concordat_raft_peer_connected{job="concordat", group="orders", instance="b1", peer="2"}', values: '1x5 0x25'}
      - {series: 'up{job="stock", instance="c1"}', values: '1x5 0x25'}
      - {series: 'concordat_serving{job="stock", instance="c1"}', values: '1x5 stale'}
      - {series: 'up{job="relays", group="well", instance="d1"}', values: '1x30'}
      - {series: 'concordat_outbox_buckets_owned{job="relays", group="well", instance="d1"}', values: '64x30'}
      - {series: 'concordat_outbox_ready{job="relays", group="well", instance="d1"}', values: '1x30'}
      - {series: 'up{job="relays", group="orders", instance="e1"}', values: '1x30'}
      - {series: 'concordat_outbox_buckets_owned{job="relays", group="orders", instance="e1"}', values: '64x5 0x25'}
      - {series: 'concordat_outbox_ready{job="relays", group="orders", instance="e1"}', values: '1x5 0x25'}
    alert_rule_test:
      - {eval_time: 4m, alertname: ConcordatNobodyServes, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatNobodyServes
        exp_alerts:
          - exp_labels: {severity: critical, job: concordat, group: orders}
            exp_annotations: {summary: No leader has served for a minute; participants stay prepared}
          - exp_labels: {severity: critical, job: stock}
            exp_annotations: {summary: No leader has served for a minute; participants stay prepared}
      - eval_time: 20m
        alertname: ConcordatNodeUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: concordat, group: orders, peer: "2"}
            exp_annotations: {summary: No other node has reached this one for five minutes; one more loss may leave no majority}
      - eval_time: 20m
        alertname: ConcordatRelayPublishesNothing
        exp_alerts:
          - exp_labels: {severity: critical, job: relays, group: orders}
            exp_annotations: {summary: No relay has owned a bucket for a minute; messages wait in the outbox}
      - eval_time: 20m
        alertname: ConcordatRelayNotReady
        exp_alerts:
          - exp_labels: {severity: critical, job: relays, group: orders}
            exp_annotations: {summary: A relay has not been ready for five minutes; its /readyz and `concordat outbox status` say why}
  # From minute 5 on: n2 is not ready and stores nothing, n3 has lost its data directory and the way to the leader, n4 is down.
  # Under load n3 always lacks a few entries, and n5 falls far behind.
  - interval: 1m
    input_series:
      - {series: 'up{job="c", instance="n1"}', values: '1x30'}
      - {series: 'concordat_serving{job="c", instance="n1"}', values: '1x30'}
      - {series: 'concordat_disk_free_bytes{job="c", instance="n1"}', values: '1e10x30'}
      - {series: 'up{job="c", instance="n3"}', values: '1x30'}
      - {series: 'concordat_serving{job="c", instance="n3"}', values: '0x30'}
      - {series: 'concordat_disk_free_bytes{job="c", instance="n3"}', values: '1e10x5 stale'}
      - {series: 'up{job="c", instance="n4"}', values: '1x5 0x25'}
      - {series: 'concordat_serving{job="c", instance="n4"}', values: '0x5 stale'}
      - {series: 'concordat_disk_free_bytes{job="c", instance="n4"}', values: '1e10x5 stale'}
      - {series: 'concordat_ready{job="c", instance="n1"}', values: '1x30'}
      - {series: 'concordat_ready{job="c", instance="n2"}', values: '1x5 0x25'}
      - {series: 'concordat_leader_unreachable{job="c", instance="n1"}', values: '0x30'}
      - {series: 'concordat_leader_unreachable{job="c", instance="n3"}', values: '0x5 1x25'}
      - {series: 'concordat_raft_peer_lag_entries{job="c", instance="n1", peer="2"}', values: '0x5 3x25'}
      - {series: 'concordat_raft_peer_match_index{job="c", instance="n1", peer="2"}', values: '7x30'}
      - {series: 'concordat_raft_peer_connected{job="c", instance="n1", peer="2"}', values: '1x30'}
      - {series: 'concordat_raft_peer_lag_entries{job="c", instance="n1", peer="3"}', values: '3x30'}
      - {series: 'concordat_raft_peer_match_index{job="c", instance="n1", peer="3"}', values: '0+100x30'}
      - {series: 'concordat_raft_peer_connected{job="c", instance="n1", peer="3"}', values: '1x30'}
      - {series: 'concordat_raft_peer_lag_entries{job="c", instance="n1", peer="4"}', values: '0x5 3x25'}
      - {series: 'concordat_raft_peer_match_index{job="c", instance="n1", peer="4"}', values: '7x30'}
      - {series: 'concordat_raft_peer_connected{job="c", instance="n1", peer="4"}', values: '1x5 0x25'}
      - {series: 'concordat_raft_peer_lag_entries{job="c", instance="n1", peer="5"}', values: '0x5 20000x25'}
      - {series: 'concordat_raft_peer_match_index{job="c", instance="n1", peer="5"}', values: '0+100x30'}
      - {series: 'concordat_raft_peer_connected{job="c", instance="n1", peer="5"}', values: '1x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ConcordatNodeNotReady, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatNodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: n2}
            exp_annotations: {summary: "A node has not been ready for five minutes; its /readyz says why"}
      - {eval_time: 5m, alertname: ConcordatNodeLags, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatNodeLags
        exp_alerts:
          - exp_labels: {severity: warning, job: c, peer: "2"}
            exp_annotations: {summary: "A member has been far behind the leader, or has stored nothing, for five minutes"}
          - exp_labels: {severity: warning, job: c, peer: "5"}
            exp_annotations: {summary: "A member has been far behind the leader, or has stored nothing, for five minutes"}
      - {eval_time: 5m, alertname: ConcordatLeaderUnreachable, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatLeaderUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, job: c, instance: n3}
            exp_annotations: {summary: "A follower cannot reach the API of its leader and refuses its clients"}
      - {eval_time: 5m, alertname: ConcordatMetricsMissing, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatMetricsMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: n3}
            exp_annotations: {summary: "A node is down or cannot measure its data directory; its other alerts cannot fire"}
          - exp_labels: {severity: warning, job: c, instance: n4}
            exp_annotations: {summary: "A node is down or cannot measure its data directory; its other alerts cannot fire"}
      - {eval_time: 5m, alertname: ConcordatNodeUnreachable, exp_alerts: []}
      - eval_time: 20m
        alertname: ConcordatNodeUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: c, peer: "4"}
            exp_annotations: {summary: "No other node has reached this one for five minutes; one more loss may leave no majority"}
  # Nothing is watched at all: one alert, not one for each cause.
  - interval: 1m
    input_series:
      - {series: 'up{job="other", instance="x"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ConcordatNobodyServes
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: No leader has served for a minute; participants stay prepared}
  # One replica's clean-up does not finish.
  - interval: 1m
    input_series:
      - {series: 'concordat_clean_up_behind_seconds{job="s", instance="a"}', values: '3400+60x10'}
      - {series: 'concordat_clean_up_behind_seconds{job="s", instance="b"}', values: '0x10'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ConcordatCleanUpBehind, exp_alerts: []}
      - eval_time: 5m
        alertname: ConcordatCleanUpBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: s}
            exp_annotations: {summary: "A service's clean-up of old rows has not finished for an hour, so its tables may grow"}
  # One consumer is blocked, one has parked a record, and one has lost offsets.
  - interval: 1m
    input_series:
      - {series: 'concordat_inbox_blocked_seconds{job="s", consumer="a"}', values: '0+60x10'}
      - {series: 'concordat_inbox_blocked_seconds{job="s", consumer="b"}', values: '0x10'}
      - {series: 'concordat_inbox_blocked_seconds{job="s", consumer="c"}', values: '0x10'}
      - {series: 'concordat_inbox_parked_records{job="s", consumer="a"}', values: '0x10'}
      - {series: 'concordat_inbox_parked_records{job="s", consumer="b"}', values: '1x10'}
      - {series: 'concordat_inbox_parked_records{job="s", consumer="c"}', values: '0x10'}
      - {series: 'concordat_inbox_lost_offsets{job="s", consumer="a"}', values: '0x10'}
      - {series: 'concordat_inbox_lost_offsets{job="s", consumer="b"}', values: '0x10'}
      - {series: 'concordat_inbox_lost_offsets{job="s", consumer="c"}', values: '7x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: ConcordatConsumerBlocked, exp_alerts: []}
      - eval_time: 7m
        alertname: ConcordatConsumerBlocked
        exp_alerts:
          - exp_labels: {severity: critical, job: s, consumer: a}
            exp_annotations: {summary: "A consumer has failed at one offset for five minutes, and the later records of that partition wait"}
      - eval_time: 7m
        alertname: ConcordatRecordsNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: s, consumer: b}
            exp_annotations: {summary: "A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them"}
          - exp_labels: {severity: warning, job: s, consumer: c}
            exp_annotations: {summary: "A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them"}
  # The counter of a appears with its first conflict, that of b rises after an hour, and that of c stays at 0.
  - interval: 1m
    input_series:
      - {series: 'concordat_inbox_id_conflicts_total{job="s", consumer="a"}', values: '_ _ 1x80'}
      - {series: 'concordat_inbox_id_conflicts_total{job="s", consumer="b"}', values: '0x65 2x15'}
      - {series: 'concordat_inbox_id_conflicts_total{job="s", consumer="c"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ConcordatRecordsNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: s, consumer: a}
            exp_annotations: {summary: "A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them"}
      - eval_time: 70m
        alertname: ConcordatRecordsNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: s, consumer: b}
            exp_annotations: {summary: "A consumer has parked records or skipped different records with one id, or Kafka has deleted records before it read them"}
  # The service a is in trouble. The service b restarts once, and c has a library without facts.
  - interval: 1m
    input_series:
      - {series: 'concordat_participant_abort_ratio{job="s", participant="a"}', values: '0.2x10'}
      - {series: 'concordat_participant_abort_ratio{job="s", participant="b"}', values: '0 1 1 0x7'}
      - {series: 'concordat_check_findings{job="s", guarantee="transactions-commit", condition="no-facts", subject="a"}', values: '1x10'}
      - {series: 'concordat_check_findings{job="s", guarantee="transactions-commit", condition="no-facts", subject="b"}', values: '_ 1x5'}
      - {series: 'concordat_check_findings{job="s", guarantee="one-outcome", condition="no-facts", subject="c"}', values: '1x10'}
      - {series: 'concordat_check_findings{job="s", guarantee="transactions-commit", condition="certificate-expires", subject="a"}', values: '1x10'}
      - {series: 'concordat_outbox_certificate_days{job="s", use="http"}', values: '300x10'}
      - {series: 'concordat_outbox_certificate_days{job="s", use="kafka"}', values: '13x10'}
    alert_rule_test:
      - eval_time: 2m
        alertname: ConcordatTransactionsAbort
        exp_alerts:
          - exp_labels: {severity: critical, job: s, participant: a}
            exp_annotations: {summary: "A fifth or more of this participant's transactions abort there by a lock conflict or a deadline"}
      - eval_time: 6m
        alertname: ConcordatServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, job: s, subject: a}
            exp_annotations: {summary: "This service has not answered the leader's checks for six minutes"}
      - eval_time: 1m
        alertname: ConcordatCertificateDue
        exp_alerts:
          - exp_labels: {severity: warning, job: s, subject: a}
            exp_annotations: {summary: "The certificate of this service expires soon; concordat check has the remedy"}
      - eval_time: 1m
        alertname: ConcordatRelayCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: s, use: kafka}
            exp_annotations: {summary: "A relay's certificate expires within two weeks"}
