// The tables as the monitor and the operator see them, on one connection.
//
// Threading: one thread, which each call blocks. Errors: the caller destroys the object.
#pragma once

#include "participant-sdk/relay/engine/database_error.hpp"
#include "participant-sdk/relay/engine/holds.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::relay {

struct AdminRequest {
    enum class Kind : std::uint8_t {
        list_parked,
        list_dead,
        list_leases,
        show_dead,     // one dead row, payload included
        replay_parked, // the refused row first
        skip_parked,   // without the refused row, which becomes a dead row
        replay_dead,
        drop_dead, // for ever
    };
    Kind kind;
    std::string topic{}; // replay_parked, skip_parked
    std::string key{};
    std::int64_t id = 0; // *_dead; list_*: after this one
    int limit = 100;     // list_*
    std::string by{};    // who asks for a change and why, as they say: for the log
    std::string reason{};
    std::vector<std::int64_t> ids{}; // replay_dead: distinct rows, instead of `id`
};

class AdminTables {
public:
    // Counting of rows stops at 100,000: millions must not be scanned every few seconds.
    struct Backlog {
        std::int64_t pending_rows;
        std::int64_t oldest_pending_ms;
        std::int64_t parked_keys;
        std::int64_t dead_rows;
        std::string oldest_owner; // of the oldest row's bucket; empty: none
    };
    struct ChangedRow {
        std::int64_t id; // in the outbox
        std::string event_id;
        std::string topic;
    };

    virtual ~AdminTables() = default;

    // At most Holds::parked_key_limit.
    [[nodiscard]] virtual OrError<std::vector<ParkedKey>> parked_keys() = 0;
    [[nodiscard]] virtual OrError<Backlog> measure() = 0;
    // The JSON document of a request that changes nothing. No value: there is no such row.
    [[nodiscard]] virtual OrError<std::optional<std::string>> show(const AdminRequest& request) = 0;
    // Carries out any other request in one transaction. No value: there is no such entry.
    [[nodiscard]] virtual OrError<std::optional<ChangedRow>>
    change(const AdminRequest& request) = 0;
    // Moves dead rows to the outbox in this order, in one transaction. Returns how many existed.
    [[nodiscard]] virtual OrError<std::int64_t>
    replay_dead_rows(const std::vector<std::int64_t>& ids) = 0;
};

} // namespace concordat::relay
