#include "participant-sdk/src/joining/open_parts.hpp"

#include "participant-sdk/src/joining/joining_messages.hpp"

#include <tuple>
#include <utility>

namespace concordat::service {
namespace {

/// The leader aborts after 5 s without a request, so a silent node must not take longer.
constexpr std::chrono::seconds patience_with_node{2};
constexpr std::chrono::seconds wait_at_leader{2};
constexpr const char* replica_has_stopped = "the replica that had it has stopped";

/// Without an answer the transaction aborts when the caller closes the part.
void report_failure(const OpenPart& part, std::string_view why,
                    OpenPart::Clock::time_point until = OpenPart::Clock::now() +
                                                        patience_with_node) {
    std::ignore = part.saga.send_step(with_failure(part.step, why), {.until = until});
}

bool ends_watch(const ClientError& error) {
    return error.http_status == 404 || error.http_status == 409 || error.code == "stopped";
}

} // namespace

// A thread may still wait for the leader when its part has ended, and the place has a new one.
std::size_t OpenParts::threads_for(std::size_t places) noexcept {
    return 2 * places;
}

OpenParts::OpenParts(std::size_t places)
    : watchers_("open-part", threads_for(places), places + 1024) {}

store::PartResult OpenParts::add(const Pointer& part, std::unique_ptr<PartHoldings> holdings) {
    store::PartResult added = holdings->session->limit_idle_time(part->remaining());
    if (added) {
        const std::lock_guard lock(mutex_);
        if (!is_stopped_ && watchers_.submit([this, part] { watch(*part); })) {
            part->holdings = std::move(holdings);
            parts_.emplace(part->id, part);
            return {};
        }
        added = store::part_failure(store::PartFailure::Kind::unavailable,
                                    "the service is stopping, or cannot keep up");
    }
    holdings = nullptr;
    report_failure(*part, added.error().detail);
    return added;
}

std::expected<OpenParts::Turn, store::PartFailure> OpenParts::take_turn(const Xid& xid,
                                                                        const Ticket& ticket) {
    const std::lock_guard lock(mutex_);
    const auto found = parts_.find(ticket.id);
    if (found == parts_.end() || found->second->saga.xid() != xid) {
        return store::part_failure(
            store::PartFailure::Kind::part_lost,
            "the earlier work of " + ticket.participant +
                " is rolled back or prepared, or another replica has it: reach its database "
                "through the same service in all requests");
    }
    OpenPart& part = *found->second;
    if (!part.holdings || part.count != ticket.count) {
        return store::part_failure(store::PartFailure::Kind::out_of_turn,
                                   "another request to " + ticket.participant +
                                       " is running, or has used this ticket: send one request "
                                       "at a time, and repeat none");
    }
    ++part.count;
    return Turn{found->second, std::move(part.holdings)};
}

store::PartResult OpenParts::leave(Turn turn) {
    const std::lock_guard lock(mutex_); // ends before `turn` does
    if (!parts_.contains(turn.part->id)) {
        return store::part_failure(store::PartFailure::Kind::transaction_closed,
                                   "the transaction has ended during the request");
    }
    turn.part->holdings = std::move(turn.holdings);
    return {};
}

void OpenParts::fail(Turn turn) {
    const bool was_open = remove(*turn.part).was_open;
    turn.holdings->session.reset();
    turn.holdings->place.reset();
    if (was_open) {
        report_failure(*turn.part, "one of its requests has failed");
    }
}

void OpenParts::fail_all() {
    std::map<std::string, Pointer> parts;
    {
        const std::lock_guard lock(mutex_);
        is_stopped_ = true;
        parts = parts_;
    }
    std::erase_if(parts, [this](const auto& one) { return !remove(*one.second).was_open; });
    const auto until = Clock::now() + patience_with_node;
    for (const auto& [id, part] : parts) {
        report_failure(*part, replica_has_stopped, until);
    }
}

bool OpenParts::is_open(const OpenPart& part) {
    const std::lock_guard lock(mutex_);
    return parts_.contains(part.id);
}

OpenParts::Ended OpenParts::remove(OpenPart& part) {
    const std::lock_guard lock(mutex_);
    return {parts_.erase(part.id) > 0, part.count, std::move(part.holdings)};
}

void OpenParts::watch(OpenPart& part) {
    while (is_open(part) && Clock::now() < part.deadline) {
        const auto sent = Clock::now();
        const auto until = std::min(part.deadline, sent + wait_at_leader + patience_with_node);
        const auto answer = part.saga.send_step(
            part.step, {.wait = wait_at_leader, .stays_open = true, .until = until});
        if (!answer && ends_watch(answer.error())) {
            break;
        }
        if (answer && !answer->is_open) {
            break;
        }
        if (answer && answer->count > 0) {
            close(part, answer->count);
            return;
        }
        part.saga.pause_after(sent);
    }
    remove(part);
}

void OpenParts::close(OpenPart& part, std::uint32_t count) {
    Ended ended = remove(part);
    if (!ended.was_open) {
        return;
    }
    if (!ended.holdings || ended.count != count) {
        ended.holdings.reset();
        report_failure(part, "it has run a request whose answer the caller has not seen");
        return;
    }
    const store::PartResult prepared = ended.holdings->session->prepare(part.branch);
    ended.holdings->session.reset();
    ended.holdings->place.reset();
    if (!prepared) { // constraints and triggers have run before, so the text quotes no data
        report_failure(part, "its prepare has failed: " + prepared.error().detail);
        return;
    }
    // This makes the leader call for the vote now. It would do so by itself after a second.
    std::ignore = part.saga.send_step(part.step, {.until = Clock::now() + patience_with_node});
}

} // namespace concordat::service
