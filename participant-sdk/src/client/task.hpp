#pragma once

// The result of a coroutine of the client. With it, one function serves callers that block and
// callers that do not: see waiter.hpp.
//
// The coroutine starts at once and runs until its first wait. Await a task in the expression that
// creates it, so that arguments passed by reference are still alive.
//
// Threading: one thread runs a task and everything that it awaits. Ownership: owns the coroutine.

#include <coroutine>
#include <exception>
#include <expected>
#include <utility>

namespace concordat::client {

template <class Value>
class [[nodiscard]] Task {
public:
    struct promise_type;
    using Handle = std::coroutine_handle<promise_type>;

    struct ResumeCaller {
        bool await_ready() const noexcept { return false; }
        void await_resume() const noexcept {}
        std::coroutine_handle<> await_suspend(Handle ended) const noexcept {
            return ended.promise().caller;
        }
    };

    struct promise_type {
        std::expected<Value, std::exception_ptr> result{std::unexpect};
        std::coroutine_handle<> caller = std::noop_coroutine();

        Task get_return_object() { return Task(Handle::from_promise(*this)); }
        std::suspend_never initial_suspend() const noexcept { return {}; }
        ResumeCaller final_suspend() const noexcept { return {}; }
        void return_value(Value value) { result = std::move(value); }
        void unhandled_exception() { result = std::unexpected(std::current_exception()); }
    };

    Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
    Task& operator=(Task&&) = delete;
    ~Task() {
        if (handle_) {
            handle_.destroy();
        }
    }

    [[nodiscard]] bool is_done() const noexcept { return handle_.done(); }
    /// The value of a task that is done. Once.
    [[nodiscard]] Value take() {
        auto& result = handle_.promise().result;
        if (!result) {
            std::rethrow_exception(result.error());
        }
        return std::move(*result);
    }

    [[nodiscard]] bool await_ready() const noexcept { return is_done(); }
    void await_suspend(std::coroutine_handle<> caller) noexcept {
        handle_.promise().caller = caller;
    }
    Value await_resume() { return take(); }

private:
    explicit Task(Handle handle) : handle_(handle) {}
    Handle handle_;
};

} // namespace concordat::client
