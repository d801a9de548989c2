// The consumer's session with the database of the effects.
//
// What: opens it, lends it to libpqxx, and tells whose fault a failure was: the database's, which
// passes, or that of what it was asked. A handler may turn the exceptions of libpqxx into whatever
// it likes, so the answers of the server itself are looked at.
//
// Threading: one thread. Errors: in words.
#pragma once

#include "participant-sdk/src/postgres/libpq/pqxx_view.hpp"

#include <concordat/inbox.hpp>
#include <concordat/pqxx.hpp>

#include <libpq-fe.h>

#include <expected>
#include <functional>
#include <memory>
#include <string>

namespace concordat::inbox {

class Database {
public:
    explicit Database(const Options& options) noexcept : options_(options) {}

    // Opens a session, unless there is one.
    [[nodiscard]] std::expected<void, std::string> open();
    [[nodiscard]] bool is_open() const noexcept { return session_ != nullptr; }
    void close() noexcept { session_.reset(); }
    // Only after open().
    [[nodiscard]] PqxxConnection& connection() { return session_->view->connection(); }

    // Commits unless `work` throws. Throws as libpqxx does.
    void transact(const std::function<void()>& work);
    [[nodiscard]] bool is_in_transaction() const noexcept { return transaction_ != nullptr; }
    // Only within transact().
    [[nodiscard]] pqxx::work& transaction() const { return *transaction_; }
    // Throws if a statement has aborted the transaction: its COMMIT would roll back silently.
    void require_no_failure() const;

    void forget_errors() noexcept { session_->last_error.clear(); }
    // The session is lost, or its last error was one that another attempt may not meet.
    [[nodiscard]] bool is_to_blame() const noexcept;

private:
    struct Session {
        std::unique_ptr<PGconn, decltype(&PQfinish)> handle{nullptr, &PQfinish};
        std::string last_error; // its SQLSTATE
        std::unique_ptr<postgres::PqxxView> view;
    };

    const Options& options_;
    std::unique_ptr<Session> session_;
    std::unique_ptr<pqxx::work> transaction_;
};

} // namespace concordat::inbox
