// The terminals of the workload, without keying and thinking times.
//
// Each request prints a line: its id, its kind, its result, and the seconds of its start and end.
// The program ends after --seconds, or at SIGTERM.

#include "participant-sdk/base/command_line/command_line.hpp"
#include "tests/bench/tpcc/inputs.hpp"
#include "tests/bench/tpcc/systems.hpp"

#include <fmt/format.h>

#include <array>
#include <csignal>
#include <thread>

namespace concordat::tpcc {
namespace {

struct Options {
    std::string system;
    std::string orders;
    std::string inventory;
    std::vector<std::string> nodes;
    long clients = 32;
    long warehouses = 4;
    double seconds = 5;
    bool has_only_orders = false;
};

/// An unknown item gets the price 0, because the transaction itself must find it (clause 2.4.2.3).
Result place(NewOrder order, auto& system) {
    std::string items;
    for (const Line& line : order.lines) {
        items += (items.empty() ? "{" : ",") + std::to_string(line.item);
    }
    const Json prices = Json::parse(system.prices(items + "}"), nullptr, false);
    if (!prices.is_object()) {
        return Result::failed;
    }
    for (Line& line : order.lines) {
        line.price = prices.value(std::to_string(line.item), 0L);
    }
    return system.run(order);
}

void run_terminals(const Options& options, const sigset_t& signals, const auto& connect) {
    static constexpr std::array names{"committed", "refused", "failed", "unknown"};
    std::vector<decltype(connect())> systems;
    std::generate_n(std::back_inserter(systems), options.clients, connect);
    const auto now = [zero = std::chrono::steady_clock::now()] {
        return std::chrono::duration<double>(std::chrono::steady_clock::now() - zero).count();
    };
    const auto work = [&](const std::stop_token& stop, long number) {
        auto& system = systems[static_cast<std::size_t>(number)];
        Inputs inputs((number % options.warehouses) + 1, options.warehouses);
        while (!stop.stop_requested()) {
            const double start = now();
            const std::string id = Xid::random().value();
            const bool is_order = options.has_only_orders || inputs.wants_new_order();
            const Result result =
                is_order ? place(inputs.new_order(id), system) : system.run(inputs.payment(id));
            fmt::print("{} {} {} {:.4f} {:.4f}\n", id, is_order ? "order" : "payment",
                       names.at(std::to_underlying(result)), start, now());
        }
    };
    std::vector<std::jthread> terminals;
    terminals.reserve(systems.size());
    for (long number = 0; number < options.clients; ++number) {
        terminals.emplace_back(work, number);
    }
    const auto milliseconds = static_cast<long>(options.seconds * 1000);
    const timespec limit{milliseconds / 1000, milliseconds % 1000 * 1'000'000};
    sigtimedwait(&signals, nullptr, &limit);
    std::ranges::for_each(terminals, &std::jthread::request_stop);
}

void run(const Options& options) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    if (options.system == "single") {
        run_terminals(options, signals, [&] { return OneDatabase(options.orders); });
    } else if (options.system == "by-hand") {
        run_terminals(options, signals, [&] { return ByHand(options.orders, options.inventory); });
    } else {
        Client coordinator({.coordinators = options.nodes,
                            .max_connections = static_cast<std::size_t>(options.clients)});
        transport::IoThreads threads(1);
        threads.start();
        transport::Client http(threads, {});
        run_terminals(options, signals, [&] {
            return Coordinated{coordinator, http,
                               transport::parse_base_url(options.orders).value().origin,
                               transport::parse_base_url(options.inventory).value().origin,
                               options.system == "saga"};
        });
    }
}

} // namespace
} // namespace concordat::tpcc

int main(int argc, char** argv) {
    concordat::tpcc::Options options;
    CLI::App app{"New-Order and Payment, derived from TPC-C"};
    app.add_option("system", options.system)
        ->required()
        ->check(CLI::IsMember({"single", "by-hand", "2pc", "saga"}));
    app.add_option("--orders", options.orders, "URL of that service or database")->required();
    app.add_option("--inventory", options.inventory, "URL of the other one");
    app.add_option("--node", options.nodes, "URLs of the nodes, the leader first");
    app.add_option("--clients", options.clients);
    app.add_option("--warehouses", options.warehouses);
    app.add_option("--seconds", options.seconds);
    app.add_flag("--only-orders", options.has_only_orders, "leave Payment out");
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        return parsed.error() == 0 ? 0 : 2;
    }
    concordat::tpcc::run(options);
    return 0;
}
