// A job that several machines start each night, and one of them runs. Define send_invoices().
//
// If the job dies, the next one starts from the beginning. So derive each xid from the night and
// the item. An aborted xid stays aborted: to try that item again, append the number of the attempt,
// and go through the attempts in the same order in each run.

#include <concordat/locks.hpp>
#include <concordat/service.hpp>

#include <stdexcept>

bool send_invoices(concordat::Client& client, const std::string& night);

int main(int argc, char** argv) {
    std::string night;
    concordat::Service service({.name = "invoices", .make_tables = false});
    service.setting("night", night, "the date, such as 2026-01-31")
        .beside([&](const std::stop_token& stop) {
            concordat::Locks locks(service.options().client, {.owner = "invoices"});
            const std::stop_callback end(stop, [&locks] { locks.stop(); });
            const auto done =
                locks.once("invoices", night, std::chrono::hours(1), [&](const concordat::Lock&) {
                    return send_invoices(service.client(), night);
                });
            if (!done) {
                throw std::runtime_error(done.error().detail);
            }
        });
    return service.run(argc, argv);
}
