#include "tests/simulation/participant.hpp"

#include "coordinator/api/transactions/transaction_replies.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/call_requests.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "tests/simulation/exemptions.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr std::int64_t hour = 3'600'000;

struct Gid {
    std::string xid;
    std::string branch;
};

// `<prefix>:<xid>:<branch>`
Gid parts_of(const std::string& gid) {
    const std::size_t first = gid.find(':');
    const std::size_t last = gid.rfind(':');
    return {gid.substr(first + 1, last - first - 1), gid.substr(last + 1)};
}

core::BranchNumber branch_of(const std::string& gid) {
    return core::BranchNumber{static_cast<std::uint16_t>(std::stoul(parts_of(gid).branch))};
}

// `<xid>/<branch>`
std::string xid_of(const std::string& branch) {
    return branch.substr(0, branch.rfind('/'));
}

core::Outcome outcome_of(const std::string& text) {
    return vocabulary::word_from<core::Outcome>(text).value_or(core::Outcome::aborted);
}

std::uint64_t number_of(std::string_view text) {
    std::uint64_t number = 14695981039346656037U;
    for (const char byte : text) {
        number = (number ^ static_cast<unsigned char>(byte)) * 1099511628211U;
    }
    return number;
}

core::Duration age_in(const participant::OutboundCall& call) {
    for (const auto& [name, value] : call.headers) {
        if (name == wire::branch_age_header) {
            return std::chrono::seconds{std::stol(value)};
        }
    }
    return {};
}

core::Stamp stamp_in(std::string_view url) {
    return core::parse_stamp(url.substr(url.rfind('/') + 1)).value_or(core::Stamp{});
}

// What a node answers to a question of a participant.
participant::OutboundReply rendered(const core::Reply& reply) {
    transport::Response response;
    response.status = 503;
    if (const auto* inquiry = std::get_if<core::InquiryReply>(&reply)) {
        response = api::render_inquiry(*inquiry);
    } else if (const auto* ballot = std::get_if<core::BallotReply>(&reply)) {
        response = api::render_ballot(*ballot);
    } else if (const auto* no = std::get_if<core::Rejected>(&reply);
               no != nullptr && no->code == core::RejectCode::transaction_not_found) {
        response.status = 404;
    } else if (no != nullptr && no->code == core::RejectCode::misdirected) {
        response.status = 421;
    }
    return {response.status, response.body};
}

// A transaction that the group does not know is aborted; its answer to a ballot is that of an
// inquiry.
participant::OutboundReply rendered_to_proposer(const core::Reply& reply) {
    if (const auto* inquiry = std::get_if<core::InquiryReply>(&reply)) {
        core::BallotReply settled;
        settled.xid = inquiry->xid;
        settled.outcome = inquiry->outcome;
        return rendered(settled);
    }
    return rendered(reply);
}

} // namespace

Participant::Participant(ParticipantHost& host, std::string name)
    : host_(host),
      name_(std::move(name)),
      fibers_(host.timeline()),
      database_(host.timeline(), fibers_, *this),
      has_library_(host.timeline().chance(750)),
      style_(has_library_ && host.timeline().chance(500)
                 ? static_cast<BranchStyle>(host.timeline().pick(3))
                 : BranchStyle::prepared) {
    database_.set_id(core::to_text(core::DatabaseId{1 + host.timeline().pick(UINT32_MAX)}));
    start();
    make_trouble();
}

// The fibers refer to the replicas and the database.
Participant::~Participant() {
    fibers_.drain();
}

void Participant::prepare_for_a_sale() {
    crash();
    upgrade();
    style_ = BranchStyle::prepared;
    has_sale_ = true;
    start();
}

void Participant::share_commits() {
    crash();
    upgrade();
    style_ = BranchStyle::prepared;
    shares_commits_ = true;
    start();
}

core::PutParticipantRequest Participant::registration() const {
    core::PutParticipantRequest request{
        core::ParticipantName{name_}, {"http://" + name_, "", std::chrono::seconds{1}, 8}, name_};
    if (const auto id = core::parse_database_id(database_.id()); id && has_library_) {
        request.databases = {*id};
    }
    return request;
}

// ---------------------------------------------------------------- requests

// Without an id, beta stands for a service that was written without a library and has only steps.
bool Participant::serves(const core::CallKey& key) const {
    return key.operation != core::Operation::learn || has_library_ || name_ != "beta" ||
           !is_saga(key.xid.value());
}

void Participant::serve(const core::ParticipantCall& call,
                        std::function<void(core::CallResult)> answer) {
    host_.timeline().trace(static_cast<std::uint64_t>(call.key.operation) * 256 +
                           call.key.branch.value());
    const std::string database =
        call.database == core::DatabaseId{} ? "" : core::to_text(call.database);
    if (call.ballot) {
        const transport::OutboundRequest request = calls::ballot_request(call);
        serve(
            PeerCall{"POST", request.target, {}, request.body, database},
            [key = call.key, answer = std::move(answer)](const participant::OutboundReply& reply) {
                answer({key, calls::answer_to_ballot(reply.status, reply.body)});
            });
    } else if (!serves(call.key)) {
        transport::Response response;
        response.status = 404;
        answer({call.key, calls::answer_from(call.key.operation, response)});
    } else if (const ReplicaPtr replica = some_replica()) {
        if (call.wants_result && !has_library_) {
            host_.ledger().results().ignored(call.key.xid.value());
        }
        replica->serve(call, std::move(answer), database);
    } else {
        // A leader closes a step that it never reached, although an earlier use of the xid may
        // have done it. Without ids that breaks S3 without an alarm, so here the call
        // counts as sent. The transcript saga_reused_never_reached shows the other case.
        const bool may_be_known = exempt::refused_connection.covers(
            host_.ledger().sagas().is_used_again(call.key.xid.value()) &&
            !host_.ledger().sagas().has_ids(call.key.xid.value()));
        answer({call.key, core::CallResult::Unknown{"connection refused"}, may_be_known});
    }
}

void Participant::serve(const PeerCall& call, PeerAnswer answer) {
    if (const ReplicaPtr replica = some_replica()) {
        replica->serve(call, std::move(answer));
    }
}

void Participant::ask(const participant::OutboundCall& call, PeerAnswer answer) {
    static constexpr std::string_view scheme = "http://";
    if (!call.target.starts_with("/v1/branches/")) {
        ask_coordinator(call, std::move(answer));
        return;
    }
    if (call.base_url.empty()) {
        return; // nobody is there
    }
    PeerCall request{call.method, call.target, {}, call.body};
    for (const auto& [name, value] : call.headers) {
        if (name == wire::capability_header) {
            request.capability = value;
        } else if (name == wire::database_header) {
            request.database = value;
        }
    }
    host_.send(
        call.base_url.substr(scheme.size()),
        [&host = host_, own = name_, request = std::move(request),
         answer = std::move(answer)](Participant& peer) {
            peer.serve(request, [&host, own, answer](participant::OutboundReply reply) {
                host.send(own, [answer, reply = std::move(reply)](Participant&) { answer(reply); });
            });
        });
}

void Participant::ask_coordinator(const participant::OutboundCall& call, PeerAnswer answer) {
    static constexpr std::string_view inquiry = "/v1/inquiry/";
    static constexpr std::string_view ballots = "/v1/transactions/";
    const std::string_view target = call.target;
    if (target.starts_with(inquiry)) {
        core::InquiryRequest request{core::Xid{std::string(target.substr(inquiry.size()))}};
        request.age = age_in(call);
        request.stamp = stamp_in(call.base_url);
        for (const auto& [name, value] : call.headers) {
            if (const auto branch = wire::decode_branch_name(value);
                branch && name == wire::branch_header) {
                request.branch = core::BranchNumber{branch->branch};
                request.participant = core::ParticipantName{branch->participant};
            }
            if (name == wire::peers_header) {
                request.peers_are_undecided = value == wire::peers_are_undecided;
            }
        }
        host_.ask_coordinator(
            call.base_url, std::move(request),
            [answer = std::move(answer)](const core::Reply& reply) { answer(rendered(reply)); });
        return;
    }
    const bool accepts = target.ends_with("/ballots/accept");
    if (!target.starts_with(ballots) || (!accepts && !target.ends_with("/ballots/promise"))) {
        throw Violation("a request that no node serves: " + call.target);
    }
    const std::string_view rest = target.substr(ballots.size());
    const core::Xid xid{std::string(rest.substr(0, rest.find('/')))};
    const auto hear = [answer = std::move(answer)](const core::Reply& reply) {
        answer(rendered_to_proposer(reply));
    };
    auto body = accepts ? api::decode_accept(call.body) : api::decode_promise(call.body);
    if (!body) {
        throw Violation("a ballot that the API does not allow: " + call.body);
    }
    if (accepts) {
        host_.ask_coordinator(call.base_url,
                              core::AcceptRequest{xid, body->ballot, body->value,
                                                  std::move(body->capability), age_in(call),
                                                  stamp_in(call.base_url)},
                              hear);
    } else {
        host_.ask_coordinator(call.base_url,
                              core::PromiseRequest{xid, body->ballot, std::move(body->capability),
                                                   age_in(call), stamp_in(call.base_url)},
                              hear);
    }
}

// ---------------------------------------------------------------- life

bool Participant::is_up() const {
    return std::ranges::any_of(replicas_, [](const ReplicaPtr& one) { return one != nullptr; });
}

ReplicaPtr Participant::some_replica() {
    const std::size_t first = host_.timeline().pick(replicas_.size());
    const ReplicaPtr& one = replicas_[first];
    return one ? one : replicas_[(first + 1) % replicas_.size()];
}

void Participant::crash() {
    for (ReplicaPtr& replica : replicas_) {
        if (const ReplicaPtr victim = std::exchange(replica, nullptr)) {
            victim->crash();
        }
    }
    if (host_.bug() == Bug::participant_forgets_prepared) {
        database_.forget_prepared();
    }
}

void Participant::start() {
    database_.start();
    database_.set_room_for_prepared(1000);
    for (std::size_t number = 0; number < replicas_.size(); ++number) {
        start_replica(number);
        replicas_[number]->pause(0);
    }
}

void Participant::pause(Milliseconds duration) {
    for (const ReplicaPtr& replica : replicas_) {
        if (replica) {
            replica->pause(duration);
        }
    }
}

void Participant::start_replica(std::size_t number) {
    if (!replicas_[number]) {
        replicas_[number] = std::make_shared<Replica>(static_cast<ReplicaHost&>(*this));
        replicas_[number]->start();
    }
}

std::vector<std::string> Participant::in_doubt() const {
    std::vector<std::string> xids;
    for (const std::string& gid : database_.prepared_gids()) {
        xids.push_back(parts_of(gid).xid);
    }
    return xids;
}

std::vector<std::string> Participant::listed_in_doubt() const {
    std::vector<std::string> xids = in_doubt();
    for (const auto& [gid, row] : database_.reserved()) {
        if (!row.has_voted()) {
            xids.push_back(parts_of(gid).xid);
        }
    }
    return xids;
}

// ---------------------------------------------------------------- trouble

void Participant::make_trouble() {
    Timeline& timeline = host_.timeline();
    timeline.after(timeline.between(300, 2'500), [this] {
        if (host_.faults_are_on()) {
            one_fault();
        }
        make_trouble();
    });
}

void Participant::one_fault() {
    Timeline& timeline = host_.timeline();
    switch (timeline.pick(10)) {
    case 0:
    case 1:
    case 2:
        if (database_.kill_a_backend()) {
            timeline.inject(Fault::backend_killed, name_);
        }
        return;
    case 3:
    case 4:
        crash_database();
        return;
    case 5:
    case 6:
        crash_replica();
        return;
    case 7:
        if (const ReplicaPtr victim = some_replica()) {
            timeline.inject(Fault::replica_pause, name_);
            victim->pause(timeline.between(100, 3'000));
        }
        return;
    case 8:
        fill_prepared();
        return;
    default:
        jump_clock();
        return;
    }
}

void Participant::crash_replica() {
    Timeline& timeline = host_.timeline();
    const std::size_t number = timeline.pick(replicas_.size());
    if (const ReplicaPtr victim = std::exchange(replicas_[number], nullptr)) {
        timeline.inject(Fault::replica_crash, name_);
        victim->crash();
        timeline.after(timeline.between(50, 2'000), [this, number] { start_replica(number); });
    }
}

void Participant::crash_database() {
    Timeline& timeline = host_.timeline();
    if (database_.is_up()) {
        timeline.inject(Fault::database_crash, name_);
        guarded([this] { database_.crash(); });
        bound_.clear(); // epochs are remembered without waiting for the disk
        timeline.after(timeline.between(20, 1'500), [this] { database_.start(); });
    }
}

void Participant::fill_prepared() {
    Timeline& timeline = host_.timeline();
    database_.set_room_for_prepared(timeline.pick(2));
    timeline.after(timeline.between(200, 1'500), [this] { database_.set_room_for_prepared(1000); });
}

// The clock that ages are measured with. Forward until it is a month ahead; backward only a little,
// because recovery waits until a branch is old enough by this clock.
// See exempt::database_clock.
void Participant::jump_clock() {
    Timeline& timeline = host_.timeline();
    timeline.inject(Fault::database_clock_jump, name_);
    std::int64_t jump = static_cast<std::int64_t>(timeline.pick(8'000)) - 4'000;
    // Rows of branches live for a day, and outcomes for a month.
    if (constexpr std::int64_t month = hour * 24 * 31;
        clock_offset_ < month && timeline.chance(150)) {
        jump = timeline.chance(200) ? month : 25 * hour;
        clock_offset_ += jump;
    }
    database_.jump_clock(jump);
}

// ---------------------------------------------------------------- what the run learns

bool Participant::goes_wrong(Fault fault, unsigned permille) {
    if (permille < 1000 && (!host_.faults_are_on() || !host_.timeline().chance(permille))) {
        return false;
    }
    host_.timeline().inject(fault, name_);
    return true;
}

void Participant::guarded(const std::function<void()>& check) {
    try {
        check();
    } catch (const Violation&) {
        if (!fibers_.is_inside()) {
            throw;
        }
        fibers_.fail(std::current_exception());
    }
}

void Participant::prepared(const std::string& gid) {
    const std::string xid = parts_of(gid).xid;
    host_.timeline().trace(number_of(gid));
    host_.timeline().tell(xid, name_, "vote_yes");
    if (is_saga(xid)) {
        guarded([&] { host_.ledger().sagas().reserved(xid, branch_of(gid)); });
        return;
    }
    if (host_.ledger().reopens(xid, name_)) {
        ends_.erase(xid);
    } else if (ends_.contains(xid)) {
        prepared_again_.insert(xid);
    }
    guarded([&] { host_.ledger().voted_yes(xid, name_); });
}

void Participant::rolled_back(const std::string& gid) {
    const std::string xid = parts_of(gid).xid;
    if (is_saga(xid)) {
        host_.timeline().tell(xid, name_, "releases");
        guarded([&] { host_.ledger().sagas().released(xid); });
        return;
    }
    ended(xid, core::Outcome::aborted, "aborted");
}

void Participant::decided(const std::string& branch, const std::string& outcome) {
    const std::string xid = xid_of(branch);
    if (is_saga(xid)) {
        const auto number = static_cast<std::uint16_t>(std::stoul(branch.substr(xid.size() + 1)));
        if (outcome == "read_only") {
            guarded([&] { host_.ledger().sagas().looked(xid, core::BranchNumber{number}); });
        } else {
            step_ended(xid, core::BranchNumber{number}, outcome_of(outcome));
        }
        return;
    }
    if (outcome == "read_only") {
        // The vote is stored, even if its answer is lost and voted() never tells of it.
        guarded([&] { host_.ledger().voted_yes(xid, name_); });
        return;
    }
    if (outcome_of(outcome) == core::Outcome::aborted) {
        host_.ledger().left_tombstone(xid);
        ended(xid, core::Outcome::aborted, "tombstone");
        return;
    }
    if (one_phase_.contains(xid)) {
        guarded([&] { host_.ledger().voted_yes(xid, name_); });
    }
    ended(xid, core::Outcome::committed, "committed");
}

void Participant::worked(const std::string& branch, const std::string& receipt) {
    const std::string xid = xid_of(branch);
    const core::BranchNumber number{
        static_cast<std::uint16_t>(std::stoul(branch.substr(xid.size() + 1)))};
    guarded([&] {
        host_.ledger().results().worked(
            xid, is_saga(xid) ? core::step_run_of(number).step : number.value(), receipt);
    });
}

// An abort is rolled back first and leaves its tombstone then; each of them may be repeated. A
// commit is never allowed to be.
void Participant::ended(const std::string& xid, core::Outcome outcome, const char* event) {
    const auto [known, is_new] = ends_.emplace(xid, outcome);
    if (!is_new && known->second == outcome && outcome == core::Outcome::aborted) {
        if (prepared_again_.erase(xid) > 0) {
            host_.timeline().tell(xid, name_, event);
        }
        return;
    }
    host_.timeline().trace(number_of(xid) + static_cast<std::uint64_t>(outcome));
    host_.timeline().tell(xid, name_, event);
    guarded([&] { host_.ledger().ended(xid, name_, outcome); });
}

// Each run of a step, and each of its undo, is a branch of its own.
void Participant::step_ended(const std::string& xid, core::BranchNumber branch,
                             core::Outcome outcome) {
    const core::StepRun run = core::step_run_of(branch);
    const bool is_done = outcome == core::Outcome::committed;
    host_.timeline().trace(number_of(xid) + branch.value() * 2UL + (is_done ? 1 : 0));
    host_.timeline().tell(
        xid, name_,
        is_done ? (run.undo ? "undoes" : "does") : (run.undo ? "will_not_undo" : "will_not_do"),
        host_.ledger().sagas().name_of_step(xid, run.step) + " run " + std::to_string(run.run));
    guarded([&] { host_.ledger().sagas().ended(xid, branch, outcome); });
}

void Participant::voted(const std::string& xid, Vote vote) {
    if (vote == Vote::read_only) {
        host_.timeline().tell(xid, name_, "vote_read_only");
        guarded([&] { host_.ledger().voted_yes(xid, name_); });
    } else if (vote == Vote::no) {
        host_.timeline().tell(xid, name_, "vote_no");
    }
}

core::Epoch Participant::bound_to(const std::string& xid) const {
    const auto found = bound_.find(xid);
    return found == bound_.end() || ends_.contains(xid) ? core::Epoch{} : found->second;
}

void Participant::obeyed(const std::string& xid, Vote vote, core::Epoch epoch, core::Epoch before) {
    if (is_saga(xid)) {
        return; // it may have several steps, each of which has epochs of its own
    }
    guarded([&] { Ledger::obeyed(xid, name_, epoch, std::min(before, bound_to(xid))); });
    if (vote == Vote::yes) {
        bound_[xid] = std::max(bound_to(xid), epoch);
    }
}

void Participant::acceptor_changed(const std::string& branch, const BranchRow& before,
                                   const BranchRow& after) {
    if (after.accepted && after.accepted != before.accepted) {
        host_.timeline().tell(xid_of(branch), name_, "accept",
                              after.accepted->round + "." + after.accepted->proposer +
                                  (after.accepted->value == "committed" ? " commit" : " abort"));
    } else if (after.promised_round != before.promised_round ||
               after.promised_proposer != before.promised_proposer) {
        host_.timeline().tell(xid_of(branch), name_, "promise",
                              after.promised_round + "." + after.promised_proposer);
    }
}

// Nobody but the product touches this database: what it calls impossible must not happen. Only the
// second use of a name that everybody has forgotten may end otherwise than the first.
void Participant::alarm(const Alarm& alarm) {
    const std::string xid = alarm.detail.substr(0, alarm.detail.find('/'));
    if (alarm.kind == Alarm::Kind::heuristic_outcome &&
        !serves({core::Xid{xid}, {}, core::Operation::learn})) {
        // A scan sends COMMIT instead, also for an undone step. Such a service has no alarms.
        return;
    }
    if (alarm.kind == Alarm::Kind::prepared_branch_lost ||
        (alarm.kind == Alarm::Kind::heuristic_outcome &&
         !exempt::second_use.covers(host_.ledger().has_begun_again(xid)))) {
        guarded([&] { throw Violation("I1: alarm at " + name_ + ": " + alarm.detail); });
    }
}

} // namespace concordat::simulation
