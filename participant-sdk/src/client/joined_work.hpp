#pragma once

// Tells whether an abort can still undo the work of the calling thread, which is true of joined
// work and of a participant's handler. A client cannot ask the service's library for that, because
// it links without it.
//
// Threading: each thread has its own pointer. Ownership: a scope sets it, and keeps the object
// alive.

#include <utility>

namespace concordat::client {

class JoinedWork {
public:
    virtual ~JoinedWork() = default;
    [[nodiscard]] virtual bool has_ended() const = 0;
};

/// Null in an outside block, and on threads that work for no branch.
inline thread_local const JoinedWork* joined_work_of_this_thread = nullptr;

[[nodiscard]] inline bool works_for_a_branch() {
    return joined_work_of_this_thread != nullptr && !joined_work_of_this_thread->has_ended();
}

/// Lives while a participant's handler runs.
class HandlerScope final : public JoinedWork {
public:
    HandlerScope() : before_(std::exchange(joined_work_of_this_thread, this)) {}
    ~HandlerScope() override { joined_work_of_this_thread = before_; }
    HandlerScope(const HandlerScope&) = delete;
    HandlerScope& operator=(const HandlerScope&) = delete;
    [[nodiscard]] bool has_ended() const override { return false; }

private:
    const JoinedWork* before_;
};

inline constexpr const char* outside_is_missing =
    "this transaction would stay if the one around it aborts: "
    "begin it in a TransactionScope with TransactionContext::outside()";

} // namespace concordat::client
