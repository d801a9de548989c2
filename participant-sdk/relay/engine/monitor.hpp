// Looks at the tables beside the pipeline: parked keys, backlog, and what an operator asks for.
//
// What: one thread with one connection. Every second it reads the parked keys and hands them to the
// engine; every few seconds it measures the backlog; in between it runs the operator's requests.
// Why apart from the engine: these statements may be slow, and must never delay a record.
//
// Threading: ask() from any thread; the answer comes on the monitor's thread. Limits: at most
// `request_limit` requests wait; one beyond is answered at once. Errors: in the answer.
#pragma once

#include "participant-sdk/relay/engine/database.hpp"
#include "participant-sdk/relay/engine/engine.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace concordat::relay {

struct AdminAnswer {
    enum class Kind : std::uint8_t { done, not_found, unavailable };
    Kind kind;
    std::string text; // done: a JSON document; otherwise a sentence
};

class Monitor {
public:
    static constexpr std::size_t request_limit = 64;
    using Callback = std::move_only_function<void(AdminAnswer)>;

    Monitor(const Database& database, Engine& engine, Telemetry& telemetry);
    ~Monitor();
    Monitor(const Monitor&) = delete;
    Monitor& operator=(const Monitor&) = delete;

    void ask(AdminRequest request, Callback callback);

private:
    void run();
    [[nodiscard]] OrError<> look();
    [[nodiscard]] OrError<> read_parked();
    [[nodiscard]] OrError<> measure();
    [[nodiscard]] OrError<AdminAnswer> carry_out(const AdminRequest& request);
    void forget_backlog();
    void measure_rate();
    [[nodiscard]] OrError<AdminAnswer> change(const AdminRequest& request);
    void answer(const AdminRequest& request, Callback callback);

    const Database& database_;
    Engine& engine_;
    Telemetry& telemetry_;
    std::unique_ptr<AdminTables> tables_;
    std::chrono::steady_clock::time_point next_measure_{};
    std::chrono::steady_clock::time_point rate_since_{};
    std::uint64_t rate_base_ = 0;

    std::mutex mutex_;
    std::condition_variable wake_;
    std::deque<std::pair<AdminRequest, Callback>> requests_;
    bool stopping_ = false;
    std::thread thread_;
};

} // namespace concordat::relay
