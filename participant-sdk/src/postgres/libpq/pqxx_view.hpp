#pragma once

// A session of libpq as libpqxx sees it: the view ends, and the session stays open.
//
// Threading and errors: as libpqxx. Ownership: none; the session must outlive the view.

#include <concordat/pqxx.hpp>

#include <libpq-fe.h>

#include <string>
#include <tuple>
#include <utility>

namespace concordat::postgres {

#if PQXX_VERSION_MAJOR < 7
// "Connects" to a session that is there, and leaves it open. So one that breaks never comes back by
// itself: it would run the rest of somebody's work outside its transaction.
class LentSession : public pqxx::connectionpolicy {
public:
    explicit LentSession(PGconn* raw) : pqxx::connectionpolicy(std::string()), raw_(raw) {}
    handle do_startconnect(handle) override { return raw_; }
    handle do_dropconnect(handle) noexcept override { return nullptr; }
    handle do_disconnect(handle) noexcept override { return nullptr; }

private:
    PGconn* raw_;
};

class PqxxView final : private LentSession, public pqxx::connection_base {
public:
    explicit PqxxView(PGconn* raw)
        : LentSession(raw), pqxx::connection_base(static_cast<LentSession&>(*this)) {
        init();
    }
    PqxxView(const PqxxView&) = delete;
    PqxxView& operator=(const PqxxView&) = delete;
    ~PqxxView() { close(); }
    [[nodiscard]] PqxxConnection& connection() { return *this; }
};
#else
class PqxxView final {
public:
    explicit PqxxView(PGconn* raw) : lent_(pqxx::connection::seize_raw_connection(raw)) {}
    PqxxView(const PqxxView&) = delete;
    PqxxView& operator=(const PqxxView&) = delete;
    ~PqxxView() { std::ignore = std::move(lent_).release_raw_connection(); }
    [[nodiscard]] PqxxConnection& connection() { return lent_; }

private:
    pqxx::connection lent_;
};
#endif

} // namespace concordat::postgres
