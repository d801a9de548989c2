#include "participant-sdk/src/mysql/session_pool.hpp"

#include <algorithm>
#include <iterator>

namespace concordat::mysql {

SessionPool::SessionPool(MysqlOptions options, Style style)
    : options_(std::move(options)), style_(style) {
    const std::size_t all =
        std::max<std::size_t>(options_.max_connections, style == Style::xa ? 2 : 1);
    const std::size_t ending = style == Style::xa ? std::max<std::size_t>(all / 3, 1) : 0;
    share_of(Use::ending_prepared).limit = ending;
    share_of(Use::work).limit = all - ending;
}

std::expected<SessionPool::Lease, SqlError> SessionPool::acquire(Use use) {
    Share& share = share_of(use);
    std::unique_ptr<Session> idle;
    {
        std::unique_lock lock(mutex_);
        if (!share.returned.wait_for(lock, options_.acquire_timeout,
                                     [&] { return share.in_use < share.limit; })) {
            return std::unexpected(
                SqlError{code::too_many_connections, "all database connections are in use"});
        }
        ++share.in_use;
        if (!share.idle.empty()) {
            idle = std::move(share.idle.back());
            share.idle.pop_back();
        }
    }
    if (idle && !idle->was_closed()) {
        return Lease(idle.release(), {this, use});
    }
    auto opened = Session::open(options_);
    if (opened && style_ == Style::xa && !(*opened)->why_no_xa().empty()) {
        opened = std::unexpected(SqlError{0, (*opened)->why_no_xa()});
    }
    if (!opened) {
        give_back(nullptr, use);
        return std::unexpected(std::move(opened.error()));
    }
    return Lease(opened->release(), {this, use});
}

Answers SessionPool::ask(const Queries& queries) {
    const auto session = acquire();
    return session ? (*session)->ask(queries) : std::unexpected(session.error());
}

void SessionPool::close_idle() {
    std::vector<std::unique_ptr<Session>> stale; // closed outside the lock
    const std::scoped_lock lock(mutex_);
    for (Share& share : shares_) {
        std::ranges::move(std::exchange(share.idle, {}), std::back_inserter(stale));
    }
}

void SessionPool::give_back(Session* leased, Use use) {
    Share& share = share_of(use);
    std::unique_ptr<Session> session(leased);
    const bool is_usable = session && session->reset();
    if (session && !is_usable) {
        close_idle(); // the same failure has most likely hit the others
    }
    {
        const std::scoped_lock lock(mutex_);
        --share.in_use;
        if (is_usable) {
            share.idle.push_back(std::move(session));
        }
    }
    share.returned.notify_one();
}

} // namespace concordat::mysql
