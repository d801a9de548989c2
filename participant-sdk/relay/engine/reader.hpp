// Reads the outbox into the table of rows: the part that is the same for every database.
//
// What: one statement at a time, while there is room, and less often while no rows come. The
// subclass of a database finds the rows, in an order in which each row comes after all rows that
// its writer could see.
//
// A poll returns only the size of a large payload, unless it names that row. So a batch ends before
// the first row that lacks its payload. The next poll begins there, and names as many large rows as
// a batch may hold. That bounds the memory, and no row is in memory without its payload.
//
// Threading: one owner. Errors: of the connection; its loss is told with lose_connection().
#pragma once

#include "participant-sdk/relay/engine/database_error.hpp"
#include "participant-sdk/relay/engine/holds.hpp"
#include "participant-sdk/relay/engine/row_table.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

namespace concordat::relay {

class Reader {
public:
    using Clock = std::chrono::steady_clock;

    struct Progress {
        std::int64_t position; // polls look for new rows above this id, the sweep up to it
        std::int64_t floor;    // no row can newly appear at or below this id
        std::size_t open_transactions;
    };

    Reader(const Options& options, RowTable& rows, Telemetry& telemetry);
    virtual ~Reader() = default;

    [[nodiscard]] bool is_busy() const noexcept { return is_busy_; }
    // The next statement on the rows of these buckets, if it is time and there is room for more.
    // It may leave out held rows: the end of a hold calls rewind().
    // `holds` must outlive the statement.
    [[nodiscard]] OrError<> start(const std::vector<std::int16_t>& buckets, Holds& holds);
    // The result of the present statement is not wanted any more.
    void discard() noexcept { discard_ = is_busy(); }
    void lose_connection();
    // Goes back to this id, and forgets what waits to be sent.
    void rewind(std::int64_t id);
    // The sweep has found this row behind the position.
    virtual void read_missed(std::int64_t id) { rewind(id); }
    // The next statement need not wait for its time.
    void hurry();

    // Until start() proves otherwise, what stands in the way ends with an event.
    void block() noexcept { blocked_ = true; }
    // When start() has something to do without an event; nothing: never.
    [[nodiscard]] std::optional<Clock::time_point> next() const {
        return blocked_ ? std::nullopt : std::optional(next_);
    }
    // A new connection may begin when nothing is known any more, and what is known may stay long.
    [[nodiscard]] bool waits_for_trials() const {
        return restart_pending_ && !rows_.known().empty() && rows_.has_only_trials();
    }
    // Rows of the latest window wait for those that became visible late.
    [[nodiscard]] virtual bool holds_window_back() const noexcept { return false; }
    // Once: everything there is was read, and nothing but trials is on its way.
    [[nodiscard]] bool take_has_read_all() noexcept { return std::exchange(has_read_all_, false); }
    [[nodiscard]] virtual Progress progress() const = 0;
    // This machine's clock is ahead of the database's; 0 while they agree.
    [[nodiscard]] std::chrono::seconds clock_ahead() const noexcept { return clock_ahead_; }
    // Deleted while a statement with an older snapshot was on its way: it may still show the row.
    void note_deleted(std::int64_t id) { deleted_meanwhile_.insert(id); }

protected:
    struct Taken {
        std::unique_ptr<Batch> batch;
        std::optional<std::int64_t> rest; // the rows from this id on must be read again
        std::size_t missing_bytes = 0;    // of their payloads
    };

    // Before each statement.
    void begin();
    // After it. False: its result is not wanted any more.
    [[nodiscard]] bool end();
    // Leaves out the rows that are known.
    [[nodiscard]] Taken make_batch(std::vector<StoredRow> stored, Memory memory);
    void enqueue(std::unique_ptr<Batch> batch);
    // Counts a poll that has found so many new rows, and plans the next one.
    void note_poll(std::size_t rows, bool more, bool awaits_late_rows);
    void pace(std::size_t rows, bool more);
    void compare_clocks(std::int64_t database_us);

    const Options& options_;
    RowTable& rows_;
    Telemetry& telemetry_;

private:
    // `large` has the ascending ids of the rows whose payloads must come despite their size.
    [[nodiscard]] virtual OrError<> poll(const std::vector<std::int16_t>& buckets,
                                         const Holds& holds, std::vector<std::int64_t> large) = 0;
    // Later polls must find this row, and all after it, again.
    virtual void go_back(std::int64_t id) = 0;
    // Forgets all that it knows about the server, which may give ids out again.
    virtual void restart() = 0;

    void end_before_missing_payloads(Taken& taken);

    Holds* holds_ = nullptr;
    std::vector<std::int64_t> large_; // for the next poll
    bool is_busy_ = false;
    bool discard_ = false;
    bool restart_pending_ = false; // restart() follows when nothing is known any more
    bool blocked_ = false;         // by something that ends with an event, not with time
    bool has_read_all_ = false;
    Clock::time_point started_{};
    std::chrono::system_clock::time_point asked_at_{};
    std::chrono::seconds clock_ahead_{0};
    Clock::time_point next_{};
    std::chrono::milliseconds pause_;
    std::unordered_set<std::int64_t> deleted_meanwhile_;
};

} // namespace concordat::relay
