#include "coordinator/api/check/facts.hpp"

#include "coordinator/calls/call_answers.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <span>

namespace concordat::api::check {
namespace {

using Json = nlohmann::json;

constexpr std::size_t longest_fact = 400;
constexpr std::size_t longest_list = 20;

// The functions that take Json throw its exceptions if a member is missing or has another type.

std::string fact_text(const Json& value) {
    return value.is_null() ? "" : wire::plain_text(value.get<std::string>(), longest_fact);
}

std::vector<std::string> fact_texts(const Json& list) {
    std::vector<std::string> texts;
    for (const Json& item : list) {
        if (texts.size() < longest_list) {
            texts.push_back(fact_text(item));
        }
    }
    return texts;
}

std::uint64_t fact_number(const Json& value) {
    constexpr double largest = 1e15;
    return static_cast<std::uint64_t>(std::clamp(value.get<double>(), 0.0, largest));
}

std::chrono::seconds fact_seconds(const Json& value) {
    return std::chrono::seconds{static_cast<std::int64_t>(fact_number(value))};
}

void read_server_settings(const Json& settings, DatabaseFacts& facts) {
    static constexpr std::array of_postgres{"fsync", "full_page_writes", "archive_mode",
                                            "synchronous_standby_names",
                                            "max_prepared_transactions"};
    static constexpr std::array of_mysql{"innodb_flush_log_at_trx_commit",
                                         "sync_binlog",
                                         "log_bin",
                                         "innodb_doublewrite",
                                         "wsrep_on",
                                         "semi_sync",
                                         "sql_mode"};
    using Names = std::span<const char* const>;
    for (const char* name : facts.is_postgres ? Names(of_postgres) : Names(of_mysql)) {
        facts.settings[name] = fact_text(settings.at(name));
    }
    // Earlier functions and procedures lack these.
    for (const char* name : {"semi_sync_timeout", "semi_sync_waits_alone", "wsrep_cluster_size",
                             "group_replication_group_name", "max_user_connections",
                             "pg_stat_statements.track_utility"}) {
        facts.settings[name] = fact_text(settings.value(name, Json()));
    }
}

DatabaseFacts database_facts_in(const Json& told) {
    DatabaseFacts facts;
    facts.is_postgres = told.at("server").get<std::string>() == "postgresql";
    facts.name = told.contains("name") ? fact_text(told.at("name")) : "";
    facts.ids = fact_texts(told.at("ids"));
    facts.system = fact_text(told.at("system"));
    facts.timeline = told.at("timeline").is_null() ? 0 : fact_number(told.at("timeline"));
    facts.problem = fact_text(told.at("problem"));
    read_server_settings(told.at("settings"), facts);
    facts.unsafe_tables = fact_texts(told.at("unsafe_tables"));
    if (const Json& standbys = told.at("standbys"); !standbys.is_null()) {
        facts.standbys = fact_number(standbys);
    }
    if (const Json slots = told.value("synchronous_subscribers", Json()); !slots.is_null()) {
        facts.synchronous_subscribers = fact_texts(slots);
    }
    if (const Json seconds = told.value("silent_client_seconds", Json()); !seconds.is_null()) {
        facts.keeps_silent_client = fact_seconds(seconds);
    }
    facts.has_age_indexes = told.value("has_age_indexes", true);
    if (const Json& archiver = told.at("archiver"); !archiver.is_null()) {
        // An ordinary login may not see the command. A missing one then shows as a failure.
        facts.archiver = {archiver.at("has_command") != false, archiver.at("is_failing") == true,
                          fact_text(archiver.at("failed_wal"))};
    }
    const Json& prepared = told.at("prepared");
    facts.prepared = prepared.at("count").is_null() ? 0 : fact_number(prepared.at("count"));
    if (!facts.is_postgres && !prepared.at("other_formats").is_null()) {
        facts.other_xa_formats = fact_number(prepared.at("other_formats"));
    }
    for (const Json& branch : prepared.at("old")) {
        auto xid = core::parse_xid(branch.at("xid").get<std::string>());
        if (xid && facts.old_branches.size() < longest_list) {
            facts.old_branches.push_back({std::move(*xid), fact_number(branch.at("branch")),
                                          fact_seconds(branch.at("age_seconds"))});
        }
    }
    facts.alarms = fact_number(told.at("alarms").at("count"));
    facts.alarm_kinds = fact_texts(told.at("alarms").at("kinds"));
    if (const Json& outbox = told.at("outbox"); !outbox.is_null()) {
        const Json& oldest = outbox.at("oldest_seconds");
        facts.outbox = {oldest.is_null() ? std::nullopt : std::optional(fact_seconds(oldest)),
                        fact_number(outbox.at("parked")), fact_number(outbox.at("dead")),
                        fact_number(outbox.at("relays"))};
    }
    if (const Json inbox = told.value("inbox", Json()); !inbox.is_null()) {
        const Json& retention = inbox.at("retention_days");
        facts.inbox = {fact_number(inbox.at("parked")), fact_seconds(inbox.at("blocked_seconds")),
                       fact_number(inbox.at("lost_offsets")),
                       retention.is_null() ? 0 : fact_number(retention),
                       fact_number(inbox.at("oldest_id_days"))};
    }
    return facts;
}

bool is_partial(const Json& told) {
    const Json& prepared = told.at("prepared");
    return told.at("ids").is_null() || told.at("alarms").is_null() ||
           told.at("unsafe_tables").is_null() || prepared.is_null() || prepared.at("old").is_null();
}

void read_connections(const Json& told, ServiceFacts& facts) {
    facts.shares_pooler = told.value("shares_pooler", false);
    facts.registers = told.value("registers", true);
    if (const auto failed = told.find("failed_registrations"); failed != told.end()) {
        for (const Json& one : *failed) {
            if (facts.failed_registrations.size() < longest_list) {
                facts.failed_registrations.push_back(
                    {fact_number(one.at("status")), fact_text(one.at("error"))});
            }
        }
    }
    if (const auto unreachable = told.find("unreachable"); unreachable != told.end()) {
        for (const auto& probe : unreachable->items()) {
            facts.unreachable[probe.key()] = fact_text(probe.value());
        }
    }
}

/// A service without any connection has only its driver's error, which names hosts and users.
/// A server that speaks another language is not recognised, and its error is shown as it is.
bool reports_full_server(const std::string& problem) {
    static constexpr std::array phrases{"too many clients", "connection slots are reserved",
                                        "too many connections", "Too many connections",
                                        "max_user_connections"};
    return std::ranges::any_of(phrases, [&](const char* one) { return problem.contains(one); });
}

ServiceFacts service_facts_in(const Json& told) {
    const Json& service = told.at("service");
    ServiceFacts facts{.is_strict = service.at("strict").get<bool>(),
                       .has_secret = service.at("has_secret").get<bool>(),
                       .groups = fact_number(service.at("groups")),
                       .missing_tables = {},
                       .database = {}};
    read_connections(told, facts);
    if (const auto clean_up = told.find("clean_up"); clean_up != told.end()) {
        facts.clean_up_behind = fact_seconds(clean_up->at("behind_seconds"));
        facts.clean_up_error = fact_text(clean_up->at("error"));
    }
    if (told.contains("database")) {
        const Json& database = told.at("database");
        facts.missing_tables = fact_texts(database.at("missing_tables"));
        facts.is_database_full = database.value("free_connections", Json()) == 0;
        if (!is_partial(database)) {
            facts.database = database_facts_in(database);
        } else if (!facts.missing_tables.empty()) {
            facts.database = std::unexpected(silence_of_missing_tables());
        } else {
            facts.database =
                std::unexpected(Silence{"the service may not read all of Concordat's tables",
                                        "Grant the privileges with concordat schema apply "
                                        "--database URL --grant service=ROLE"});
        }
    } else if (reports_full_server(fact_text(told.value("problem", Json())))) {
        facts.is_database_full = true;
        facts.database = std::unexpected(Silence{"the service gets no connection to its database",
                                                 "Follow the remedy of no-free-connections", true});
    } else if (told.contains("problem")) {
        facts.database = std::unexpected(
            Silence{"the service cannot read its database's facts: " + fact_text(told["problem"]),
                    "Check that its database answers, and that no commit waits for a standby. If "
                    "the function is missing, run concordat schema apply --database URL",
                    true});
    } else {
        facts.database = std::unexpected(Silence{"the service has a store that it cannot examine",
                                                 "Check that store yourself, and accept no-facts"});
    }
    return facts;
}

NodeFacts node_facts_in(const Json& told) {
    return {told.at("has_fsync").get<bool>(),      told.at("has_access_file").get<bool>(),
            told.at("is_on_loopback").get<bool>(), told.at("lacks_tls").get<bool>(),
            told.value("has_refused_file", false), told.value("has_recent_backup", true),
            told.value("prepares_in_order", true), told.value("certificate_expires", false)};
}

template <class Facts>
std::expected<Facts, Silence> facts_from(const transport::Client::Result& answer,
                                         Facts (*read)(const Json&), const char* upgrade) {
    if (!answer && answer.error().detail.contains("certificate")) {
        return std::unexpected(Silence{"the TLS handshake with it fails: " + answer.error().detail,
                                       "Give it a valid certificate for the host of its URL, and "
                                       "let it and the leader trust each other's CA",
                                       true});
    }
    if (!answer) {
        return std::unexpected(Silence{"it does not answer: " + answer.error().detail,
                                       "Start it, and let the leader reach its URL. If it runs, "
                                       "read its log: it may be waiting for its database",
                                       true});
    }
    const std::string status = "it answers with status " + std::to_string(answer->status);
    if (answer->status == 401 || (answer->status >= 500 && answer->status != 501)) {
        return std::unexpected(
            Silence{status, "Read its log, or that of its gateway", answer->status >= 502});
    }
    if (answer->status / 100 == 3) {
        return std::unexpected(Silence{
            status + calls::redirect_in(*answer),
            "Use the URL to which it redirects, because the nodes follow no redirect", true});
    }
    if (answer->status != 200) { // only these say that it lacks the route
        const bool is_old = answer->status == 404 || answer->status == 405 || answer->status == 501;
        return std::unexpected(
            Silence{status, is_old ? upgrade : "Read its log, or that of its gateway"});
    }
    try {
        return read(Json::parse(answer->body));
    } catch (const Json::exception&) {
        return std::unexpected(Silence{"its answer is not the document of facts", upgrade});
    }
}

} // namespace

std::string DatabaseFacts::setting(std::string_view key) const {
    const auto found = settings.find(key);
    return found == settings.end() ? "" : found->second;
}

Silence silence_of_missing_tables() {
    return {"the service's database lacks some of Concordat's tables",
            "Follow the remedy of missing-tables"};
}

std::string secret_command(const core::ParticipantName& name) {
    return "concordat participant secret " + name.value() + " --group-secret-file FILE";
}

std::string json_of(const NodeFacts& facts) {
    return Json{{"has_fsync", facts.has_fsync},
                {"has_access_file", facts.has_access_file},
                {"is_on_loopback", facts.is_on_loopback},
                {"lacks_tls", facts.lacks_tls},
                {"has_refused_file", facts.has_refused_file},
                {"has_recent_backup", facts.has_recent_backup},
                {"prepares_in_order", facts.prepares_in_order},
                {"certificate_expires", facts.certificate_expires}}
        .dump();
}

std::expected<NodeFacts, Silence> read_node_facts(const transport::Client::Result& answer) {
    return facts_from(answer, node_facts_in, "Upgrade the node");
}

std::expected<ServiceFacts, Silence> read_service_facts(const transport::Client::Result& answer,
                                                        const core::ParticipantName& name) {
    if (answer && answer->status == 401) {
        return std::unexpected(Silence{
            "it rejects the leader's secret with status 401",
            "With the nodes' participants.secret_file as FILE, give the service the output of " +
                secret_command(name),
            true});
    }
    return facts_from(answer, service_facts_in,
                      "Upgrade its library, and let its gateway pass GET /v1/branches/facts");
}

} // namespace concordat::api::check
