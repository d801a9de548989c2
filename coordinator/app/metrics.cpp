#include "coordinator/app/metrics.hpp"

#include "coordinator/core/transactions/views.hpp"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <utility>

namespace concordat::app {

namespace {

using Labels = std::vector<prometheus::ClientMetric::Label>;

/// Collects families in the order in which they are added.
class Exposition {
public:
    void family(const char* name, const char* help, prometheus::MetricType type) {
        families_.push_back({name, help, type, {}});
    }
    void value(double value, Labels labels = {}) {
        prometheus::ClientMetric metric;
        metric.label = std::move(labels);
        if (families_.back().type == prometheus::MetricType::Counter) {
            metric.counter.value = value;
        } else {
            metric.gauge.value = value;
        }
        families_.back().metric.push_back(std::move(metric));
    }
    void counter(const char* name, const char* help, std::uint64_t count) {
        family(name, help, prometheus::MetricType::Counter);
        value(static_cast<double>(count));
    }
    void gauge(const char* name, const char* help, std::uint64_t level) {
        family(name, help, prometheus::MetricType::Gauge);
        value(static_cast<double>(level));
    }
    void times(const core::DurationHistogram& times, Labels labels = {}) {
        using Seconds = std::chrono::duration<double>;
        prometheus::ClientMetric metric;
        metric.label = std::move(labels);
        std::uint64_t count = 0;
        for (std::size_t range = 0; range < times.counts.size(); ++range) {
            count += times.counts[range];
            const double limit = range < times.limits.size()
                                     ? Seconds(times.limits[range]).count()
                                     : std::numeric_limits<double>::infinity();
            metric.histogram.bucket.push_back({count, limit});
        }
        metric.histogram.sample_count = count;
        metric.histogram.sample_sum = Seconds(times.sum).count();
        families_.back().metric.push_back(std::move(metric));
    }
    [[nodiscard]] std::string text() const {
        return prometheus::TextSerializer().Serialize(families_);
    }

private:
    std::vector<prometheus::MetricFamily> families_;
};

/// Passes on what was counted for each word of a kind, and the word as labels have it.
template <class Word, class Figure, std::size_t size, class Show>
void for_each(const Figure (&figures)[size], const Show& show) {
    static_assert(size == vocabulary::all<Word>.size());
    for (const Word word : vocabulary::all<Word>) {
        std::string label(name_of(word));
        std::replace(label.begin(), label.end(), '-', '_');
        show(label, figures[static_cast<std::size_t>(word)]);
    }
}

void add_saga_steps(Exposition& out, const core::CoordinatorFigures& figures) {
    out.family("concordat_saga_steps_total", "Steps of sagas, by how they ended.",
               prometheus::MetricType::Counter);
    for_each<core::StepEnd>(figures.steps, [&](const auto& end, std::uint64_t steps) {
        out.value(static_cast<double>(steps), {{"end", end}});
    });
    out.gauge("concordat_saga_steps_needing_help",
              "Steps and undos that participants refuse after the decision, steps with a result "
              "that cannot be used, and steps in doubt: each needs a person.",
              figures.steps_needing_help);
    out.gauge("concordat_saga_steps_in_doubt",
              "Calls of plain services whose outcome only an operator can tell, or is overdue.",
              figures.steps_in_doubt);
}

void add_transactions(Exposition& out, const core::CoordinatorFigures& figures) {
    out.family("concordat_transactions_started_total", "Transactions begun on this leader.",
               prometheus::MetricType::Counter);
    for_each<core::Protocol>(figures.started, [&](const auto& protocol, std::uint64_t started) {
        out.value(static_cast<double>(started), {{"protocol", protocol}});
    });
    out.family("concordat_transactions_decided_total", "Decisions, by protocol and outcome.",
               prometheus::MetricType::Counter);
    for_each<core::Protocol>(figures.decided, [&](const auto& protocol, const auto& outcomes) {
        for_each<core::Outcome>(outcomes, [&](const auto& outcome, std::uint64_t decided) {
            out.value(static_cast<double>(decided), {{"protocol", protocol}, {"outcome", outcome}});
        });
    });
    out.family("concordat_decisions_by_reason_total", "Decisions, by their reason.",
               prometheus::MetricType::Counter);
    for_each<core::DecisionReason>(
        figures.decided_by_reason, [&](const auto& reason, std::uint64_t decided) {
            out.value(static_cast<double>(decided), {{"reason", reason}});
        });
    out.family("concordat_participant_aborts_total",
               "Transactions aborted because a participant refused, or did not vote in time.",
               prometheus::MetricType::Counter);
    for (const auto& [participant, aborts] : figures.aborts) {
        const auto count = [&out, &name = participant.value()](std::uint64_t number,
                                                               core::DecisionReason reason) {
            out.value(static_cast<double>(number),
                      {{"participant", name}, {"reason", std::string(name_of(reason))}});
        };
        count(aborts.refused, core::DecisionReason::participant_refused);
        count(aborts.silent, core::DecisionReason::deadline_passed);
    }
    out.family("concordat_decision_duration_seconds",
               "Time from a request to its decision, by protocol.",
               prometheus::MetricType::Histogram);
    for_each<core::Protocol>(figures.decision_times, [&](const auto& protocol, const auto& times) {
        out.times(times, {{"protocol", protocol}});
    });
    out.gauge("concordat_transactions_in_flight", "Transactions that are not finished.",
              figures.in_flight);
    out.gauge("concordat_transactions_undecided", "Transactions without a decision.",
              figures.undecided);
    out.gauge("concordat_transactions_pending_bytes",
              "Memory of unfinished transactions, sessions and claims, as the leader counts it.",
              figures.pending_bytes);
    out.gauge("concordat_transactions_undelivered",
              "Decided transactions with acknowledgements missing.", figures.undelivered);
    out.gauge("concordat_transactions_needing_attention",
              "Unfinished transactions older than transactions.attention_after, and long waits.",
              figures.needing_attention);
    out.family("concordat_xid_memory_seconds",
               "How far back the group recognises a repeated request; +Inf until it forgets one.",
               prometheus::MetricType::Gauge);
    out.value(figures.xid_memory ? std::chrono::duration<double>(*figures.xid_memory).count()
                                 : std::numeric_limits<double>::infinity(),
              {});
    add_saga_steps(out, figures);
    out.gauge("concordat_sessions", "Open sessions.", figures.sessions);
    out.family("concordat_claims", "Claims of locks, held or waiting.",
               prometheus::MetricType::Gauge);
    out.value(static_cast<double>(figures.claims_held), {{"state", "held"}});
    out.value(static_cast<double>(figures.claims_waiting), {{"state", "waiting"}});
    out.counter("concordat_sessions_expired_total", "Sessions that were not renewed in time.",
                figures.sessions_expired);
    out.counter("concordat_heuristic_alarms_total",
                "Commits a participant refused or lost; each needs a person.",
                figures.heuristic_alarms);
}

void add_cuts_and_losses(Exposition& out, const core::CoordinatorFigures& figures) {
    out.family("concordat_cuts_total", "Cuts, by result.", prometheus::MetricType::Counter);
    out.value(static_cast<double>(figures.cuts.confirmed), {{"result", "confirmed"}});
    out.value(static_cast<double>(figures.cuts.broken), {{"result", "broken"}});
    out.value(static_cast<double>(figures.cuts.refused), {{"result", "refused"}});
    out.family("concordat_cut_held_seconds_total", "Time for which cuts have held commits.",
               prometheus::MetricType::Counter);
    out.value(std::chrono::duration<double>(figures.cuts.held).count(), {});
    out.family("concordat_lost_commits", "Commits that a participant no longer has.",
               prometheus::MetricType::Gauge);
    for (const auto& [participant, lost] : figures.lost_commits) {
        out.value(static_cast<double>(lost), {{"participant", participant.value()}});
    }
}

void add_guarantees(Exposition& out, const api::check::Report& report) {
    out.family("concordat_guarantee_holds",
               "0 if the leader's last check found that the guarantee fails or is unknown.",
               prometheus::MetricType::Gauge);
    for (const auto guarantee : vocabulary::all<api::check::Guarantee>) {
        out.value(report.line(guarantee).verdict() <= api::check::Verdict::accepted ? 1 : 0,
                  {{"guarantee", std::string(vocabulary::name_of(guarantee))}});
    }
    out.family("concordat_check_findings",
               "1 for each participant or node that the leader's last check has named.",
               prometheus::MetricType::Gauge);
    for (const auto guarantee : vocabulary::all<api::check::Guarantee>) {
        for (const auto& [condition, subject] : report.line(guarantee).named()) {
            out.value(1, {{"guarantee", std::string(vocabulary::name_of(guarantee))},
                          {"condition", std::string(vocabulary::name_of(condition))},
                          {"subject", subject}});
        }
    }
}

void add_calls(Exposition& out, const NodeFigures& figures) {
    const auto& core = figures.transactions;
    out.family(
        "concordat_participant_abort_ratio",
        "Share of a participant's recent transactions that it aborted by conflict or deadline.",
        prometheus::MetricType::Gauge);
    for (const auto& [participant, aborts] : core.aborts) {
        out.value(aborts.recent_ratio, {{"participant", participant.value()}});
    }
    out.family("concordat_branch_calls_total", "Calls to participants, by operation.",
               prometheus::MetricType::Counter);
    const auto by_operation = [&out](const std::string& operation, std::uint64_t calls) {
        out.value(static_cast<double>(calls), {{"operation", operation}});
    };
    for_each<core::Operation>(core.calls, by_operation);
    out.family("concordat_branch_retries_total", "Repeated calls, by operation.",
               prometheus::MetricType::Counter);
    for_each<core::Operation>(core.retries, by_operation);
    out.counter("concordat_prepared_in_order_total",
                "Transactions prepared in order, because of transactions.prepare_in_order or "
                "earlier lock conflicts.",
                core.prepared_in_order);
    out.gauge("concordat_transactions_waiting_for_room",
              "Transactions whose first prepare waits until all their participants have room.",
              core.waiting_for_room);
    out.counter("concordat_late_answers_total", "Answers to attempts no longer current, dropped.",
                core.late_answers_dropped);
    out.gauge("concordat_branch_calls_queued", "Calls waiting for a participant's free slot.",
              core.queued_calls);
    out.counter("concordat_participant_requests_total", "HTTP requests sent to participants.",
                figures.calls.requests);
    out.family("concordat_participant_request_duration_seconds",
               "Time until a participant answered, or did not, by participant.",
               prometheus::MetricType::Histogram);
    for (const auto& [name, participant] : figures.calls.participants) {
        out.times(participant.times, {{"participant", name}});
    }
    out.family("concordat_participant_requests_unanswered_total",
               "Requests without a usable answer, by participant.",
               prometheus::MetricType::Counter);
    for (const auto& [name, participant] : figures.calls.participants) {
        out.value(static_cast<double>(participant.without_answer), {{"participant", name}});
    }
    out.counter("concordat_batched_operations_total", "Operations that travelled in a batch.",
                figures.calls.batched_operations);
    out.counter("concordat_unknown_results_total", "Calls whose effect stayed unknown.",
                figures.calls.unknown_results);
    out.counter("concordat_breaker_rejections_total", "Calls held back by an open breaker.",
                figures.calls.breaker_rejections);
}

void add_members(Exposition& out, const std::vector<log::MemberHealth>& members) {
    const auto label = [](const log::MemberHealth& member) {
        return Labels{{"peer", std::to_string(member.id.value())}};
    };
    out.family("concordat_raft_peer_connected", "1 while messages of this node reach the peer.",
               prometheus::MetricType::Gauge);
    for (const log::MemberHealth& member : members) {
        out.value(member.connected ? 1 : 0, label(member));
    }
    out.family("concordat_raft_peer_last_contact_seconds",
               "Since the peer's last word; of all peers on the leader, of the leader elsewhere.",
               prometheus::MetricType::Gauge);
    for (const log::MemberHealth& member : members) {
        if (member.silence) {
            out.value(std::chrono::duration<double>(*member.silence).count(), label(member));
        }
    }
    out.family("concordat_raft_peer_lag_entries",
               "Log entries that the peer is not known to have; leader only.",
               prometheus::MetricType::Gauge);
    for (const log::MemberHealth& member : members) {
        if (member.lag) {
            out.value(static_cast<double>(*member.lag), label(member));
        }
    }
}

void add_log(Exposition& out, const log::Status& status, bool serving) {
    out.counter("concordat_log_fsyncs_total", "fdatasync and fsync calls of the decision log.",
                status.fsyncs);
    out.family("concordat_log_sync_duration_seconds",
               "Time of each fsync that an append waited for.", prometheus::MetricType::Histogram);
    out.times(status.sync_times);
    out.counter("concordat_log_written_bytes_total", "Bytes written by the decision log.",
                status.bytes_written);
    out.counter("concordat_raft_leader_changes_total", "Leader changes seen by this node.",
                status.leader_changes);
    out.gauge("concordat_raft_term", "Current Raft term.", status.term);
    out.gauge("concordat_raft_is_leader", "1 on the leader.", status.role == log::Role::leader);
    out.gauge("concordat_serving", "1 on a leader whose epoch entry is applied.", serving);
    out.gauge("concordat_raft_last_index", "Last log index on this node.",
              status.last_index.value());
    out.gauge("concordat_raft_commit_index", "Highest committed log index known here.",
              status.commit_index.value());
    out.gauge("concordat_raft_applied_index", "Highest applied log index.",
              status.applied_index.value());
    out.gauge("concordat_snapshot_index", "Log index of the newest snapshot.",
              status.snapshot_index.value());
    out.family("concordat_raft_peer_match_index", "Highest index known on a peer; leader only.",
               prometheus::MetricType::Gauge);
    for (const auto& [peer, index] : status.peers) {
        out.value(static_cast<double>(index.value()), {{"peer", std::to_string(peer.value())}});
    }
    add_members(out, status.members);
}

void add_server(Exposition& out, const NodeFigures& figures) {
    out.counter("concordat_http_requests_total", "Requests received by the API.",
                figures.server.requests);
    out.counter("concordat_http_protocol_errors_total", "Requests refused before routing.",
                figures.server.protocol_errors);
    out.counter("concordat_http_timeouts_total", "Connections closed by a time-out.",
                figures.server.timeouts);
    out.gauge("concordat_http_connections", "Open connections.", figures.server.connections_open);
    out.counter("concordat_http_connections_refused_total", "Connections refused by a limit.",
                figures.server.connections_refused);
    out.gauge("concordat_queue_depth", "Requests waiting for the core.", figures.queued_requests);
    out.gauge("concordat_queue_limit", "Most requests that may wait for the core.",
              figures.queue_limit);
    out.counter("concordat_queue_rejections_total", "Requests answered 503 overloaded.",
                figures.rejected_requests);
    out.gauge("concordat_requests_waiting", "Requests waiting for a decision or a read.",
              figures.transactions.waiting_requests);
    out.gauge("concordat_forwarded_requests",
              "Requests that another node is answering, or will when it is their turn.",
              figures.forwarded_requests);
    out.gauge("concordat_event_streams", "Open streams of events.", figures.event_streams);
    out.counter("concordat_stderr_lines_dropped_total",
                "Lines of the program's log that nobody read in time.", figures.dropped_log_lines);
    if (figures.free_disk_bytes) {
        out.gauge("concordat_disk_free_bytes", "Room on the disk of the data directory.",
                  *figures.free_disk_bytes);
    }
    out.family("concordat_clock_seconds", "This node's clock, in seconds since 1970.",
               prometheus::MetricType::Gauge);
    out.value(
        std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count());
    out.family("concordat_build_info", "1, with the version as a label.",
               prometheus::MetricType::Gauge);
    out.value(1, {{"version", figures.version}});
}

void add_health(Exposition& out, const NodeFigures& figures) {
    out.gauge("concordat_ready", "1 while /readyz answers 200.", figures.is_ready ? 1 : 0);
    out.gauge("concordat_healthy", "1 while /healthz answers 200.", figures.is_healthy ? 1 : 0);
    out.gauge("concordat_leader_unreachable",
              "1 while this follower cannot reach the API of its leader.",
              figures.is_leader_unreachable ? 1 : 0);
}

void add_process(Exposition& out, const NodeFigures& figures) {
    out.gauge("concordat_io_threads", "Threads for HTTP.", figures.io_threads);
    if (figures.memory) {
        out.gauge("concordat_memory_allocated_bytes", "Memory that the node uses.",
                  figures.memory->allocated_bytes);
        out.gauge("concordat_memory_resident_bytes",
                  "Memory that the allocator has taken from the system.",
                  figures.memory->resident_bytes);
    }
}

void add_certificates(Exposition& out, const transport::TlsContext& tls) {
    if (const auto expiry = tls.expiry()) {
        using Days = std::chrono::duration<double, std::chrono::days::period>;
        out.family("concordat_tls_certificate_days", "Until this node's certificate expires.",
                   prometheus::MetricType::Gauge);
        out.value(Days(*expiry - transport::TlsContext::Clock::now()).count());
    }
    if (const auto expiry = tls.authority_expiry()) {
        using Days = std::chrono::duration<double, std::chrono::days::period>;
        out.family(
            "concordat_tls_authority_days",
            "Until the first of the authorities expires that signed this node's certificate.",
            prometheus::MetricType::Gauge);
        out.value(Days(*expiry - transport::TlsContext::Clock::now()).count());
    }
    out.gauge("concordat_tls_files_refused",
              "1 while changed certificate files cannot be used and the old ones stay in force.",
              tls.problem().empty() ? 0 : 1);
}

} // namespace

std::string render_metrics(const NodeFigures& figures) {
    Exposition out;
    add_transactions(out, figures.transactions);
    add_calls(out, figures);
    add_cuts_and_losses(out, figures.transactions);
    add_log(out, figures.log, figures.serving);
    add_server(out, figures);
    add_health(out, figures);
    add_process(out, figures);
    out.gauge("concordat_credential_files_refused",
              "Files with callers, the group's secret or headers that cannot be used.",
              figures.refused_files);
    if (figures.pods_unknown) {
        out.gauge("concordat_pods_unknown",
                  "1 while the Kubernetes API server does not tell this node the number of pods.",
                  *figures.pods_unknown ? 1 : 0);
    }
    if (figures.check) {
        add_guarantees(out, *figures.check);
    }
    if (figures.tls) {
        add_certificates(out, *figures.tls);
    }
    return out.text();
}

} // namespace concordat::app
