// nightly: takes a fee of one point from each account, once a night, however often it is started.

#include <concordat/error.hpp>
#include <concordat/locks.hpp>
#include <concordat/service.hpp>
#include <concordat/status.hpp>
#include <concordat/typed.hpp>

#include <future>
#include <sstream>
#include <stdexcept>

namespace {

using Done = concordat::ClientResult<concordat::TransactionStatus>;

std::future<Done> charge(concordat::Client& client, const std::string& xid,
                         const std::string& account, const std::stop_token& lost) {
    concordat::Submission fee{.xid = concordat::Xid::of(xid)};
    fee.branches = {
        concordat::branch("points", nlohmann::json{{"account", account}, {"points", 1}})};
    std::promise<Done> promise;
    auto future = promise.get_future();
    client.submit_async(
        fee,
        [promise = std::move(promise)](Done done) mutable { promise.set_value(std::move(done)); },
        lost);
    return future;
}

/// All accounts at the same time. Each run goes through the same xids, so none pays twice.
void charge_all(concordat::Client& client, const std::string& night,
                std::vector<std::string> accounts, const std::stop_token& lost) {
    for (int attempt = 1; !accounts.empty(); ++attempt) {
        std::map<std::string, std::future<Done>> running;
        for (const std::string& account : std::exchange(accounts, {})) {
            std::ostringstream xid;
            xid << "fee-" << night << '-' << account << '-' << attempt;
            running[account] = charge(client, xid.str(), account, lost);
        }
        for (auto& [account, future] : running) {
            const Done done = future.get();
            if (!done) {
                const concordat::Error error = done.error();
                throw std::runtime_error(std::string(name_of(error.kind)) + ": " + error.detail);
            }
            const bool cannot_pay =
                reason_of(*done) == concordat::OutcomeReason::participant_refused &&
                !is_conflict(*done);
            if (done->outcome == concordat::Outcome::aborted && !cannot_pay) {
                accounts.push_back(account);
            }
        }
    }
}

std::vector<std::string> split(const std::string& list) {
    std::vector<std::string> names;
    std::istringstream text(list);
    for (std::string name; std::getline(text, name, ',');) {
        names.push_back(name);
    }
    return names;
}

} // namespace

int main(int argc, char** argv) {
    std::string night;
    std::string accounts;
    concordat::Service service({.name = "nightly", .make_tables = false});
    service.setting("night", night, "the date, such as 2026-01-31");
    service.setting("accounts", accounts, "names, separated by commas");
    service.beside([&](const std::stop_token& stop) {
        concordat::Locks locks(service.options().client,
                               {.owner = "nightly", .ttl = std::chrono::seconds(3)});
        const std::stop_callback end(stop, [&locks] { locks.stop(); });
        const auto done =
            locks.once("fees", night, std::chrono::hours(1), [&](const concordat::Lock& lock) {
                charge_all(service.client(), night, split(accounts), lock.lost());
                return true;
            });
        if (!done) {
            throw std::runtime_error(done.error().detail);
        }
    });
    return service.run(argc, argv);
}
