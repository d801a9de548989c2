// Clients that move money and never give up, those who interfere with them, and the inquiries of
// participants.

#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/world.hpp"

#include <algorithm>

namespace concordat::simulation {
namespace {

constexpr Milliseconds client_patience = 3'000;
const std::string node_url = "http://node";

/// The amount, and blanks behind it.
core::SharedBytes payload_of(std::int64_t amount, std::size_t blanks) {
    return std::make_shared<const std::string>(std::to_string(amount) + std::string(blanks, ' '));
}

} // namespace

// ---------------------------------------------------------------- orders

void World::place_orders() {
    place_order();
    if (!exempt::repetition_after_restore.covers(group_may_be_restored_) && timeline_.chance(40)) {
        reuse_something();
    }
    // A plain service does again what the group has forgotten.
    if (!exempt::repetition_after_restore.covers(group_may_be_restored_) &&
        !exempt::forgotten_plain_saga.covers(plain_ != nullptr) && timeline_.chance(100)) {
        repeat_something();
    }
    timeline_.after(timeline_.between(50, 400), [this] {
        if (faults_on_) {
            place_orders();
        }
    });
}

void World::place_order() {
    const std::string name = "t" + std::to_string(++last_order_);
    Order order = make_order(name);
    add_locks(order.begin);
    const bool is_saga = order.begin.protocol == core::Protocol::saga;
    if (exempt::repetition_elsewhere.covers(stranger_ != nullptr)) {
        order.begin.idempotency_key = name;
    } else if (timeline_.chance(600)) {
        order.xid = core::Xid{name};
        order.begin.xid = order.xid;
    } else {
        order.begin.idempotency_key = name;
        // Whoever may have to submit a saga again needs a name that is his own.
        if ((group_may_be_restored_ && is_saga) || timeline_.chance(700)) {
            order.begin.key_xid = core::Xid{"k-" + name};
        }
    }
    orders_.emplace(name, std::move(order));
    proceed(name);
    if (timeline_.chance(is_saga ? 250 : 100)) {
        timeline_.after(timeline_.between(0, 1'500), [this, name] { interfere(name); });
    }
}

/// Some transactions wait for locks, and some join those that a client has.
void World::add_locks(core::BeginRequest& begin) {
    if (exempt::unnoticed_loss.covers(only_commits_) || !timeline_.chance(250)) {
        return;
    }
    for (const char* name : {"stock", "prices", "customer"}) {
        if (timeline_.chance(400)) {
            begin.locks.push_back({name, timeline_.chance(300)});
        }
    }
    if (begin.locks.size() == 1 && timeline_.chance(500)) {
        begin.locks.front().token = ledger_.token_of(begin.locks.front().name);
    }
}

void World::ask_for_locks() {
    for (const auto& locker : lockers_) {
        locker->start();
    }
}

World::Order World::make_order(const std::string& name) {
    Order order;
    order.reads_left = timeline_.pick(3);
    order.begin.digest = name;
    order.begin.protocol =
        timeline_.chance(500) ? core::Protocol::three_phase : core::Protocol::two_phase;
    order.begin.timeout = std::chrono::milliseconds{timeline_.between(500, 8'000)};
    order.begin.wait_for = static_cast<core::WaitFor>(timeline_.pick(3));
    if (!exempt::unnoticed_loss.covers(only_commits_) && timeline_.chance(plain_ ? 900 : 250)) {
        make_saga(order.begin);
        if (plain_) {
            make_plain(order.begin);
        }
        ask_for_results(order.begin);
        if (!exempt::repetition_after_restore.covers(group_may_be_restored_) &&
            timeline_.chance(200)) {
            make_interactive(order);
        }
        return order;
    }
    std::vector<std::string> names(std::begin(participant_names), std::end(participant_names));
    for (std::size_t i = names.size() - 1; i > 0; --i) {
        std::swap(names[i], names[timeline_.pick(i + 1)]);
    }
    names.resize(1 + timeline_.pick(names.size()));
    // Money moves: what one loses, another gets; some only look.
    std::map<std::string, std::int64_t> amounts;
    std::int64_t rest = 0;
    for (const std::string& one : names) {
        const bool only_looks = timeline_.chance(150);
        amounts[one] = only_looks ? 0 : 1 + static_cast<std::int64_t>(timeline_.pick(50));
        rest -= amounts[one];
    }
    amounts[names.front()] += rest;
    const bool is_large = timeline_.chance(100); // a few of them fill an entry
    for (const std::string& one : names) {
        const std::size_t blanks = is_large ? timeline_.pick(500) : 0;
        order.begin.branches.push_back(
            {core::ParticipantName{one}, payload_of(amounts[one], blanks), std::nullopt});
    }
    ask_for_results(order.begin);
    if (timeline_.chance(300)) {
        order.begin.mode = core::Mode::interactive;
        const auto first_part = static_cast<std::ptrdiff_t>(timeline_.pick(names.size() + 1));
        auto& branches = order.begin.branches;
        order.to_enlist.assign(branches.begin() + first_part, branches.end());
        branches.erase(branches.begin() + first_part, branches.end());
        if (timeline_.chance(150)) {
            order.wanted = core::Outcome::aborted;
        }
    }
    return order;
}

/// Asks for the next thing that this order needs.
void World::proceed(const std::string& name) {
    Order& order = orders_.at(name);
    PendingRequest pending;
    pending.name = name;
    pending.xid = order.xid ? order.xid->value() : "";
    core::ClientRequest request;
    switch (order.step) {
    case Order::Step::done:
        return;
    case Order::Step::begin:
        if (const auto& xid = order.begin.xid ? order.begin.xid : order.begin.key_xid;
            (exempt::other_body.covers(order.receipts.has_value()) ||
             exempt::forgotten_plain_saga.covers(plain_ && !plain_->was_restored())) &&
            xid && ledger_.sagas().knows(xid->value()) && ledger_.is_forgotten(*xid)) {
            order.step = Order::Step::done;
            return;
        }
        request = order.begin;
        break;
    case Order::Step::enlist:
        if (core::BranchSpec branch = order.to_enlist[order.enlisted]; branch.step) {
            const bool carries = order.carries_votes && !order.has_carried;
            request = core::StepRequest{*order.xid, std::move(branch),
                                        carries ? std::optional{core::Duration{}} : std::nullopt,
                                        carries, order.vote};
        } else {
            branch.enlist_key = order.enlisted + 1;
            request = core::EnlistRequest{*order.xid, std::move(branch)};
        }
        break;
    case Order::Step::decide: {
        core::DecideRequest decide;
        decide.xid = *order.xid;
        decide.wanted = order.wanted;
        decide.steps = order.receipts;
        decide.wait_for = order.begin.wait_for;
        pending.wanted = order.wanted;
        if (order.wanted == core::Outcome::aborted) {
            timeline_.inject(Fault::client_abort, "client", pending.xid);
        }
        request = std::move(decide);
        break;
    }
    case Order::Step::poll:
    case Order::Step::read:
        pending.is_read = true;
        request = core::GetRequest{*order.xid, false, std::nullopt, std::nullopt};
        break;
    }
    const log::Peer node = timeline_.chance(300) && leader() != 0 ? leader() : some_voter();
    if (order.asked != 0 && order.asked != node) {
        timeline_.count(Fault::client_other_node);
    }
    order.asked = node;
    ask(node, std::move(pending), std::move(request));
}

/// An operator or a second client decides the same transaction (C13), or hurries it.
void World::interfere(const std::string& name) {
    const Order& order = orders_.at(name);
    if (!order.xid) {
        return;
    }
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::interference;
    pending.name = name;
    pending.xid = order.xid->value();
    if (timeline_.chance(250)) {
        ask(some_voter(), std::move(pending), core::RetryRequest{*order.xid, "operator", "test"});
        return;
    }
    timeline_.inject(Fault::second_decider, "operator", pending.xid);
    core::DecideRequest decide;
    decide.xid = *order.xid;
    decide.by_operator = !group_may_be_restored_ && timeline_.chance(500);
    // A second commit is only wanted of what was going to be committed as it is.
    decide.wanted = order.step == Order::Step::decide ? order.wanted : core::Outcome::aborted;
    decide.steps = order.receipts;
    decide.wait_for = timeline_.chance(500) ? core::WaitFor::begun : core::WaitFor::decision;
    decide.who = "operator";
    decide.why = "test";
    pending.wanted = decide.wanted;
    ask(leader() != 0 ? leader() : some_voter(), std::move(pending), std::move(decide));
}

/// Begins something under the name of a transaction that is long forgotten (C15).
void World::reuse_something() {
    if (finished_orders_.empty()) {
        return;
    }
    const std::string& name = finished_orders_[timeline_.pick(finished_orders_.size())];
    const Order& order = orders_.at(name);
    if (!order.xid || !core::parse_server_xid(*order.xid) ||
        !ledger_.may_be_forgotten(order.xid->value())) {
        return;
    }
    timeline_.inject(Fault::xid_reused, "client", order.xid->value());
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::reuse;
    pending.name = name;
    pending.xid = order.xid->value();
    core::BeginRequest begin = order.begin;
    begin.xid = order.xid;
    begin.idempotency_key.clear();
    ask(leader() != 0 ? leader() : some_voter(), std::move(pending), std::move(begin));
}

/// Sends a request once more whose outcome its client has known for long.
void World::repeat_something() {
    if (finished_orders_.empty()) {
        return;
    }
    const std::string& name = finished_orders_[timeline_.pick(finished_orders_.size())];
    const Order& order = orders_.at(name);
    if (!order.xid || core::parse_server_xid(*order.xid) ||
        exempt::other_body.covers(order.receipts.has_value()) ||
        exempt::undo_elsewhere.covers(ledger_.sagas().would_resume_after_undo(order.xid->value()) &&
                                      ledger_.has_expired(*order.xid))) {
        return;
    }
    timeline_.inject(Fault::request_repeated, "client", order.xid->value());
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::repetition;
    pending.name = name;
    pending.xid = order.xid->value();
    core::BeginRequest again = order.begin;
    if (ledger_.sagas().must_stay(pending.xid) && timeline_.chance(300)) {
        again.digest = "another body";
    }
    ask(leader() != 0 ? leader() : some_voter(), std::move(pending), std::move(again));
}

// ---------------------------------------------------------------- questions of participants

std::vector<std::string> World::coordinators() const {
    std::vector<std::string> urls;
    for (const auto& one : nodes_) {
        if (voters_.empty() || is_voter(one->id())) {
            urls.push_back(node_url + std::to_string(one->id()));
        }
    }
    return urls;
}

void World::ask_coordinator(const std::string& url, core::ClientRequest request,
                            std::function<void(const core::Reply&)> answer) {
    auto id = static_cast<log::Peer>(std::stoul(url.substr(node_url.size())));
    if (id == 0) {
        id = some_voter();
    } else if (gone_.contains(id)) { // another group has got its address
        timeline_.after(delay(), [answer = std::move(answer),
                                  reply = other_group_.ask(std::move(request))] { answer(reply); });
        return;
    }
    if (id != leader()) {
        timeline_.count(Fault::inquiry_to_follower);
    }
    inquire(id, request, [this, id, request, answer = std::move(answer)](const core::Reply& reply) {
        const auto* no = std::get_if<core::Rejected>(&reply);
        const log::NodeName leads = node(id).leader();
        if (no != nullptr && no->code == core::RejectCode::no_leader && leads != 0 && leads != id) {
            inquire(leads, request, answer); // a follower forwards, one hop
        } else {
            answer(reply);
        }
    });
}

void World::inquire(log::Peer id, core::ClientRequest request,
                    std::function<void(const core::Reply&)> answer) {
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::inquiry;
    pending.hear = std::move(answer);
    if (const auto* inquiry = std::get_if<core::InquiryRequest>(&request)) {
        pending.branch = inquiry->branch;
    }
    ask(id, std::move(pending), std::move(request));
}

// ---------------------------------------------------------------- requests and replies

void World::ask(log::Peer id, PendingRequest pending, core::ClientRequest request) {
    const std::uint64_t token = ++last_token_;
    pending.node = id;
    pending.known = ledger_.known(pending.xid);
    const bool is_order = pending.kind == PendingRequest::Kind::order;
    const std::string name = pending.name;
    pending_.emplace(token, std::move(pending));
    if (!is_lost()) {
        timeline_.after(delay(), [this, id, token, request = std::move(request)] {
            // The simulated group remembers so little that a delayed request can outlast its
            // memory.
            const auto* begin = std::get_if<core::BeginRequest>(&request);
            const auto xid = begin == nullptr ? std::nullopt
                             : begin->xid     ? begin->xid
                                              : begin->key_xid;
            if (exempt::forgotten_plain_saga.covers(plain_ && !plain_->was_restored()) && xid &&
                ledger_.sagas().knows(xid->value()) && ledger_.has_expired(*xid)) {
                return;
            }
            node(id).request(core::RequestToken{token}, request);
        });
    }
    timeline_.after(client_patience, [this, token, id, name, is_order] {
        if (pending_.erase(token) > 0) {
            node(id).forget_request(core::RequestToken{token});
            if (is_order) {
                try_again(name);
            }
        }
    });
}

void World::reply(log::Peer, core::RequestToken token, core::Reply reply) {
    const auto found = pending_.find(token.value());
    if (found != pending_.end()) {
        check_reply(found->second, reply);
    }
    if (is_lost()) {
        return;
    }
    timeline_.after(delay(), [this, token, reply = std::move(reply)] {
        const auto waiting = pending_.find(token.value());
        if (waiting != pending_.end()) {
            const PendingRequest pending = waiting->second;
            pending_.erase(waiting);
            answered(pending, reply);
        }
    });
}

/// What is told counts from the moment at which it leaves, even if nobody hears it.
void World::check_reply(const PendingRequest& pending, const core::Reply& reply) {
    if (const auto* claim = std::get_if<core::ClaimReply>(&reply);
        claim != nullptr && claim->claim.is_held) {
        ledger_.told_held(*claim);
    } else if (const auto* transaction = std::get_if<core::TransactionReply>(&reply)) {
        const std::string& xid = transaction->view.xid.value();
        ledger_.told_begun(xid);
        ledger_.results().told(transaction->view, ledger_.has_begun_again(xid));
        if (transaction->prepare) {
            ledger_.calling(*transaction->prepare);
        }
        if (transaction->view.outcome) {
            ledger_.told(xid, *transaction->view.outcome);
        } else if (pending.wanted == core::Outcome::aborted) {
            deadlines_.abort_accepted(node(pending.node), transaction->view.xid, timeline_.now());
        }
        if (pending.is_read) {
            ledger_.read(xid, pending.known, transaction->view.outcome);
        }
    } else if (const auto* ballot = std::get_if<core::BallotReply>(&reply)) {
        ledger_.told_ballot(*ballot);
    } else if (const auto* inquiry = std::get_if<core::InquiryReply>(&reply);
               inquiry != nullptr && inquiry->outcome) {
        const std::string& xid = inquiry->xid.value();
        if (!pending.branch || !ledger_.sagas().has_own_outcome(xid, *pending.branch)) {
            ledger_.told(xid, *inquiry->outcome);
        } else if (inquiry->outcome == core::Outcome::committed) {
            ledger_.sagas().told_committed(xid, *pending.branch);
        }
    } else if (const auto* no = std::get_if<core::Rejected>(&reply)) {
        const bool is_unknown = no->code == core::RejectCode::transaction_not_found ||
                                no->code == core::RejectCode::xid_closed;
        if (no->code == core::RejectCode::already_decided && pending.wanted) {
            ledger_.told(pending.xid, *pending.wanted == core::Outcome::committed
                                          ? core::Outcome::aborted
                                          : core::Outcome::committed);
        } else if (is_unknown && pending.kind == PendingRequest::Kind::order) {
            ledger_.read_not_found(pending.xid, pending.known);
        }
    }
}

void World::answered(const PendingRequest& pending, const core::Reply& reply) {
    switch (pending.kind) {
    case PendingRequest::Kind::registration:
        if (std::holds_alternative<core::Acknowledged>(reply) ||
            std::holds_alternative<core::ParticipantsReply>(reply)) {
            registered_.insert(pending.name);
        }
        return;
    case PendingRequest::Kind::order:
        answered_order(pending, reply);
        return;
    case PendingRequest::Kind::inquiry:
        pending.hear(reply);
        return;
    case PendingRequest::Kind::reuse:
        if (const auto* taken = std::get_if<core::TransactionReply>(&reply);
            taken != nullptr && !orders_.at(pending.name).begin.xid && taken->created) {
            throw Violation("C15: " + pending.xid + ", made by the server, was begun again");
        }
        return;
    case PendingRequest::Kind::repetition:
    case PendingRequest::Kind::interference:
        return;
    }
}

void World::answered_order(const PendingRequest& pending, const core::Reply& reply) {
    Order& order = orders_.at(pending.name);
    if (const auto* transaction = std::get_if<core::TransactionReply>(&reply)) {
        if (transaction->prepare && order.step == Order::Step::enlist) {
            carry(pending, *transaction->prepare);
            return;
        }
        answered_transaction(order, *transaction);
    } else if (const auto* no = std::get_if<core::Rejected>(&reply)) {
        rejected(order, pending, *no);
    }
    if (order.step == Order::Step::done) {
        finished_orders_.push_back(pending.name);
        return;
    }
    const bool is_read = order.step == Order::Step::read;
    const bool repeats = !std::holds_alternative<core::TransactionReply>(reply);
    if (repeats) {
        try_again(pending.name);
    } else {
        timeline_.after(is_read ? timeline_.between(10, 2'000) : timeline_.between(1, 200),
                        [this, name = pending.name] { proceed(name); });
    }
}

void World::answered_transaction(Order& order, const core::TransactionReply& reply) {
    order.xid = reply.view.xid;
    if (reply.view.outcome) {
        told(order, *reply.view.outcome);
        return;
    }
    if (reply.view.waits_for_locks && order.begin.mode == core::Mode::interactive) {
        return; // it is not open yet
    }
    switch (order.step) {
    case Order::Step::enlist:
        if (reply.step && reply.view.branches[*reply.step].phase == core::BranchPhase::refused) {
            order.wanted = core::Outcome::aborted;
            order.step = Order::Step::decide;
            return;
        }
        if (order.carries_votes && !std::exchange(order.has_carried, true)) {
            return; // the leader calls the participant itself, and the part waits for that
        }
        ++order.enlisted;
        order.has_carried = false;
        order.vote.reset();
        [[fallthrough]];
    case Order::Step::begin:
        if (order.begin.mode == core::Mode::submit) {
            order.step = Order::Step::poll;
        } else {
            order.step =
                order.enlisted < order.to_enlist.size() ? Order::Step::enlist : Order::Step::decide;
        }
        return;
    case Order::Step::decide:
        order.step = Order::Step::poll;
        return;
    case Order::Step::poll:
    case Order::Step::read:
    case Order::Step::done:
        return;
    }
}

void World::told(Order& order, core::Outcome outcome) {
    timeline_.tell(order.xid->value(), "client",
                   outcome == core::Outcome::committed ? "told_committed" : "told_aborted");
    if (order.reads_left > 0) {
        --order.reads_left;
        order.step = Order::Step::read;
    } else {
        order.step = Order::Step::done;
    }
}

void World::rejected(Order& order, const PendingRequest& pending, const core::Rejected& reply) {
    switch (reply.code) {
    case core::RejectCode::already_decided:
        told(order, *pending.wanted == core::Outcome::committed ? core::Outcome::aborted
                                                                : core::Outcome::committed);
        return;
    case core::RejectCode::registration_closed:
        order.step = Order::Step::poll; // its time ran out, or somebody else decided it
        return;
    case core::RejectCode::lock_lost: // from now on it waits like the others
        for (core::LockWish& lock : order.begin.locks) {
            lock.token = 0;
        }
        return;
    case core::RejectCode::transaction_not_found:
    case core::RejectCode::xid_closed:
        order.step = Order::Step::done; // it took too long, its record is forgotten
        return;
    default:
        return;
    }
}

/// The nodes that were asked are gone for good, and what they had begun is a matter of the
/// participants (docs/operating/members-and-backup.md). Sagas that it does not know are submitted
/// again.
void World::give_up_orders() {
    pending_.clear();
    for (auto& [name, order] : orders_) {
        const auto& xid = order.begin.xid ? order.begin.xid : order.begin.key_xid;
        if (xid && !exempt::repetition_after_restore.covers(
                       plain_ || !ledger_.sagas().is_lost(xid->value()))) {
            order.step = Order::Step::begin;
            for (core::LockWish& lock : order.begin.locks) {
                if (exempt::token_after_restore.covers(lock.token == ledger_.token_of(lock.name))) {
                    lock.token = 0;
                }
            }
            try_again(name);
        } else {
            order.step = Order::Step::done;
        }
    }
}

/// An operator ends what participants cannot settle among themselves after a restore, once nobody
/// has committed it (docs/operating/members-and-backup.md).
void World::end_doubts() {
    for (const auto& [name, participant] : participants_) {
        for (const std::string& xid : participant->listed_in_doubt()) {
            // Sagas are submitted again: their steps may have taken effect.
            if (leader() == 0 || ledger_.is_committed_somewhere(xid) ||
                (ledger_.sagas().knows(xid) && !ledger_.sagas().is_left_to_people(xid))) {
                continue;
            }
            if (ledger_.sagas().is_left_to_people(xid)) {
                ledger_.left_to_people(xid);
            }
            PendingRequest pending;
            pending.kind = PendingRequest::Kind::interference;
            pending.xid = xid;
            core::DecideRequest abort;
            abort.xid = core::Xid{xid};
            abort.wanted = core::Outcome::aborted;
            abort.by_operator = true;
            abort.who = "operator";
            abort.why = "restored";
            ask(leader(), std::move(pending), std::move(abort));
        }
    }
}

void World::try_again(const std::string& name) {
    Order& order = orders_.at(name);
    timeline_.inject(Fault::client_retry, "client", order.xid ? order.xid->value() : "-");
    timeline_.after(timeline_.between(20, 300), [this, name] { proceed(name); });
}

} // namespace concordat::simulation
