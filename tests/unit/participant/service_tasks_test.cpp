#include "participant-sdk/base/transport/latch.hpp"

#include <concordat/log.hpp>
#include <concordat/service.hpp>

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <stdexcept>
#include <thread>

namespace concordat {
namespace {

/// On another thread, because run() changes the signal mask of its own.
int exit_status_of(Service& service) {
    int status = -1;
    std::jthread([&] { status = service.run(); }).join();
    return status;
}

// Purpose: a job needs neither work, database nor coordinators, and ends with its last task.
TEST(ServiceTasks, a_service_without_work_ends_with_its_tasks) {
    std::atomic<int> ended = 0;
    std::latch first(1);
    Service job({.name = "job", .make_tables = false});
    job.beside([&](const std::stop_token&) {
        ++ended;
        first.count_down();
    });
    job.beside([&](const std::stop_token& stop) {
        transport::wait_for(first);
        ended += stop.stop_requested() ? 0 : 1;
    });
    EXPECT_EQ(exit_status_of(job), 0);
    EXPECT_EQ(ended, 2);
}

// Purpose: a task that throws must not abort the process, nor leave it running without the task.
TEST(ServiceTasks, a_task_that_throws_ends_the_service_in_order) {
    std::string logged;
    log_to([&logged](const LogLine& line) {
        logged.append(line.event).append(": ").append(line.detail);
    });
    Service service({.name = "mail", .make_tables = false});
    service.beside([](const std::stop_token& stop) {
        std::latch stopped(1);
        const std::stop_callback wake(stop, [&stopped] { stopped.count_down(); });
        transport::wait_for(stopped);
    });
    service.beside([](const std::stop_token&) { throw std::runtime_error("no broker is named"); });
    EXPECT_EQ(exit_status_of(service), 1);
    log_to({});
    EXPECT_EQ(logged, "service_task_failed: no broker is named");
}

// Purpose: what a service without work cannot do is refused at its start.
TEST(ServiceTasks, names_what_a_service_without_work_lacks) {
    const auto error_of = [](ServiceOptions options) {
        return Service(std::move(options)).beside([](const std::stop_token&) {}).start().error();
    };
    EXPECT_TRUE(error_of({.name = "mail"}).contains("SERVICE_DATABASE"));
    ServiceOptions with_routes{.name = "mail", .make_tables = false};
    with_routes.server.service = [](const HttpRequest&) { return HttpResponse{}; };
    EXPECT_TRUE(error_of(with_routes).contains("only a participant serves routes"));
}

} // namespace
} // namespace concordat
