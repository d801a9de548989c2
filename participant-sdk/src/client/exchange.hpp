#pragma once

// One logical request to a cluster of coordinators: several attempts at several nodes, one result.
//
// Threading: any thread; blocks the caller up to the deadline. Errors: ClientError. An attempt that
// may have had an effect is repeated only when the request says that it is idempotent; once one
// may have had an effect, no later failure is reported as having none.

#include "participant-sdk/src/client/back_off.hpp"
#include "participant-sdk/src/client/task.hpp"

#include <concordat/client.hpp>
#include <concordat/tracing.hpp>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace concordat::client {

class Background;
class Waiter;

struct Call {
    std::string method = "GET";
    std::string target;
    std::string body;
    std::vector<std::pair<std::string, std::string>> headers;
    bool idempotent = true;
    std::string xid; ///< for the error
    /// How long the coordinator was asked to hold the answer back.
    std::chrono::milliseconds held{0};
    /// Of one attempt; 0: as the client's options say. Then the next node is asked.
    std::chrono::milliseconds attempt{0};
};

/// Adds the W3C headers of `trace`, if it is one.
void add_trace(decltype(Call::headers)& headers, const TraceContext& trace);

struct Answer {
    int status = 0;
    std::string body;
};

class Exchange {
public:
    /// The first node is usually the nearest. While another is in use, the first is asked once in
    /// each `return_interval` whether it is healthy again. No call waits for that answer.
    explicit Exchange(const ClientOptions& options,
                      std::chrono::milliseconds return_interval = std::chrono::minutes(1));
    ~Exchange();
    Exchange(const Exchange&) = delete;
    Exchange& operator=(const Exchange&) = delete;

    /// A value has a status of 2xx.
    [[nodiscard]] ClientResult<Answer> run(const Call& call,
                                           std::chrono::steady_clock::time_point deadline);
    /// The same, with the waiter's way to wait.
    Task<ClientResult<Answer>> run(Waiter& waiter, const Call& call,
                                   std::chrono::steady_clock::time_point deadline);
    /// Blocks the thread of the caller.
    [[nodiscard]] Waiter& blocking() noexcept;
    [[nodiscard]] Background& background() noexcept;
    /// One attempt that nobody waits for.
    void start(const Call& call);
    /// Ends what runs, with the error "stopped", and lets nothing begin. Idempotent.
    void stop();
    /// For the caller's own pauses.
    [[nodiscard]] StopSignal& stopped() noexcept;

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat::client
