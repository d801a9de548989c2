// The rules that give advice. They find risks that an operator may have chosen, and that break no
// guarantee by themselves.

#include "coordinator/api/check/rules.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <map>

namespace concordat::api::check {
namespace {

void advise_on_names(const core::ParticipantsReply& registry, Report& report) {
    for (const auto& [name, definition] : registry.items) {
        if (!definition.pinned && definition.database != core::DatabaseId{}) {
            report.advise(
                Condition::not_pinned, {name.value()},
                "a service with another database can take this name while the service is down",
                "concordat participant pin " + name.value());
        }
        if (definition.plain && !definition.plain->action.has_result) {
            report.advise(Condition::keeps_whole_answers, {name.value()},
                          "the cluster keeps each whole answer of this external API, with any "
                          "personal data in it",
                          R"(Give its "do" a "result" with the values that you need, or {})");
        }
        if (definition.paused && definition.pause_cause == core::PauseCause::none) {
            report.advise(Condition::paused, {name.value()},
                          "an operator has paused it, so it gets no new work",
                          "concordat participant resume " + name.value());
        }
    }
}

void advise_on_probes(const Observations& seen, const Service& service, Report& report) {
    for (const Probe& probe : seen.probes) {
        const auto failed = service.facts->unreachable.find(probe.url);
        if (failed == service.facts->unreachable.end()) {
            continue;
        }
        if (probe.peer == nullptr) {
            report.advise(
                Condition::unreachable_node, service.names(),
                fmt::format("it cannot reach {}, so it cannot ask that node for an outcome: {}",
                            probe.url, failed->second),
                "Let the service connect to that address, and give it the CA of the node's "
                "certificate");
        } else {
            report.advise(Condition::unreachable_peer, service.names(),
                          fmt::format("it cannot reach {}, so a transaction of both can keep its "
                                      "locks while the nodes are down: {}",
                                      probe.peer->names().front(), failed->second),
                          "If they share transactions, let the service connect to the other's "
                          "registered URL, and give it the CA of the other's certificate");
        }
    }
}

void advise_on_connections(const Service& service, Report& report) {
    for (const RegistrationFailure& failure : service.facts->failed_registrations) {
        if (!is_cut_off(failure)) {
            report.advise(Condition::not_renewed, service.names(),
                          "its last registration failed: " + failure.error,
                          "If this lasts, correct what the error names. If operators register the "
                          "service, switch its own registration off");
        }
    }
    if (service.facts->shares_pooler) {
        report.advise(Condition::shared_pooler, service.names(),
                      "its commits share a pooler's sessions with requests, so requests that wait "
                      "for a prepared row can block its commit",
                      "Give the library a direct database connection for decisions, and restart "
                      "the service. Its log names the option");
    }
    if (service.facts->is_database_full) {
        report.advise(Condition::no_free_connections, service.names(),
                      "its database has no free connections, or its login has reached its own "
                      "limit. The service cannot open more, and a replica cannot start",
                      "As an administrator, find the program that has them in pg_stat_activity or "
                      "SHOW PROCESSLIST. Stop it, or raise the limit on connections");
    }
    const auto& database = service.facts->database;
    if (database && database->setting("pg_stat_statements.track_utility") == "on") {
        report.advise(Condition::tracks_prepares, service.names(),
                      "pg_stat_statements makes an entry for each prepare and commit, and so drops "
                      "the statistics of all other queries",
                      "As a superuser, run ALTER SYSTEM SET pg_stat_statements.track_utility = "
                      "off; SELECT pg_reload_conf()");
    }
    if (database && database->keeps_silent_client > std::chrono::minutes(1)) {
        report.advise(Condition::keeps_silent_clients, service.names(),
                      "if a replica's machine vanishes, PostgreSQL keeps its row locks for up to " +
                          rough(database->keeps_silent_client),
                      "With the service's role as NAME, run ALTER ROLE NAME SET "
                      "tcp_keepalives_idle = 5; ALTER ROLE NAME SET tcp_keepalives_interval = 2; "
                      "ALTER ROLE NAME SET tcp_keepalives_count = 3. On the server's machine, set "
                      "net.ipv4.tcp_retries2 = 5. If you cannot, give the role tcp_user_timeout = "
                      "10000, which also cuts off slow readers. Then restart the service. If all "
                      "this is set already, run concordat schema apply");
    }
}

void advise_on_semi_sync(const Service& service, Report& report) {
    const auto& database = service.facts->database;
    if (!database || database->setting("semi_sync") != "ON") {
        return;
    }
    constexpr std::uint64_t day_in_ms = 86'400'000;
    const std::string timeout = database->setting("semi_sync_timeout");
    std::uint64_t milliseconds = day_in_ms; // unless the database tells it
    std::from_chars(timeout.data(), timeout.data() + timeout.size(), milliseconds);
    if (milliseconds < day_in_ms || database->setting("semi_sync_waits_alone") == "OFF") {
        report.advise(Condition::semi_sync_expires, service.names(),
                      "without its replica, the server soon stops waiting for it, and a fail-over "
                      "then loses commits",
                      "Set rpl_semi_sync_source_timeout to 4294967295, and keep "
                      "rpl_semi_sync_source_wait_no_replica on. MariaDB says master and slave");
    }
    if (database->setting("max_user_connections") == "0") {
        report.advise(
            Condition::no_connection_limit, service.names(),
            "while commits wait for the replica, its sessions can fill the server, so that the "
            "replica cannot log in again",
            "Give its user MAX_USER_CONNECTIONS, and restart the service: see "
            "docs/operating/mysql-failover.md#users");
    }
}

void advise_on_inbox(const Service& service, Report& report) {
    constexpr std::uint64_t usual_days = 8;
    const InboxFacts inbox =
        service.facts->database ? service.facts->database->inbox : InboxFacts{};
    const bool has_retention = inbox.retention_days > 0;
    if (inbox.oldest_id_days > (has_retention ? inbox.retention_days : usual_days) + 2) {
        report.advise(
            Condition::inbox_grows, service.names(),
            fmt::format("the oldest id in its inbox is {} days old", inbox.oldest_id_days),
            has_retention ? "See docs/guides/events.md#maintenance for the programs that expire ids"
                          : "concordat inbox retention --days 8 --database URL");
    }
}

void advise_on_clean_up(const Service& service, Report& report) {
    const ServiceFacts& facts = *service.facts;
    if (facts.database && !facts.database->has_age_indexes) {
        report.advise(Condition::no_age_indexes, service.names(),
                      "its database lacks the indexes for clean-up, so clean-up gets slower as the "
                      "tables age",
                      "concordat schema index --database URL");
    }
    if (!facts.clean_up_error.empty() || facts.clean_up_behind > std::chrono::hours(1)) {
        report.advise(Condition::clean_up_behind, service.names(),
                      facts.clean_up_error.empty()
                          ? "its clean-up of old rows has not finished for " +
                                rough(facts.clean_up_behind)
                          : "its clean-up of old rows fails: " + facts.clean_up_error,
                      "See docs/operating/clean-up.md#when-clean-up-falls-behind");
    }
}

/// Several services may share one database. Only another server or another name shows a copy.
bool is_copy_of(const DatabaseFacts& one, const DatabaseFacts& other) {
    const bool is_elsewhere =
        one.name != other.name ||
        (!one.system.empty() && !other.system.empty() && one.system != other.system);
    return is_elsewhere && std::ranges::find_first_of(one.ids, other.ids) != one.ids.end();
}

void advise_on_copies(const Observations& seen, const Service& service, Report& report) {
    const auto has_copy = [&service](const Service& other) {
        return other.facts && other.facts->database &&
               is_copy_of(*service.facts->database, *other.facts->database);
    };
    if (service.facts->database && std::ranges::any_of(seen.services, has_copy)) {
        report.advise(Condition::shared_database_id, service.names(),
                      "different databases have the same id, so a call that reaches the wrong one "
                      "is not rejected",
                      "Give the copy an id of its own: see "
                      "docs/operating/postgresql.md#copies-of-a-database");
    }
}

/// One process may serve both names. But so it looks, too, if one service has got the address of
/// another, and then it commits that one's branches.
void advise_on_shared_address(const Service& service, Report& report) {
    std::map<core::DatabaseId, std::vector<std::string>> names;
    for (const auto& [name, definition] : service.participants) {
        names[definition.database].push_back(name.value());
    }
    names.erase(core::DatabaseId{});
    for (const auto& [database, sharing] : names) {
        if (sharing.size() > 1 && !service.facts->has_secret) {
            report.advise(
                Condition::shared_address, sharing,
                "these names have one address and one database id, and no secrets. Unless "
                "one process serves them all, a service does the work of another",
                "Compare the address with each service's own. Give each service its "
                "secret, and each database its own id");
        }
    }
}

/// A list without any member's URL names a load balancer, which follows the members by itself.
void advise_on_listed_urls(const Observations& seen, Report& report) {
    std::vector<std::string> urls;
    for (const NodeView& node : seen.cluster.nodes) {
        if (!node.api_url.empty()) {
            urls.push_back(node.api_url);
        }
    }
    if (std::ranges::find_first_of(urls, seen.listed.urls) != urls.end() &&
        !std::ranges::is_permutation(urls, seen.listed.urls)) {
        report.advise(
            Condition::unlisted_members, {},
            "the list of shards has other URLs than this shard's members, and other shards reach "
            "and trust only the listed nodes",
            fmt::format("concordat group add {} {}", seen.listed.name, fmt::join(urls, ",")));
    }
}

} // namespace

void give_advice(const Observations& seen, Report& report) {
    for (const auto& [id, facts] : seen.nodes) {
        if (facts && !facts->prepares_in_order) {
            report.advise(Condition::prepares_not_ordered, {fmt::format("node {}", id.value())},
                          "transactions can deadlock across databases, and prepared branches pile "
                          "up behind a slow service",
                          "Remove transactions.prepare_in_order and restart the node, unless "
                          "slow branches must run in parallel");
        }
    }
    advise_on_listed_urls(seen, report);
    advise_on_names(seen.registry, report);
    for (const Service& service : seen.services) {
        if (service.facts) {
            advise_on_probes(seen, service, report);
            advise_on_connections(service, report);
            advise_on_semi_sync(service, report);
            advise_on_inbox(service, report);
            advise_on_clean_up(service, report);
            advise_on_copies(seen, service, report);
            advise_on_shared_address(service, report);
        }
    }
}

} // namespace concordat::api::check
