#pragma once

// Tells a client whether the calling thread runs joined work. The client cannot ask the service's
// library for that, because it links without it.
//
// Threading: each thread has its own pointer. Ownership: TransactionScope sets it, and keeps the
// object alive.

namespace concordat::client {

class JoinedWork {
public:
    virtual ~JoinedWork() = default;
    [[nodiscard]] virtual bool has_ended() const = 0;
};

/// Null outside joined work.
inline thread_local const JoinedWork* joined_work_of_this_thread = nullptr;

} // namespace concordat::client
