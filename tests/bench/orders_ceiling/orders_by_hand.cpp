// orders_by_hand: the two services that a team would write without a coordinator.
//
// The order service prepares its own transaction while it asks the inventory to prepare, and then
// commits both side by side. It stores no decision, so a crash would leave prepared transactions
// that nobody ends. The order's id is its Idempotency-Key, which the primary key keeps unique.
//
//   order service (with --inventory)   POST /orders
//   inventory                          POST /prepare, POST /end

#include "participant-sdk/base/command_line/command_line.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"
#include "tests/bench/orders_ceiling/statements.hpp"
#include "tests/bench/tpcc/direct_session.hpp"

#include <nlohmann/json.hpp>
#include <unistd.h>

#include <future>
#include <iostream>

namespace concordat::bench {
namespace {

using Json = nlohmann::json;
using tpcc::DirectSession;

constexpr std::size_t workers = 32;

std::string text_in(const Json& body, const char* field) {
    const Json& value = body.at(field);
    return value.is_string() ? value.get<std::string>() : value.dump();
}

int serve_inventory(DirectSession& database, const transport::Request& request) {
    const Json body = Json::parse(request.body);
    const std::string gid = " '" + text_in(body, "id") + "-inventory'";
    if (request.path() == "/end") {
        database.command((body.at("commits") ? "COMMIT PREPARED" : "ROLLBACK PREPARED") + gid);
    } else {
        database.command("BEGIN").add({take, {text_in(body, "sku"), text_in(body, "quantity")}});
        database.command("PREPARE TRANSACTION" + gid);
    }
    return database.send().missed_a_row ? 409 : 200;
}

class Orders {
public:
    explicit Orders(transport::Origin inventory) : inventory_(std::move(inventory)) {
        threads_.start();
    }

    int place_order(DirectSession& database, const transport::Request& request) {
        const std::string id(request.headers.find("Idempotency-Key").value_or(""));
        if (id.empty() || id.find_first_not_of("0123456789abcdef") != std::string::npos) {
            return 400; // it becomes part of a statement
        }
        const Json body = Json::parse(request.body);
        const std::string customer = text_in(body, "customer");
        const std::string sku = text_in(body, "sku");
        const std::string quantity = text_in(body, "quantity");
        const std::string amount = text_in(body, "amount");
        const std::string gid = " '" + id + "-orders'";

        auto vote = ask("/prepare", {{"id", id}, {"sku", sku}, {"quantity", quantity}});
        const std::string number =
            database.command("BEGIN").add({place, {id, customer, amount}}).send().value;
        if (!number.empty()) {
            database.add({add_line, {id, sku, quantity}});
            database.add({announce, {customer, Json{{"order", id}, {"number", number}}.dump()}});
        }
        database.command("PREPARE TRANSACTION" + gid).send();
        const bool commits = vote.get() && !number.empty();

        auto ended = ask("/end", {{"id", id}, {"commits", commits}});
        database.command((commits ? "COMMIT PREPARED" : "ROLLBACK PREPARED") + gid).send();
        if (!ended.get()) {
            return 500;
        }
        return commits ? 201 : 409;
    }

private:
    std::future<bool> ask(const char* target, const Json& body) {
        const auto agrees = std::make_shared<std::promise<bool>>();
        client_.send(inventory_, {.target = target, .headers = {}, .body = body.dump()},
                     [agrees](const transport::Client::Result& answer) {
                         agrees->set_value(answer && answer->status == 200);
                     });
        return agrees->get_future();
    }

    const transport::Origin inventory_;
    transport::IoThreads threads_{1, "client"};
    transport::Client client_{threads_, {}};
};

using Route = std::function<int(DirectSession&, const transport::Request&)>;

// Each worker has a connection. An error of the database ends the process, and with it the run.
int serve(std::uint16_t port, const std::string& url, const Route& route) {
    participant::WorkerPool pool("worker", workers, 10'000);
    const auto queue = [&](transport::Request&& request, transport::Responder respond) {
        static_cast<void>(
            pool.submit([&, request = std::move(request), respond = std::move(respond)]() mutable {
                thread_local DirectSession database(url);
                transport::Response response;
                response.status = request.method == "POST" ? route(database, request) : 200;
                respond(std::move(response));
            }));
    };
    transport::IoThreads threads(1, "server");
    threads.start();
    transport::ServerOptions options;
    options.port = port;
    transport::Server server(threads, options, queue);
    if (const auto started = server.start(); !started) {
        std::cerr << "orders_by_hand: " << started.error() << '\n';
        return 1;
    }
    return ::pause();
}

} // namespace
} // namespace concordat::bench

int main(int argc, char** argv) {
    using namespace concordat;
    std::uint16_t port = 0;
    std::string database;
    std::string inventory;
    CLI::App app{"The order service or the inventory, with prepared transactions by hand"};
    app.add_option("--port", port, "on loopback")->required();
    app.add_option("--database", database, "URL of its database")->required();
    app.add_option("--inventory", inventory, "URL of the inventory; the inventory itself has none");
    if (const auto parsed = command_line::parse(app, argc, argv); !parsed) {
        return parsed.error() == 0 ? 0 : 2;
    }
    if (inventory.empty()) {
        return bench::serve(port, database, bench::serve_inventory);
    }
    bench::Orders orders(transport::parse_base_url(inventory).value().origin);
    return bench::serve(port, database, std::bind_front(&bench::Orders::place_order, &orders));
}
