#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/mysql/branch_work.hpp"
#include "participant-sdk/src/mysql/session_pool.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"

#include <concordat/mysql.hpp>

#include <utility>

namespace concordat {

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
    if (client::works_for_a_branch()) {
        MysqlResult result;
        auto read = transaction([&](MysqlTransaction& reader) { result = reader.run(statement); });
        if (!read) {
            return std::unexpected(std::move(read.error()));
        }
        return result;
    }
    auto answers = impl_->ask({{.sql = std::move(text->sql), .is_call = text->verb == "CALL"}});
    if (!answers) {
        return std::unexpected(mysql::public_error(answers.error()));
    }
    return std::move(answers->front());
}

std::expected<void, MysqlError>
MysqlDatabase::transaction(const std::function<void(MysqlTransaction&)>& work) {
    const auto session = impl_->acquire();
    const bool may_write = !client::works_for_a_branch();
    const mysql::Queries begin{{may_write ? "START TRANSACTION" : "START TRANSACTION READ ONLY"}};
    const auto done =
        session ? mysql::run_transaction(**session, work, begin) : std::unexpected(session.error());
    constexpr unsigned write_in_read_only_transaction = 1792;
    if (!done && !may_write && done.error().code == write_in_read_only_transaction) {
        return std::unexpected(MysqlError{0, wire::raise_bypass("MysqlDatabase")});
    }
    if (!done) {
        return std::unexpected(mysql::public_error(done.error()));
    }
    return {};
}

} // namespace concordat
