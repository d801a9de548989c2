// The statements that find new rows. See reader.hpp for why they keep the order of a key.
//
// Threading: that of the connection, which they block.
#pragma once

#include "participant-sdk/relay/engine/batch.hpp"
#include "participant-sdk/relay/mysql/connection.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::relay {

struct Poll {
    // The floor may rise up to `settled`, but stays below the rows that meet the condition.
    struct Rise {
        std::int64_t settled;
        std::string condition;
    };

    std::int64_t floor;
    std::optional<Rise> rise;
    std::string condition;            // for the rows to read
    std::vector<std::int64_t> known;  // in memory already
    std::vector<std::int64_t> listed; // to read instead of a new list, unless it is empty
    std::vector<std::int64_t> large;  // ascending: their payloads come despite their size
    std::size_t wanted;               // unknown ids in a new list
    bool is_slow; // many deleted rows may lie above the floor, so pass over them only once
};

struct Polled {
    std::int64_t floor = 0;
    std::int64_t highest_id = 0; // that was drawn, if the floor was to rise
    std::int64_t database_us = 0;
    std::vector<Cells> rows;                // by id
    std::vector<std::int64_t> listed;       // the ids that follow them
    std::optional<std::size_t> uncommitted; // rows, if this poll has counted them
    bool has_more = false;
    bool was_slow = false;
};

// The rows that it returns may not be durable yet: see durability.hpp.
[[nodiscard]] OrError<Polled> run_poll(MysqlConnection& connection, const Options::Pipeline& limits,
                                       Poll poll);

// Views into one of Polled::rows.
[[nodiscard]] StoredRow stored_row(const Cells& cells);

} // namespace concordat::relay
