// A reservation with a result: it books a parcel, and returns the number that the database gives
// it.

#include <concordat/service.hpp>
#include <concordat/typed_rows.hpp>

namespace {

using concordat::PostgresBranch;
using concordat::sql;

constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS parcel (
    xid          text PRIMARY KEY,
    number       bigint GENERATED ALWAYS AS IDENTITY,
    is_confirmed boolean NOT NULL DEFAULT false
))";

concordat::VoteCast reserve(const PostgresBranch& branch) {
    const auto numbers = concordat::rows_as<long>(branch.run(
        sql("INSERT INTO parcel VALUES ($1) RETURNING number", branch.key().xid.value())));
    return concordat::vote_yes(nlohmann::json{{"number", numbers.at(0)}});
}

void confirm(const PostgresBranch& branch) {
    branch.add(
        sql("UPDATE parcel SET is_confirmed = true WHERE xid = $1", branch.key().xid.value()));
}

void release(const PostgresBranch& branch) {
    branch.add(sql("DELETE FROM parcel WHERE xid = $1", branch.key().xid.value()));
}

} // namespace

int main(int argc, char** argv) {
    return concordat::Service({.name = "parcels", .tables = schema})
        .reserve({.reserve = reserve, .confirm = confirm, .release = release})
        .run(argc, argv);
}
