// What nodes and participants compute for transactions between their sockets, disks and databases:
// 64 clients at a time, on one thread, with a log that commits at once. Each function without a
// class is a stage, whose instructions test_hot_paths.py counts.
//
//   hot_paths 2pc|3pc TRANSACTIONS PAYLOAD_BYTES [REMEMBERED]
//
// runs REMEMBERED transactions first, which nothing counts. It prints two numbers: the allocations
// that can hold a payload, for each payload (a copy needs one), and all allocations of a
// transaction.

#include "coordinator/api/transactions/transaction_replies.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/call_requests.hpp"
#include "coordinator/core/coordinator.hpp"
#include "coordinator/log/encoding/command_codec.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "tests/bench/core/client_xid.hpp"

#include <valgrind/callgrind.h>

#include <cstdio>
#include <cstdlib>
#include <new>

namespace {

std::size_t payload_bytes = SIZE_MAX;
std::size_t large_buffers = 0;
std::size_t allocations = 0;

} // namespace

void* operator new(std::size_t bytes) {
    ++allocations;
    large_buffers += bytes >= payload_bytes ? 1 : 0;
    if (void* const memory = std::malloc(bytes)) {
        return memory;
    }
    throw std::bad_alloc();
}
// Inlined, they look to g++ as if free() met the memory of the standard `new`.
[[gnu::noinline]] void operator delete(void* memory) noexcept {
    std::free(memory);
}
[[gnu::noinline]] void operator delete(void* memory, std::size_t /*bytes*/) noexcept {
    std::free(memory);
}

namespace concordat::stages {

/// What has arrived for the core.
struct Arrivals {
    std::vector<core::BeginRequest> requests;
    std::vector<core::Command> entry;
    std::vector<core::CallResult> results;
};

[[gnu::noinline]] core::BeginRequest read_request(core::Xid&& xid, const std::string& body) {
    core::BeginRequest request = api::decode_begin(body).value();
    request.xid = std::move(xid);
    request.digest = api::digest_of(request);
    return request;
}

[[gnu::noinline]] core::Actions run_core(core::Coordinator& core, Arrivals&& arrivals) {
    static std::uint64_t token = 0;
    static std::uint64_t index = 0;
    core.advance(core::Instant{std::chrono::seconds{1}}, {});
    for (core::BeginRequest& request : arrivals.requests) {
        core.request(core::RequestToken{++token}, std::move(request));
    }
    if (!arrivals.entry.empty()) {
        core.apply(core::LogIndex{++index}, std::move(arrivals.entry));
    }
    for (core::CallResult& result : arrivals.results) {
        core.call_result(std::move(result));
    }
    return core.take_actions();
}

[[gnu::noinline]] std::string write_entry(const std::vector<core::Command>& commands) {
    return log::encode_commands(commands);
}

[[gnu::noinline]] std::vector<core::Command> read_entry(const std::string& entry) {
    return log::decode_commands(entry).value();
}

[[gnu::noinline]] std::string write_call(const core::ParticipantCall& call) {
    return wire::encode(calls::branch_request(call, {"http://127.0.0.1:8700"}));
}

[[gnu::noinline]] std::string serve_call(const core::CallKey& key, const std::string& body) {
    const wire::BranchRequest call =
        wire::decode_request(key.xid.value(), key.branch.value(), body).value();
    wire::BranchAnswer answer;
    if (call.operation == core::Operation::prepare) {
        answer.vote = Vote::yes;
        answer.use = call.use;
        answer.state = BranchState::prepared;
    }
    return wire::encode(answer);
}

[[gnu::noinline]] core::CallResult read_answer(core::CallKey&& key, std::string&& body) {
    transport::Response response;
    response.body = std::move(body);
    const core::Operation operation = key.operation;
    std::optional<core::FirstUse> use;
    calls::CallAnswer answer = calls::answer_from(operation, response, &use);
    return {.key = std::move(key), .answer = std::move(answer), .first_use = use};
}

[[gnu::noinline]] transport::Response write_reply(const core::Reply& reply) {
    return api::render_progress(std::get<core::TransactionReply>(reply), api::Awaited::decision);
}

} // namespace concordat::stages

namespace concordat {
namespace {

constexpr std::size_t clients = 64;
constexpr std::size_t branches = 2;

class Leader {
public:
    Leader() : core_(options()) {
        core_.became_leader({.draws_group_id = true});
        go_on({});
        for (const char* name : {"orders", "inventory"}) {
            core_.request(core::RequestToken{},
                          core::PutParticipantRequest{
                              core::ParticipantName{name},
                              {"http://127.0.0.1:8080", "", std::chrono::seconds{10}, 1'000'000},
                              "test",
                              false,
                              true,
                              {},
                              false,
                              {core::DatabaseId{7}}});
        }
        go_on({});
    }

    /// From their requests to the last acknowledgement; how many were committed.
    std::size_t serve_clients(const std::string& body) {
        stages::Arrivals arrivals;
        for (std::size_t i = 0; i < clients; ++i) {
            arrivals.requests.push_back(
                stages::read_request(bench::client_xid(++submitted_), body));
        }
        return go_on(std::move(arrivals));
    }

private:
    static core::CoordinatorOptions options() {
        core::CoordinatorOptions options;
        options.node = core::NodeId{1};
        options.seed = 1;
        options.has_random_sequences = true;
        return options;
    }

    std::size_t go_on(stages::Arrivals arrivals) {
        std::size_t committed = 0;
        for (bool has_work = true; has_work;) {
            core::Actions actions = stages::run_core(core_, std::exchange(arrivals, {}));
            has_work = !actions.append.empty() || !actions.calls.empty();
            if (!actions.append.empty()) {
                stages::read_entry(stages::write_entry(actions.append)); // a follower's part
                arrivals.entry = std::move(actions.append);
            }
            for (core::ParticipantCall& call : actions.calls) {
                std::string answer = stages::serve_call(call.key, stages::write_call(call));
                arrivals.results.push_back(
                    stages::read_answer(std::move(call.key), std::move(answer)));
            }
            for (const auto& [token, reply] : actions.replies) {
                if (std::holds_alternative<core::TransactionReply>(reply) &&
                    stages::write_reply(reply).status == 200) {
                    ++committed;
                }
            }
        }
        return committed;
    }

    core::Coordinator core_;
    std::uint64_t submitted_ = 0;
};

int run(const std::string& protocol, std::size_t transactions, std::size_t remembered) {
    const std::string payload = '"' + std::string(payload_bytes, 'p') + '"';
    const std::string body = R"({"protocol":")" + protocol +
                             R"(","branches":[{"participant":"orders","payload":)" + payload +
                             R"(},{"participant":"inventory","payload":)" + payload + "}]}";
    Leader leader;
    static_cast<void>(transport::sha256({})); // OpenSSL prepares itself outside the stages
    for (std::size_t earlier = 0; earlier < remembered;) {
        earlier += leader.serve_clients(body);
    }
    CALLGRIND_START_INSTRUMENTATION;
    large_buffers = 0;
    allocations = 0;
    std::size_t committed = 0;
    while (committed < transactions) {
        committed += leader.serve_clients(body);
    }
    std::printf("%.2f %zu\n",
                static_cast<double>(large_buffers) / static_cast<double>(committed * branches),
                allocations / committed);
    return 0;
}

} // namespace
} // namespace concordat

int main(int count, char** words) {
    if (count != 4 && count != 5) {
        std::fputs("hot_paths 2pc|3pc TRANSACTIONS PAYLOAD_BYTES [REMEMBERED]\n", stderr);
        return 2;
    }
    payload_bytes = std::strtoull(words[3], nullptr, 10);
    return concordat::run(words[1], std::strtoull(words[2], nullptr, 10),
                          count == 5 ? std::strtoull(words[4], nullptr, 10) : 0);
}
