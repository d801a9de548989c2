// Reads PostgreSQL's outbox: windows of new rows, and rows that became visible late
// (read_cursor.hpp).
//
// Threading and errors: see Reader.
#pragma once

#include "participant-sdk/relay/engine/reader.hpp"
#include "participant-sdk/relay/postgres/connection.hpp"
#include "participant-sdk/relay/postgres/read_cursor.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

namespace concordat::relay {

class PostgresReader final : public Reader {
public:
    PostgresReader(const Options& options, RowTable& rows, Telemetry& telemetry,
                   const std::unique_ptr<Connection>& connection);

    // Takes the result of its statement. It may start another one at once.
    [[nodiscard]] OrError<> finish(Result result);
    [[nodiscard]] bool holds_window_back() const noexcept override {
        return behind_late_ != nullptr;
    }
    [[nodiscard]] Progress progress() const override {
        return {cursor_.position(), cursor_.floor(), cursor_.open_transactions()};
    }

private:
    enum class Step : std::uint8_t { window, late, seek };

    OrError<> poll(const std::vector<std::int16_t>& buckets, const Holds& holds,
                   std::vector<std::int64_t> large) override;
    void go_back(std::int64_t id) override;
    void restart() override { cursor_.restart(); }

    [[nodiscard]] OrError<> send(Step step, const char* sql, const Parameters& parameters);
    [[nodiscard]] OrError<> take_window(Result result);
    void take_late(Result result);
    [[nodiscard]] Taken decode(Result result);

    const std::unique_ptr<Connection>& connection_;
    ReadCursor cursor_;
    Step step_ = Step::window;          // of the latest statement
    std::vector<std::int16_t> buckets_; // of the latest window
    std::optional<ReadCursor::LateRows> late_;
    std::unique_ptr<Batch> behind_late_; // read with the same snapshot, waits for the late rows
};

} // namespace concordat::relay
