// How many transactions per second the transaction core decides on one thread, with a log that
// commits at once and participants that answer at once: the cost of the protocol itself.

#include "coordinator/core/coordinator.hpp"
#include "tests/bench/core/client_xid.hpp"

#include <benchmark/benchmark.h>

namespace concordat::core {
namespace {

using namespace std::chrono_literals;

class Driver {
public:
    /// With `flows`, participants have the default limit, and transactions wait for room.
    explicit Driver(Protocol protocol, std::size_t flows = 0)
        : core_(options(flows > 0)), protocol_(protocol), flows_(flows) {
        core_.advance(now_, {});
        core_.became_leader({.draws_group_id = true});
        turn();
        for (const char* name : {"orders", "inventory"}) {
            core_.request(RequestToken{++token_},
                          PutParticipantRequest{
                              ParticipantName{name},
                              {"http://127.0.0.1:8080", "", 10s, flows > 0 ? 64U : 1'000'000U},
                              "bench"});
        }
        turn();
    }

    /// `clients` transactions from BEGIN to the last acknowledgement.
    void round(std::size_t clients) {
        now_ += 1ms;
        core_.advance(now_, {});
        for (std::size_t i = 0; i < clients; ++i) {
            BeginRequest begin;
            begin.xid = bench::client_xid(token_);
            begin.protocol = protocol_;
            if (flows_ > 0) {
                begin.caller = std::to_string(i % flows_);
            }
            begin.digest = std::string(32, 'd');
            begin.branches.push_back({orders_, payload_, std::nullopt});
            begin.branches.push_back({inventory_, payload_, std::nullopt});
            core_.request(RequestToken{++token_}, std::move(begin));
        }
        while (turn()) {
        }
    }

    [[nodiscard]] CoordinatorFigures figures() const { return core_.figures(); }

private:
    static CoordinatorOptions options(bool is_ordered) {
        CoordinatorOptions options;
        options.prepares_in_order = is_ordered;
        options.max_pending_bytes = 1UL << 30;
        options.node = NodeId{1};
        options.seed = 1;
        return options;
    }

    bool turn() {
        Actions actions = core_.take_actions();
        const bool busy = !actions.append.empty() || !actions.calls.empty();
        if (!actions.append.empty()) {
            core_.apply(LogIndex{++index_}, std::move(actions.append));
        }
        for (ParticipantCall& call : actions.calls) {
            if (call.key.operation == Operation::prepare) {
                core_.call_result({std::move(call.key), CallResult::Voted{Vote::yes, {}}});
            } else {
                core_.call_result({std::move(call.key), CallResult::Done{}});
            }
        }
        benchmark::DoNotOptimize(actions.replies.data());
        return busy;
    }

    Coordinator core_;
    Protocol protocol_;
    std::size_t flows_;
    Instant now_{1s};
    std::uint64_t index_ = 0;
    std::uint64_t token_ = 0;
    ParticipantName orders_{"orders"};
    ParticipantName inventory_{"inventory"};
    SharedBytes payload_ = std::make_shared<const std::string>(200, 'p');
};

void transactions(benchmark::State& state, Protocol protocol) {
    Driver driver(protocol);
    const auto clients = static_cast<std::size_t>(state.range(0));
    for (auto _ : state) {
        driver.round(clients);
    }
    state.SetItemsProcessed(state.iterations() * state.range(0));
    const CoordinatorFigures figures = driver.figures();
    state.counters["committed"] =
        static_cast<double>(figures.decided[0][0] + figures.decided[1][0]);
}

/// The arguments are the number of flows, and of transactions that arrive together.
void flows(benchmark::State& state) {
    Driver driver(Protocol::two_phase, static_cast<std::size_t>(state.range(0)));
    for (auto _ : state) {
        driver.round(static_cast<std::size_t>(state.range(1)));
    }
    state.SetItemsProcessed(static_cast<std::int64_t>(
        driver.figures().decided[0][std::to_underlying(Outcome::committed)]));
}

/// How long the core stands still for a snapshot or a backup beside so many finished transactions.
void captures(benchmark::State& state) {
    ReplicatedState kept{RetentionLimits{}};
    const SharedBytes payload = std::make_shared<const std::string>(200, 'p');
    std::uint64_t index = 0;
    for (std::int64_t i = 0; i < state.range(0); ++i) {
        const Xid xid = bench::client_xid(static_cast<std::uint64_t>(i));
        Begin begin;
        begin.xid = xid;
        begin.digest = std::string(32, 'd');
        begin.idempotency_key = "key of " + xid.value();
        begin.branches.push_back({ParticipantName{"orders"}, payload, std::nullopt});
        begin.branches.push_back({ParticipantName{"inventory"}, payload, std::nullopt});
        const bool commits = i % 2 == 0;
        Decide decide{xid, commits ? Outcome::committed : Outcome::aborted, {}, {}, {}, {}};
        kept.apply(LogIndex{++index}, std::move(begin));
        kept.apply(LogIndex{++index}, std::move(decide));
        kept.apply(LogIndex{++index}, End{xid, {}});
    }
    for (auto _ : state) {
        std::optional<SnapshotContent> content = kept.capture();
        state.PauseTiming(); // another thread lets it go
        content.reset();
        state.ResumeTiming();
    }
}

/// The core's part of a renewal, beside so many idle sessions.
void renewals(benchmark::State& state) {
    CoordinatorOptions options;
    options.node = NodeId{1};
    options.seed = 1;
    Coordinator core{options};
    std::uint64_t index = 0;
    std::uint64_t token = 0;
    std::vector<SessionId> sessions;
    const auto turn = [&] {
        Actions actions = core.take_actions();
        if (!actions.append.empty()) {
            core.apply(LogIndex{++index}, std::move(actions.append));
            actions = core.take_actions();
        }
        return std::move(actions.replies);
    };
    core.advance(Instant{1s}, {});
    core.became_leader();
    turn();
    for (std::int64_t i = 0; i < state.range(0); ++i) {
        core.request(RequestToken{++token}, OpenSessionRequest{"", "owner", 15s, 0s, {}});
        for (const auto& [asked, reply] : turn()) {
            sessions.push_back(std::get<SessionReply>(reply).session.id);
        }
    }
    std::size_t next = 0;
    for (auto _ : state) {
        next = (next + 7'919) % sessions.size();
        core.request(RequestToken{++token}, RenewSessionRequest{sessions[next]});
        benchmark::DoNotOptimize(turn().data());
    }
}

BENCHMARK(flows)->Args({1, 64})->Args({1, 1'000})->Args({1, 50'000})->Args({2'000, 50'000});
BENCHMARK(renewals)->Arg(10'000);

// As many as are kept by default; and when as many aborts are known beside them.
BENCHMARK(captures)->Arg(50'000)->Arg(200'000)->Unit(benchmark::kMicrosecond);

BENCHMARK_CAPTURE(transactions, two_phase, Protocol::two_phase)->Arg(1)->Arg(64)->Arg(1'000);
BENCHMARK_CAPTURE(transactions, three_phase, Protocol::three_phase)->Arg(64);

} // namespace
} // namespace concordat::core

BENCHMARK_MAIN();
