// trip-service: hotel, flight and payment of a trip, each a service with a database of its own. A
// trip is a saga: rooms and seats are taken at once, and given back when the money does not
// suffice.
//
//   --name hotels | flights    GET /places/{name}         PUT /places/{name} {"free"}
//   --name payments            GET /accounts/{customer}   PUT /accounts/{customer} {"balance"}
//                              POST /trips {"customer", "hotel", "flight", "amount"}

#include "participant-sdk/examples/example.hpp"

#include <optional>

using concordat::HttpRequest;
using concordat::HttpResponse;
using example::Json;

namespace {

// ---------------------------------------------------------------- hotels and flights

constexpr const char* places_schema = R"(
CREATE TABLE IF NOT EXISTS place (
    name text PRIMARY KEY,
    free bigint NOT NULL CHECK (free >= 0)
);
CREATE TABLE IF NOT EXISTS booking (
    id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    trip  text NOT NULL,
    place text NOT NULL REFERENCES place
))";

// PostgreSQL reads the JSON: it refuses a text with a NUL, at which libpq would end it silently.
concordat::VoteCast book(const concordat::PostgresBranch& branch) {
    const std::string wanted(branch.payload());
    const auto taken = branch.run({"UPDATE place SET free = free - 1"
                                   " WHERE name = $1::jsonb ->> 'place' AND free > 0",
                                   {wanted}});
    if (taken.affected_rows == 0) {
        return concordat::vote_no("nothing is free");
    }
    const auto booked = branch.run({"INSERT INTO booking (trip, place)"
                                    " SELECT $1::text, $2::jsonb ->> 'place' RETURNING id",
                                    {branch.key().xid.value(), wanted}});
    return concordat::vote_yes("{\"booking\":" + booked.rows.at(0).at(0).value_or("null") + "}");
}

// The step's own result says what is to be cancelled. Others may have booked since, so one place
// more is free, not as many as there were.
concordat::VoteCast cancel(const concordat::PostgresBranch& branch) {
    branch.add({"WITH gone AS (DELETE FROM booking WHERE id = ($1::jsonb ->> 'booking')::bigint"
                " RETURNING place) UPDATE place SET free = free + 1 FROM gone WHERE name = place",
                {std::string(branch.result())}});
    return concordat::vote_yes();
}

// ---------------------------------------------------------------- payments

constexpr const char* accounts_schema = R"(
CREATE TABLE IF NOT EXISTS account (
    customer text PRIMARY KEY,
    balance  bigint NOT NULL CHECK (balance >= 0)
))";

// The last step: when it has taken effect, the trip is certain, so it needs no way back.
concordat::VoteCast pay(const concordat::PostgresBranch& branch) {
    const auto paid =
        branch.run({"UPDATE account SET balance = balance - ($1::jsonb ->> 'amount')::bigint"
                    " WHERE customer = $1::jsonb ->> 'customer'"
                    " AND balance >= ($1::jsonb ->> 'amount')::bigint",
                    {std::string(branch.payload())}});
    return paid.affected_rows == 0 ? concordat::vote_no("out of money") : concordat::vote_yes();
}

// Hotel and flight side by side, then the payment.
concordat::Submission trip_of(const Json& wanted) {
    const auto place = [&wanted](const char* which) {
        return Json{{"place", wanted.at(which)}}.dump();
    };
    const Json payment = {{"customer", wanted.at("customer")}, {"amount", wanted.at("amount")}};
    concordat::Submission trip;
    trip.steps = {{.name = "hotel",
                   .participant = "hotels",
                   .payload = place("hotel"),
                   .compensation = concordat::Compensation{}},
                  {.name = "flight",
                   .participant = "flights",
                   .payload = place("flight"),
                   .compensation = concordat::Compensation{},
                   .after = std::vector<std::string>{}},
                  {.name = "payment",
                   .participant = "payments",
                   .payload = payment.dump(),
                   .after = std::vector<std::string>{"hotel", "flight"},
                   .pivot = true}};
    return trip;
}

HttpResponse book_trip(concordat::Client& client, const HttpRequest& request) {
    const auto done = client.submit(trip_of(Json::parse(request.body)));
    if (!done) {
        // It may be booked all the same: GET /v1/transactions/{trip} at a coordinator tells.
        return example::answer(503, {{"trip", done.error().xid}, {"error", done.error().detail}});
    }
    if (done->outcome != concordat::Outcome::committed) {
        return example::answer(409, {{"trip", done->xid}, {"reason", done->detail}});
    }
    Json body = {{"trip", done->xid}};
    for (const concordat::BranchStatus& step : done->branches) {
        body[step.step] = Json::parse(step.result.empty() ? "null" : step.result);
    }
    return example::answer(201, body);
}

// ---------------------------------------------------------------- what there is

/// A table of names and numbers: how much is free, or how much money is there.
struct Stock {
    const char* path;
    std::string table;
    std::string key;
    std::string number;
};

HttpResponse look_or_put(concordat::Service& service, const Stock& stock, const std::string& name,
                         const HttpRequest& request) {
    if (request.method == "PUT") {
        const auto wanted = example::count_in(request, stock.number);
        service.query(concordat::sql(
            "INSERT INTO " + stock.table + " VALUES ($1, $2) ON CONFLICT (" + stock.key +
                ") DO UPDATE SET " + stock.number + " = excluded." + stock.number,
            name, wanted));
        return example::answer(200, {{stock.number, wanted}});
    }
    const auto found = concordat::row_as<std::int64_t>(service.query(concordat::sql(
        "SELECT " + stock.number + " FROM " + stock.table + " WHERE " + stock.key + " = $1",
        name)));
    return found ? example::answer(200, {{stock.number, *found}})
                 : example::answer(404, {{"error", "there is no " + name}});
}

} // namespace

int main(int argc, char** argv) {
    std::optional<concordat::Service> service;
    const auto route = [&service](const HttpRequest& request) {
        const bool takes_money = service->options().name == "payments";
        if (takes_money && request.method == "POST" && request.target == "/trips") {
            return book_trip(service->client(), request);
        }
        const Stock stock = takes_money ? Stock{"/accounts/", "account", "customer", "balance"}
                                        : Stock{"/places/", "place", "name", "free"};
        const auto name = example::after(request.target, stock.path);
        return name.empty() ? example::answer(404, {{"error", "no such resource"}})
                            : look_or_put(*service, stock, name, request);
    };
    service.emplace(concordat::ServiceOptions{
        .name = "hotels",
        .tables = std::string(places_schema) + ";" + accounts_schema,
        .server = {.async_service = example::routes([&](const auto& request, const auto& respond) {
                       respond(route(request));
                   })}});
    service->work(
        [&service](concordat::PostgresBranch& branch) {
            return service->options().name == "payments" ? pay(branch) : book(branch);
        },
        cancel);
    return example::run(*service, argc, argv);
}
