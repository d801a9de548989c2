// The pipeline: read rows, send them to Kafka, delete what was acknowledged.
//
// What: one thread that drives three database connections without blocking and one producer. While
// the broker takes one batch, the database reads the next and deletes the one before; several
// batches are in flight, up to a window of rows and bytes. No database transaction is open while
// records are on their way.
//
// Who does what: the reader (reader.hpp) fills the table of rows (row_table.hpp), the publisher
// (publisher.hpp) empties it, and the sweeper (sweeper.hpp) looks for what was missed. The engine
// drives the connections (outbox_source.hpp), follows the leases, deletes, and ends all of it.
//
// A row is outstanding until it is deleted. Order per key: rows are read in an order in which each
// row comes after all rows that its writer could see, sent in id order, and a producer that skips
// nothing writes them; one owner per bucket (lease_keeper.hpp).
//
// Threading: run() on its own thread; wake(), request_stop(), set_parked(), parked_generation()
// from any. Ownership: refers to what it is given. Errors: none leave; they become log lines,
// telemetry and another attempt.
#pragma once

#include "participant-sdk/relay/engine/database.hpp"
#include "participant-sdk/relay/engine/lease_keeper.hpp"
#include "participant-sdk/relay/engine/publisher.hpp"
#include "participant-sdk/relay/engine/reader.hpp"
#include "participant-sdk/relay/engine/row_table.hpp"
#include "participant-sdk/relay/engine/sweeper.hpp"
#include "participant-sdk/relay/kafka/topic_prober.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::relay {

class Engine {
public:
    Engine(const Options& options, const Database& database, Telemetry& telemetry);
    ~Engine();
    Engine(const Engine&) = delete;
    Engine& operator=(const Engine&) = delete;

    // Both must outlive run() and be there before it.
    void attach(LeaseKeeper& leases, TopicProber& topics) noexcept;
    // Until request_stop(). True: everything sent was acknowledged and deleted.
    [[nodiscard]] bool run();
    void request_stop() noexcept;
    void wake() noexcept;

    // The content of the table of parked keys as it was read after parked_generation() was taken.
    void set_parked(std::vector<ParkedKey> keys, std::uint64_t generation);
    [[nodiscard]] std::uint64_t parked_generation() const noexcept {
        return publisher_.parked_generation();
    }

private:
    using Clock = std::chrono::steady_clock;

    void turn();
    void wait_for_events();
    void serve_connections();
    [[nodiscard]] bool is_connected() const;
    void connect_if_needed();
    void take_connections(const std::string& trouble);
    void connection_failed(Lane lane, const DatabaseError& error);
    void drop_connection_state(Lane lane);
    void statement_succeeded(Lane lane);
    void forget_struggle_of_idle();
    void apply_grant();
    [[nodiscard]] std::vector<std::int16_t> readable_buckets() const;
    void hand_over();
    void start_read();
    void finish_read();
    void start_sweep();
    void finish_sweep();
    void start_delete();
    void finish_delete();
    [[nodiscard]] bool finished_stopping();
    void publish_telemetry();

    const Options& options_;
    Telemetry& telemetry_;
    LeaseKeeper* leases_ = nullptr;
    int wake_descriptor_;
    std::atomic<bool> stop_requested_{false};

    // On which a statement has failed that events wait for: connecting again proves nothing.
    std::optional<Lane> struggling_;
    Clock::time_point next_connect_{};
    Clock::time_point next_delete_{};
    Clock::time_point stop_deadline_{};
    // Since when leaving buckets may have had rows that wait for Kafka.
    std::optional<Clock::time_point> leaving_since_;
    bool gave_up_ = false;

    Grant grant_;
    RowTable rows_;
    std::unique_ptr<OutboxSource> source_;
    Reader& reader_;
    Sweeper sweeper_;
    Publisher publisher_;
};

} // namespace concordat::relay
