// orders_ceiling: the orders of the example services on their databases alone.
//
// What: the same business statements, PREPARE TRANSACTION on both databases side by side, then
// COMMIT PREPARED on both. No HTTP, no coordinator, no tables of the SDK but the outbox, statements
// that are prepared once and sent together: what no coordinator can be faster than.
//
// As a saga, each database commits in turn. With a pivot, the order is prepared before the goods
// commit, and committed after them. Each order pays for its own commits, which sagas may share.
//
// Exit code: 0, or 1 with a sentence when a database refuses something.
#include "participant-sdk/base/command_line/command_line.hpp"
#include "tests/bench/load_generator/histogram.hpp"
#include "tests/bench/load_generator/observation.hpp"
#include "tests/bench/orders_ceiling/statements.hpp"

#include <fmt/format.h>
#include <libpq-fe.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace concordat::bench {

namespace {

using Clock = std::chrono::steady_clock;

struct Options {
    std::string orders;
    std::string inventory;
    std::string protocol = "2pc";
    int postgres_pid = 0;
    std::size_t clients = 32;
    std::size_t rows = 10'000;
    double seconds = 10;
    double warm_up_seconds = 2;
};

class Session {
public:
    explicit Session(const std::string& url) : handle_(PQconnectdb(url.c_str()), &PQfinish) {
        check(PQstatus(handle_.get()) == CONNECTION_OK);
    }
    void prepare(const char* name, const char* statement) {
        const std::unique_ptr<PGresult, decltype(&PQclear)> done(
            PQprepare(handle_.get(), name, statement, 0, nullptr), &PQclear);
        check(PQresultStatus(done.get()) == PGRES_COMMAND_OK);
    }
    void start_pipeline() { check(PQenterPipelineMode(handle_.get()) == 1); }
    void add(const std::string& statement) {
        check(PQsendQueryParams(handle_.get(), statement.c_str(), 0, nullptr, nullptr, nullptr,
                                nullptr, 0) == 1);
    }
    void add(const char* prepared, const std::vector<std::string>& values) {
        std::vector<const char*> texts;
        texts.reserve(values.size());
        for (const std::string& value : values) {
            texts.push_back(value.c_str());
        }
        check(PQsendQueryPrepared(handle_.get(), prepared, static_cast<int>(texts.size()),
                                  texts.data(), nullptr, nullptr, 0) == 1);
    }
    void send() { check(PQpipelineSync(handle_.get()) == 1 && PQflush(handle_.get()) == 0); }
    /// Until everything that was sent has succeeded.
    void finish() {
        for (;;) {
            const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(handle_.get()),
                                                                       &PQclear);
            if (result == nullptr) {
                continue; // between two statements
            }
            const ExecStatusType status = PQresultStatus(result.get());
            if (status == PGRES_PIPELINE_SYNC) {
                return;
            }
            check(status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK);
        }
    }

    void exchange() {
        send();
        finish();
    }

private:
    void check(bool good) const {
        if (!good) {
            throw std::runtime_error(PQerrorMessage(handle_.get()));
        }
    }
    std::unique_ptr<PGconn, decltype(&PQfinish)> handle_;
};

class Shop {
public:
    explicit Shop(const Options& options)
        : orders_(options.orders),
          inventory_(options.inventory),
          prepares_order_(options.protocol != "saga"),
          is_in_turn_(options.protocol == "saga" || options.protocol == "pivot") {
        orders_.prepare("place", place);
        orders_.prepare("add_line", add_line);
        orders_.prepare("announce", announce);
        inventory_.prepare("take", take);
        orders_.start_pipeline();
        inventory_.start_pipeline();
    }

    void order(const std::string& id, std::size_t row) {
        const std::string customer = fmt::format("customer-{}", row);
        const std::string sku = fmt::format("sku-{}", row);
        orders_.add("BEGIN");
        orders_.add("place", {id, customer, "1"});
        orders_.add("add_line", {id, sku, "1"});
        orders_.add("announce", {customer, fmt::format(R"({{"order":"{}"}})", id)});
        orders_.add(prepares_order_ ? fmt::format("PREPARE TRANSACTION '{}-orders'", id)
                                    : "COMMIT");
        if (is_in_turn_) {
            orders_.exchange();
            inventory_.add("take", {sku, "1"});
            inventory_.exchange();
            if (prepares_order_) {
                orders_.add(fmt::format("COMMIT PREPARED '{}-orders'", id));
                orders_.exchange();
            }
            return;
        }
        inventory_.add("BEGIN");
        inventory_.add("take", {sku, "1"});
        inventory_.add(fmt::format("PREPARE TRANSACTION '{}-inventory'", id));
        exchange();
        orders_.add(fmt::format("COMMIT PREPARED '{}-orders'", id));
        inventory_.add(fmt::format("COMMIT PREPARED '{}-inventory'", id));
        exchange();
    }

private:
    void exchange() {
        orders_.send();
        inventory_.send();
        orders_.finish();
        inventory_.finish();
    }
    Session orders_;
    Session inventory_;
    const bool prepares_order_;
    const bool is_in_turn_;
};

struct Tally {
    std::atomic<bool> measuring{false};
    std::atomic<bool> stopping{false};
    std::atomic<std::size_t> number{0};
    std::mutex mutex;
    Histogram latency;
    std::string error;
};

void order_until_stopped(const Options& options, const std::string& run, Tally& tally) {
    Histogram latency;
    std::string error;
    try {
        Shop shop(options);
        while (!tally.stopping) {
            const std::size_t number = tally.number++;
            const auto began = Clock::now();
            shop.order(fmt::format("{}-{}", run, number), number % options.rows);
            if (tally.measuring) {
                latency.record(Clock::now() - began);
            }
        }
    } catch (const std::exception& failure) {
        error = failure.what();
    }
    const std::scoped_lock lock(tally.mutex);
    tally.latency.merge(latency);
    tally.error = error.empty() ? tally.error : error;
}

int run(const Options& options) {
    Tally tally;
    const std::string name = fmt::format("ceiling-{}", Clock::now().time_since_epoch().count());
    std::vector<std::jthread> clients;
    clients.reserve(options.clients);
    for (std::size_t client = 0; client < options.clients; ++client) {
        clients.emplace_back([&] { order_until_stopped(options, name, tally); });
    }
    std::this_thread::sleep_for(std::chrono::duration<double>(options.warm_up_seconds));
    const auto cpu_before = cpu_time_of(options.postgres_pid);
    const auto began = Clock::now();
    tally.measuring = true;
    std::this_thread::sleep_for(std::chrono::duration<double>(options.seconds));
    tally.measuring = false;
    const std::chrono::duration<double> window = Clock::now() - began;
    const auto cpu_after = cpu_time_of(options.postgres_pid);
    tally.stopping = true;
    clients.clear();
    if (!tally.error.empty() || tally.latency.count() == 0 || !cpu_before || !cpu_after) {
        std::cerr << "orders_ceiling: " << (tally.error.empty() ? "no order" : tally.error) << '\n';
        return 1;
    }
    const auto orders = static_cast<double>(tally.latency.count());
    const auto milliseconds = [](std::chrono::nanoseconds time) {
        return std::chrono::duration<double, std::milli>(time).count();
    };
    std::cout
        << fmt::format(
               R"({{"per_second":{},"latency_ms":{{"p50":{},"p99":{}}},"cpu_ms_per_transaction":[{}]}})",
               orders / window.count(), milliseconds(tally.latency.quantile(0.5)),
               milliseconds(tally.latency.quantile(0.99)),
               milliseconds(*cpu_after - *cpu_before) / orders)
        << '\n';
    return 0;
}

} // namespace

} // namespace concordat::bench

int main(int argc, char** argv) {
    concordat::bench::Options options;
    CLI::App app{"Orders on the databases of the example services, without coordinator and SDK"};
    app.add_option("--orders", options.orders, "URL of the order service's database")->required();
    app.add_option("--inventory", options.inventory, "URL of the other one")->required();
    app.add_option("--pid", options.postgres_pid, "the server's first process")->required();
    app.add_option("--protocol", options.protocol, "2pc, saga or pivot. 3pc counts as 2pc");
    app.add_option("--clients", options.clients, "each has one order outstanding");
    app.add_option("--rows", options.rows, "customers and articles, taken in turn");
    app.add_option("--seconds", options.seconds, "measured window");
    app.add_option("--warm-up", options.warm_up_seconds, "seconds before it");
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        return parsed.error() == 0 ? 0 : 2;
    }
    return concordat::bench::run(options);
}
