// reads_bench URL ROWS SECONDS ROUNDS: reads rows of the inventory by their primary key.
//
// One thread takes turns between Service::query() and a prepared statement of libpq. It prints a
// JSON array with both rates of each round.

#include <concordat/service.hpp>
#include <concordat/typed.hpp>

#include <libpq-fe.h>
#include <nlohmann/json.hpp>

#include <iostream>
#include <span>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using Result = std::unique_ptr<PGresult, decltype(&PQclear)>;

constexpr const char* read_stock = "SELECT quantity FROM stock WHERE sku = $1";

/// `read` returns how many rows it has found.
double rate_of(const std::function<std::size_t(const std::string&)>& read, long rows,
               Seconds time) {
    const auto began = Clock::now();
    long count = 0;
    for (; Clock::now() - began < time; ++count) {
        if (read("sku-" + std::to_string(count % rows)) != 1) {
            throw std::runtime_error("a read has found no row");
        }
    }
    return static_cast<double>(count) / Seconds(Clock::now() - began).count();
}

nlohmann::json measure(const std::string& url, long rows, Seconds time, int rounds) {
    concordat::Service service({.name = "reader", .postgres = {.url = url}, .make_tables = false});
    if (const auto started = service.beside([](const std::stop_token&) {}).start(); !started) {
        throw std::runtime_error(started.error());
    }
    const std::unique_ptr<PGconn, decltype(&PQfinish)> bare(PQconnectdb(url.c_str()), PQfinish);
    PQclear(PQprepare(bare.get(), "read", read_stock, 0, nullptr));

    const auto with_query = [&service](const std::string& sku) {
        return service.query(concordat::sql(read_stock, sku)).rows.size();
    };
    const auto with_libpq = [&bare](const std::string& sku) {
        const char* const value = sku.c_str();
        const Result result(PQexecPrepared(bare.get(), "read", 1, &value, nullptr, nullptr, 0),
                            PQclear);
        return static_cast<std::size_t>(PQntuples(result.get()));
    };
    nlohmann::json rates = nlohmann::json::array();
    for (int round = 0; round < rounds; ++round) {
        rates.push_back({rate_of(with_query, rows, time), rate_of(with_libpq, rows, time)});
    }
    return rates;
}

} // namespace

int main(int argc, char** argv) try {
    const std::span words(argv, static_cast<std::size_t>(argc));
    if (words.size() != 5) {
        throw std::invalid_argument("usage: reads_bench URL ROWS SECONDS ROUNDS");
    }
    std::cout << measure(words[1], std::stol(words[2]), Seconds(std::stod(words[3])),
                         std::stoi(words[4]))
              << '\n';
    return 0;
} catch (const std::exception& error) {
    std::cerr << "reads_bench: " << error.what() << '\n';
    return 1;
}
