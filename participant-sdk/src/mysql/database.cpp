#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/session_pool.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"

#include <concordat/mysql.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace concordat {
namespace {

constexpr const char* begin_read_only = "START TRANSACTION READ ONLY";

std::unexpected<MysqlError> bypass() {
    return std::unexpected(MysqlError{0, wire::raise_bypass("MysqlDatabase")});
}

std::unexpected<MysqlError> error_of(const mysql::SqlError& error, bool may_write) {
    constexpr unsigned write_in_read_only_transaction = 1792;
    return !may_write && error.code == write_in_read_only_transaction
               ? bypass()
               : std::unexpected(mysql::public_error(error));
}

} // namespace

class MysqlDatabase::Impl : public mysql::SessionPool {
public:
    using SessionPool::SessionPool;
};

MysqlDatabase::MysqlDatabase(const MysqlOptions& options)
    : impl_(std::make_unique<Impl>(options, mysql::Style::local_transactions)) {}

MysqlDatabase::~MysqlDatabase() = default;

std::expected<MysqlResult, MysqlError> MysqlDatabase::run(const MysqlStatement& statement) {
    auto text = mysql::text_of(statement);
    if (!text) {
        return std::unexpected(MysqlError{0, std::move(text.error())});
    }
    if (text->verb == "SET" || text->verb == "USE" || text->verb == "LOCK") {
        return std::unexpected(MysqlError{0, text->verb + " would change a shared connection"});
    }
    const mysql::Query query{.sql = std::move(text->sql), .is_call = text->verb == "CALL"};
    const bool may_write = !client::works_for_a_branch();
    // DDL would end the read-only transaction, and then run.
    constexpr std::array reading{"SELECT", "WITH", "TABLE",   "VALUES",  "DO",
                                 "CALL",   "SHOW", "EXPLAIN", "DESCRIBE"};
    if (!may_write && std::ranges::find(reading, text->verb) == reading.end()) {
        return bypass();
    }
    auto answers = impl_->ask(may_write ? mysql::Queries{query}
                                        : mysql::Queries{{begin_read_only}, query, {"COMMIT"}});
    if (!answers) {
        return error_of(answers.error(), may_write);
    }
    return std::move(answers->at(may_write ? 0 : 1));
}

std::expected<void, MysqlError>
MysqlDatabase::transaction(const std::function<void(MysqlTransaction&)>& work) {
    const auto session = impl_->acquire();
    const bool may_write = !client::works_for_a_branch();
    const mysql::Queries begin{{may_write ? "START TRANSACTION" : begin_read_only}};
    const auto done =
        session ? mysql::run_transaction(**session, work, begin) : std::unexpected(session.error());
    if (!done) {
        return error_of(done.error(), may_write);
    }
    return {};
}

} // namespace concordat
