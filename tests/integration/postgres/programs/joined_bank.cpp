#include <concordat/service.hpp>
#include <concordat/typed.hpp>

namespace {

using concordat::HttpRequest;
using concordat::HttpResponse;
using concordat::PostgresBranch;

struct Credit {
    std::string to;
    long amount = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Credit, to, amount)

void book(const PostgresBranch& branch, const std::string& account, long amount) {
    branch.require(concordat::sql("UPDATE account SET balance = balance + $2 "
                                  "WHERE name = $1 AND balance + $2 >= 0",
                                  account, amount),
                   "no such account, or out of money");
}

// The callee.
HttpResponse credit(const PostgresBranch& branch, const HttpRequest& request) {
    const auto order = concordat::parse_as<Credit>(request.body);
    book(branch, order.to, order.amount);
    return {.body = "{}"};
}

// The caller. A credit that fails has no receipt, which aborts the transaction.
HttpResponse transfer(concordat::Joining& joining, const std::string& partner,
                      const HttpRequest& request) {
    const auto done = joining.transaction("transfer", [&](const PostgresBranch& branch) {
        const long amount = concordat::parse_as<Credit>(request.body).amount;
        book(branch, nlohmann::json::parse(request.body).at("from"), -amount);
        const auto credited = joining.call({.url = partner + "/credit", .body = request.body});
        return credited ? credited->body : std::string();
    });
    if (done) {
        return {.body = *done};
    }
    const bool is_unknown = done.error().kind == concordat::TransactionError::Kind::unknown;
    return {.status = is_unknown ? 504 : 409, .body = nlohmann::json(done.error().detail).dump()};
}

} // namespace

int main(int argc, char** argv) {
    std::string partner;
    concordat::Service service(
        {.tables = "CREATE TABLE IF NOT EXISTS account (name text PRIMARY KEY, balance bigint)",
         .server = {.service = [&](const HttpRequest& request) {
             return request.method == "POST" && request.target == "/transfer"
                        ? transfer(service.joining(), partner, request)
                        : HttpResponse{.status = 404};
         }}});
    service.setting("partner", partner, "base URL of the other bank");
    service.join({.pattern = "POST /credit", .handler = credit, .required = true});
    return service.run(argc, argv);
}
