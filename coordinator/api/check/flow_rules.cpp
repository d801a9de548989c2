// The rules of the guarantee transactions-commit, which the console's banner also shows.

#include "coordinator/api/check/rules.hpp"

#include <fmt/format.h>

namespace concordat::api::check {
namespace {

/// The alert ConcordatTransactionsAbort has the same number.
constexpr double high_abort_ratio = 0.2;
constexpr std::chrono::seconds slow_answer{1};
constexpr const char* look_for_locks =
    "Look for a long transaction or a slow statement in its database, as \"Transactions abort or "
    "are slow\" in docs/operating/trouble.md shows. If it is overloaded, concordat participant get "
    "NAME shows by whom";

void judge_work(const std::string& name, const core::WorkCounts& work, Report& report) {
    if (work.abort_ratio() >= high_abort_ratio) {
        report.add(
            Guarantee::transactions_commit,
            {Condition::many_aborts,
             Verdict::fails,
             {name},
             fmt::format(
                 "of its {} transactions within two minutes, {} aborted by a lock conflict there, "
                 "and {} waited for it until their deadline",
                 work.decided, work.conflicts, work.deadlines),
             work.conflicts >= work.deadlines
                 ? look_for_locks
                 : "Start it and its database, or find what delays it. Its last error is in "
                   "concordat participant list --health, and its load in concordat participant get "
                   "NAME"});
    }
    if (work.latency() >= slow_answer) {
        report.advise(Condition::slow_service, {name},
                      fmt::format("it takes {} ms on average to answer a prepare or a step",
                                  work.latency().count()),
                      look_for_locks);
    }
}

/// A job that thrives keeps the participant's ratio low, even if all orders fail.
void judge_each_flow(const std::string& name, const core::ParticipantHealth& health,
                     Report& report) {
    for (const core::FlowHealth& flow : health.flows) {
        const core::WorkCounts& work = flow.recent;
        if (work.abort_ratio() >= high_abort_ratio &&
            health.recent.abort_ratio() < high_abort_ratio) {
            report.advise(
                Condition::flow_aborts, {name},
                fmt::format("of {} similar transactions of {} within two minutes, {} aborted by a "
                            "lock conflict there or at their deadline",
                            work.decided,
                            flow.caller.empty() ? "one caller" : "the caller " + flow.caller,
                            work.conflicts + work.deadlines),
                "See which flows fill the service with concordat participant get NAME");
        }
    }
}

void judge_availability(const Observations& seen, const Service& service, Report& report) {
    if (!service.facts || !service.facts->database) {
        const Silence& why =
            service.facts ? service.facts->database.error() : service.facts.error();
        for (const auto& [name, definition] : service.participants) {
            if (why.is_outage && !definition.paused) {
                report.add(
                    Guarantee::transactions_commit,
                    {Condition::no_facts, Verdict::unknown, {name.value()}, why.cause, why.remedy});
            }
        }
    }
    if (service.certificate && service.certificate->ends_soon()) {
        const auto left =
            std::chrono::floor<std::chrono::seconds>(service.certificate->end - seen.at);
        report.add(Guarantee::transactions_commit,
                   {Condition::certificate_expires, Verdict::fails, service.names(),
                    "the certificate that it presents expires in " + rough(left),
                    "Renew its files. Then restart the service, unless it is written in C++"});
    }
}

} // namespace

void judge_flow(const Observations& seen, Report& report) {
    for (const Service& service : seen.services) {
        judge_availability(seen, service, report);
    }
    for (const auto& [name, definition] : seen.registry.items) {
        if (const auto health = seen.registry.health.find(name);
            health != seen.registry.health.end()) {
            judge_work(name.value(), health->second.recent, report);
            judge_each_flow(name.value(), health->second, report);
        }
    }
    for (const auto& [id, facts] : seen.nodes) {
        if (facts && facts->certificate_expires) {
            report.add(Guarantee::transactions_commit,
                       {Condition::certificate_expires,
                        Verdict::fails,
                        {fmt::format("node {}", id.value())},
                        "its certificate expires within two weeks",
                        "Renew tls.certificate_file. The node loads it without a restart"});
        }
    }
}

} // namespace concordat::api::check
