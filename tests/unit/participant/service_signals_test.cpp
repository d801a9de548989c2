#include <concordat/service.hpp>

#include <gtest/gtest.h>
#include <pthread.h>

#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <mutex>
#include <stop_token>
#include <thread>

namespace concordat {
namespace {

void wait_for(const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait(lock, stop, [] { return false; });
}

// Purpose: a program with its own server must still get SIGTERM.
TEST(ServiceSignals, configure_and_start_block_none) {
    Service service({.name = "worker", .make_tables = false});
    ASSERT_FALSE(service.beside(wait_for).configure());
    ASSERT_TRUE(service.start());
    sigset_t blocked;
    pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    for (const int signal : {SIGTERM, SIGINT, SIGHUP}) {
        EXPECT_EQ(sigismember(&blocked, signal), 0);
    }
}

int run_until_an_earlier_thread_gets(int signal) {
    Service service({.name = "worker", .make_tables = false});
    pthread_t target{};
    service.beside([&](const std::stop_token& stop) {
        pthread_kill(target, signal);
        wait_for(stop);
    });
    if (const auto status = service.configure()) {
        return *status;
    }
    std::jthread earlier(wait_for);
    target = earlier.native_handle();
    return service.run();
}

// Purpose: the system may give the signal to any thread, and the service must end in order.
TEST(ServiceSignals, run_gets_the_signal_of_an_earlier_thread) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    EXPECT_EXIT(std::_Exit(run_until_an_earlier_thread_gets(SIGTERM)), ::testing::ExitedWithCode(0),
                "");
}

} // namespace
} // namespace concordat
