#pragma once

// What nodes and services say about themselves (openapi.yaml: NodeFacts, ParticipantFacts).
//
// Threading: pure functions. Errors: an answer that lacks a needed member gives no facts at all,
// so a gateway's page never counts as a sound database. Texts are plain, and cut.

#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace concordat::api::check {

struct NodeFacts {
    bool has_fsync = true;
    bool has_access_file = false;
    bool is_on_loopback = true;    ///< no other machine reaches its API
    bool lacks_tls = false;        ///< a listener off loopback takes plain connections
    bool has_refused_file = false; ///< its access file or secret file is missing or invalid
    bool has_recent_backup = true; ///< it has served a backup within check.restore_point_age
    bool prepares_in_order = true;
    bool certificate_expires = false;
};

struct OldBranch {
    core::Xid xid;
    std::uint64_t number = 0;
    std::chrono::seconds age{};
};

struct ArchiverFacts {
    bool has_command = false;
    bool is_failing = false;
    std::string failed_wal;
};

/// Of all consumers that use the database.
struct InboxFacts {
    std::uint64_t parked = 0;
    std::chrono::seconds blocked{};
    std::uint64_t lost_offsets = 0;
    std::uint64_t retention_days = 0; ///< 0: none is stored
    std::uint64_t oldest_id_days = 0;
};

struct OutboxFacts {
    std::optional<std::chrono::seconds> oldest; ///< nothing: no event waits
    std::uint64_t parked = 0;
    std::uint64_t dead = 0;
    std::uint64_t relays = 0;
};

struct DatabaseFacts {
    bool is_postgres = false; ///< else MySQL or MariaDB
    std::string name;
    std::vector<std::string> ids;
    std::string system;         ///< PostgreSQL's system identifier; empty: not known
    std::uint64_t timeline = 0; ///< rises with each fail-over or restore; 0: not known
    std::string problem;
    std::map<std::string, std::string, std::less<>> settings;
    std::vector<std::string> unsafe_tables;
    std::optional<std::uint64_t> standbys;
    std::optional<ArchiverFacts> archiver;
    std::uint64_t prepared = 0;
    std::uint64_t other_xa_formats = 0; ///< prepared XA transactions whose format id is not 1
    std::vector<OldBranch> old_branches;
    std::uint64_t alarms = 0;
    std::vector<std::string> alarm_kinds;
    std::optional<OutboxFacts> outbox;
    InboxFacts inbox;
    // Schemas before migration 000034 lack the following facts.
    std::vector<std::string> synchronous_subscribers; ///< the names of their logical slots
    std::chrono::seconds keeps_silent_client{};       ///< zero: not known, or the client is local
    bool has_age_indexes = true;

    /// Empty if the server has no such setting.
    [[nodiscard]] std::string setting(std::string_view key) const;
};

/// Why facts are missing.
struct Silence {
    std::string cause;
    std::string remedy;
    bool is_outage = false; ///< a prepare would probably fail in the same way
};

struct RegistrationFailure {
    std::uint64_t status = 0; ///< of HTTP; 0 if no node has answered
    std::string error;
};

struct ServiceFacts {
    bool is_strict = false;
    bool has_secret = false;
    std::uint64_t groups = 1;
    std::vector<std::string> missing_tables; ///< of Concordat; known even without `database`
    std::expected<DatabaseFacts, Silence> database;
    // A service without a library may omit the following facts. The defaults cause no finding.
    bool shares_pooler = false;
    bool registers = true; ///< false if it leaves its registration to operators
    std::vector<RegistrationFailure> failed_registrations{};
    std::map<std::string, std::string>
        unreachable{}; ///< the error of each failed probe, by its URL
    std::chrono::seconds clean_up_behind{};
    std::string clean_up_error{};
    bool is_database_full = false; ///< its server accepts no further connection
};

/// Why facts are missing if their tables are.
[[nodiscard]] Silence silence_of_missing_tables();

/// The command that prints the secret of a participant.
[[nodiscard]] std::string secret_command(const core::ParticipantName& name);

[[nodiscard]] std::string json_of(const NodeFacts& facts);
[[nodiscard]] std::expected<NodeFacts, Silence>
read_node_facts(const transport::Client::Result& answer);
[[nodiscard]] std::expected<ServiceFacts, Silence>
read_service_facts(const transport::Client::Result& answer, const core::ParticipantName& name);

} // namespace concordat::api::check
