#include "participant-sdk/src/store/joined_work.hpp"

#include "participant-sdk/base/wire/doubts.hpp"

#include <concordat/votes.hpp>

#include <algorithm>
#include <iterator>

namespace concordat::store {

std::unexpected<PartFailure> already_joined(const std::string& participant) {
    return part_failure(PartFailure::Kind::already_joined,
                        participant + " already takes part in this transaction: give it an "
                                      "instance_url, or do its work in one request");
}

std::unexpected<PartFailure> reader_cannot_write() {
    return part_failure(
        PartFailure::Kind::part_failed,
        "a GET request has written while another request of its transaction was at work");
}

std::unexpected<PartFailure> claim_is_refused() {
    return part_failure(PartFailure::Kind::transaction_closed, "the transaction is aborted");
}

std::unexpected<PartFailure> commit_is_unknown() {
    return part_failure(PartFailure::Kind::outcome_unknown,
                        "the connection to the database broke during the commit");
}

PartResult doubt_unseen_write(const std::string& participant) {
    return part_failure(
        PartFailure::Kind::part_failed,
        wire::raise_doubt(wire::Doubt::unseen_write, participant,
                          "an independent request of this transaction has written, and "
                          "this request cannot see its rows: read before that request"));
}

// The derived class has rolled back by now.
PartSession::~PartSession() {
    keeper_.keep({xid_, 0}, take_hooks(), Outcome::aborted);
}

PartResult PartSession::run(const PartWork& work) {
    earlier_hooks_ = hooks_.size();
    PartResult result;
    std::exception_ptr thrown;
    const PartResult performed = perform([&](AnyBranch branch) {
        try {
            result = work(branch);
        } catch (const std::exception& error) {
            if (is_refusal(error)) {
                throw;
            }
            thrown = std::current_exception();
        } catch (...) {
            thrown = std::current_exception();
        }
        return result && !thrown ? vote_yes() : vote_no({});
    });
    if (thrown) {
        std::rethrow_exception(thrown);
    }
    return result ? performed : result;
}

PartResult PartSession::suspend(Time limit, bool undoes) {
    PartResult ended = end_request(limit, undoes);
    if (ended && undoes) {
        const auto first = hooks_.begin() + static_cast<std::ptrdiff_t>(earlier_hooks_);
        keeper_.keep({xid_, 0}, Hooks(std::move_iterator(first), std::move_iterator(hooks_.end())),
                     Outcome::aborted);
        hooks_.resize(earlier_hooks_);
    }
    return ended;
}

void PartSession::add_hooks(Hooks hooks) {
    std::ranges::move(hooks, std::back_inserter(hooks_));
}

} // namespace concordat::store
