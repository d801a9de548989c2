// Reads the outbox of MySQL and MariaDB, which do not show which transactions are in progress.
//
// What: a poll lists the ids above a floor in one snapshot, and fetches the lowest rows that are
// not in memory. A snapshot that shows a row also shows every earlier row of its key that still
// exists. So gaps in the ids mean nothing, and nothing waits for them.
// In a backlog one list serves several polls, because listing passes over the rows in memory, and
// over deleted rows that the server has not purged.
//
// The floor only saves the time to pass over deleted and held rows. It stays below every other row
// of this relay, committed or not, and below ids that are not settled (settled_ids.hpp).
//
// Threading and errors: see Reader. The worker must be stopped before the reader is destroyed.
#pragma once

#include "participant-sdk/relay/engine/reader.hpp"
#include "participant-sdk/relay/mysql/durability.hpp"
#include "participant-sdk/relay/mysql/poll.hpp"
#include "participant-sdk/relay/mysql/settled_ids.hpp"
#include "participant-sdk/relay/mysql/worker.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace concordat::relay {

class MysqlReader final : public Reader {
public:
    MysqlReader(const Options& options, RowTable& rows, Telemetry& telemetry, Worker& worker)
        : Reader(options, rows, telemetry),
          worker_(worker),
          durability_(options.database),
          settled_(options.pipeline.longest_insert) {}

    // Takes the result of the worker's job.
    void finish();
    void read_missed(std::int64_t id) override;
    [[nodiscard]] Progress progress() const override { return {floor_, floor_, uncommitted_}; }

private:
    OrError<> poll(const std::vector<std::int16_t>& buckets, const Holds& holds,
                   std::vector<std::int64_t> large) override;
    void go_back(std::int64_t id) override;
    void restart() override;

    void forget_ids();
    void take_rows(const std::shared_ptr<Polled>& polled);

    Worker& worker_;
    Durability durability_;            // the worker's while it is busy
    Polled result_;                    // the worker's while it is busy
    std::vector<std::int64_t> listed_; // ids that are not fetched yet
    std::string listed_condition_;
    SettledIds settled_;
    std::size_t uncommitted_ = 0; // rows: only the right PROCESS would show their transactions
    std::int64_t floor_ = 0;
    std::int64_t highest_drawn_ = 0;
    std::int64_t highest_read_ = 0; // since reading last went back
    Clock::time_point next_rise_{};
    bool is_slow_ = true; // until a poll from this floor has been quick
};

} // namespace concordat::relay
