#include "tests/golden/scene.hpp"

#include "coordinator/calls/call_payloads.hpp"
#include "coordinator/core/command_declarations.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <charconv>
#include <sstream>
#include <stdexcept>

namespace concordat::golden {

using namespace core;

namespace {

const char* name_of(RejectCode code) {
    static constexpr const char* names[] = {"invalid_request",
                                            "transaction_not_found",
                                            "already_decided",
                                            "registration_closed",
                                            "idempotency_key_reused",
                                            "xid_reused",
                                            "xid_closed",
                                            "unknown_participant",
                                            "participant_in_use",
                                            "participant_not_found",
                                            "too_many_branches",
                                            "overloaded",
                                            "no_leader",
                                            "older_member",
                                            "already_exists",
                                            "nothing_to_settle",
                                            "step_reused",
                                            "steps_differ",
                                            "session_ended",
                                            "claim_ended",
                                            "claim_reused",
                                            "lock_taken",
                                            "lock_deadlock",
                                            "lock_lost",
                                            "participant_paused",
                                            "participant_behind",
                                            "cut_busy",
                                            "cut_broken",
                                            "misdirected",
                                            "database_mismatch",
                                            "other_list",
                                            "forbidden",
                                            "outcome_unknown"};
    static_assert(std::size(names) == static_cast<std::size_t>(RejectCode::outcome_unknown) + 1);
    return names[static_cast<std::size_t>(code)];
}

template <class Word>
    requires std::is_enum_v<Word>
std::string text_of(Word word) {
    return std::string{name_of(word)};
}

std::string text_of(Operation operation) {
    if (operation == Operation::commit_one_phase) {
        return "one_phase";
    }
    return operation == Operation::pre_commit ? "pre_commit" : std::string{name_of(operation)};
}

std::string milliseconds(Duration duration) {
    return std::to_string(duration / std::chrono::milliseconds{1}) + "ms";
}

std::string text_of(const Ballot& ballot) {
    return "(" + std::to_string(ballot.round) + "," + std::to_string(ballot.proposer) + ")";
}

std::string text_of(const Begin& begin) {
    std::string text = "Begin " + begin.xid.value();
    text += " " + text_of(begin.protocol);
    text += begin.mode == Mode::interactive ? " interactive" : "";
    for (const BranchSpec& branch : begin.branches) {
        text += " " + branch.participant.value();
    }
    return text;
}

std::string text_of(const Decide& decide) {
    std::string text = "Decide " + decide.xid.value() + " " + text_of(decide.outcome) + " (" +
                       text_of(decide.reason) + ")";
    if (!decide.detail.empty()) {
        text += " \"" + decide.detail + "\"";
    }
    for (const BranchNumber branch : decide.without_effect) {
        text += " spares " + std::to_string(branch.value());
    }
    return text;
}

std::string text_of(const StepEnded& ended) {
    static constexpr const char* ends[] = {"done", "refused", "undone", "settled"};
    return "StepEnded " + ended.xid.value() + " " + std::to_string(ended.step) + " " +
           ends[static_cast<std::size_t>(ended.how)] + (ended.undo ? " undo" : "") +
           (ended.run == 0 ? "" : " run " + std::to_string(ended.run));
}

std::string text_of(const TransactionView& view) {
    std::string text = view.xid.value() + " " + text_of(view.state);
    if (view.reason) {
        text += " (" + text_of(*view.reason) + ")";
    }
    for (const BranchView& branch : view.branches) {
        text += " " + branch.participant.value() + ":" + text_of(branch.phase);
        text += branch.result ? "=" + *branch.result : "";
        if (!branch.last_error.empty()) {
            text += "!\"" + branch.last_error + "\"";
        }
    }
    text += " @" + std::to_string(view.changed_index.value());
    text += view.needs_attention ? " needs_attention" : "";
    text += view.waits_for_locks ? " waits_for_locks" : "";
    return text;
}

} // namespace

Line Line::parse(const std::string& text) {
    Line line;
    std::istringstream stream(text);
    for (std::string word; stream >> word;) {
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos) {
            line.words.push_back(word);
        } else {
            line.options[word.substr(0, equals)] = word.substr(equals + 1);
        }
    }
    return line;
}

const std::string& Line::word(std::size_t index) const {
    if (index >= words.size()) {
        throw std::runtime_error("a word is missing");
    }
    return words[index];
}

std::string Line::option(const std::string& name, std::string otherwise) const {
    const auto place = options.find(name);
    return place == options.end() ? otherwise : place->second;
}

bool Line::has(const std::string& flag) const {
    for (const std::string& word : words) {
        if (word == flag) {
            return true;
        }
    }
    return false;
}

Duration duration_of(const std::string& text) {
    long long number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    const std::string unit(end, text.data() + text.size());
    if (error != std::errc{}) {
        throw std::runtime_error("not a duration: " + text);
    }
    if (unit == "ms") {
        return std::chrono::milliseconds{number};
    }
    if (unit == "s") {
        return std::chrono::seconds{number};
    }
    if (unit == "min") {
        return std::chrono::minutes{number};
    }
    throw std::runtime_error("not a unit: " + text);
}

std::string text_of(const Command& command) {
    return std::visit(
        [](const auto& fact) -> std::string {
            using Fact = std::remove_cvref_t<decltype(fact)>;
            if constexpr (std::is_same_v<Fact, Begin> || std::is_same_v<Fact, Decide>) {
                return text_of(fact);
            } else if constexpr (std::is_same_v<Fact, Enlist>) {
                return "Enlist " + fact.xid.value() + " " + fact.branch.participant.value();
            } else if constexpr (std::is_same_v<Fact, Precommit>) {
                return "Precommit " + fact.xid.value();
            } else if constexpr (std::is_same_v<Fact, End>) {
                return "End " + fact.xid.value();
            } else if constexpr (std::is_same_v<Fact, LeaderEpoch>) {
                return "LeaderEpoch n" + std::to_string(fact.leader.value());
            } else if constexpr (std::is_same_v<Fact, ReadBarrier>) {
                return "ReadBarrier";
            } else if constexpr (std::is_same_v<Fact, PutParticipant>) {
                return "PutParticipant " + fact.name.value();
            } else if constexpr (std::is_same_v<Fact, RemoveParticipant>) {
                return "RemoveParticipant " + fact.name.value();
            } else if constexpr (std::is_same_v<Fact, Promise>) {
                return "Promise " + fact.xid.value() + " " + text_of(fact.ballot);
            } else if constexpr (std::is_same_v<Fact, Accept>) {
                return "Accept " + fact.xid.value() + " " + text_of(fact.ballot) + " " +
                       text_of(fact.value);
            } else if constexpr (std::is_same_v<Fact, StepEnded>) {
                return text_of(fact);
            } else if constexpr (std::is_same_v<Fact, LockedBegin>) {
                std::string text = text_of(fact.begin) + " locks";
                for (const LockWish& lock : fact.locks) {
                    text += " " + lock.name;
                }
                return text;
            } else if constexpr (std::is_same_v<Fact, OpenSession>) {
                return "OpenSession " + fact.owner;
            } else if constexpr (std::is_same_v<Fact, EndSession>) {
                return "EndSession";
            } else if constexpr (std::is_same_v<Fact, ClaimLocks>) {
                return "ClaimLocks " + fact.claim;
            } else if constexpr (std::is_same_v<Fact, ReleaseClaim>) {
                return "ReleaseClaim " + fact.claim;
            } else if constexpr (std::is_same_v<Fact, DescribeSession>) {
                return "DescribeSession";
            } else if constexpr (std::is_same_v<Fact, RaiseLevel>) {
                return "RaiseLevel";
            } else if constexpr (std::is_same_v<Fact, NoteLosses> ||
                                 std::is_same_v<Fact, RestorePoint> ||
                                 std::is_same_v<Fact, GroupList> ||
                                 std::is_same_v<Fact, BranchResult> ||
                                 std::is_same_v<Fact, Expire>) {
                return std::string(Declaration<Fact>::name);
            } else if constexpr (std::is_same_v<Fact, StepBegun>) {
                return "StepBegun " + fact.xid.value() + " " + std::to_string(fact.step);
            } else if constexpr (std::is_same_v<Fact, NoteDone>) {
                return "NoteDone " + fact.lock + " " + fact.name;
            } else {
                static_assert(std::is_same_v<Fact, OperatorAction>);
                return "OperatorAction " + fact.who + " " + fact.action + " " + fact.object;
            }
        },
        command);
}

std::string text_of(const ParticipantCall& call) {
    std::string text = text_of(call.key.operation) + " #" + std::to_string(call.key.attempt) + " " +
                       call.participant.value() + "/" + call.key.xid.value() + "/" +
                       std::to_string(call.key.branch.value()) + " epoch " +
                       std::to_string(call.epoch.value());
    if (call.key.operation == Operation::prepare) {
        text += " peers";
        for (const core::Peer& peer : call.peers) {
            text += " " + peer.participant.value() + "/" + std::to_string(peer.branch.value());
        }
        if (call.quorum > 0) {
            text += " quorum " + std::to_string(call.quorum);
            text += call.coordinator_is_acceptor ? " with the coordinator" : "";
        }
        text += " timeout " + milliseconds(call.timeout);
    } else if (const std::string payload = call.payload ? calls::payload_of(call) : "{}";
               payload != "{}") {
        text += " " + payload;
    }
    text += call.plain && call.plain->poll_target ? " polls " + *call.plain->poll_target : "";
    text += call.reason.empty() ? "" : " because " + call.reason;
    if (call.key.operation == Operation::commit_one_phase &&
        call.protocol == Protocol::three_phase) {
        text += " as 3pc";
    }
    return text;
}

std::string text_of(const Reply& reply) {
    if (const auto* transaction = std::get_if<TransactionReply>(&reply)) {
        std::string text = transaction->pending ? "pending " : "";
        text += transaction->created ? "created " : "";
        text += text_of(transaction->view);
        for (const TimelineEvent& event : transaction->view.timeline) {
            text += "\n       " + milliseconds(event.at.time_since_epoch()) + " " + event.event;
            text += event.branch ? " branch " + std::to_string(event.branch->value()) : "";
            text += event.detail.empty() ? "" : " \"" + event.detail + "\"";
            if (event.count > 1) {
                text += " " + std::to_string(event.count) + " times until " +
                        milliseconds(event.last_at.time_since_epoch());
            }
        }
        return text;
    }
    if (const auto* page = std::get_if<TransactionPage>(&reply)) {
        std::string text = "page";
        for (const TransactionView& view : page->items) {
            text += " " + view.xid.value();
        }
        text += page->next_after_xid.empty() ? "" : " next after " + page->next_after_xid;
        return text;
    }
    if (const auto* inquiry = std::get_if<InquiryReply>(&reply)) {
        return inquiry->xid.value() + " " +
               (inquiry->outcome ? text_of(*inquiry->outcome) : "undecided");
    }
    if (const auto* participants = std::get_if<ParticipantsReply>(&reply)) {
        std::string text = "participants";
        for (const auto& [name, definition] : participants->items) {
            text += " " + name.value();
        }
        return text;
    }
    if (const auto* rejected = std::get_if<Rejected>(&reply)) {
        std::string text = "rejected " + text_of(rejected->code);
        text += rejected->xid ? " " + rejected->xid->value() : "";
        text += " \"" + rejected->detail + "\"";
        text += rejected->leader ? " leader n" + std::to_string(rejected->leader->value()) : "";
        return text;
    }
    if (const auto* ballot = std::get_if<BallotReply>(&reply)) {
        std::string text = ballot->granted ? "granted" : "not granted";
        text += ", promised " + text_of(ballot->promised);
        if (ballot->accepted) {
            text +=
                ", accepted " + text_of(*ballot->accepted) + " " + text_of(ballot->accepted_value);
        }
        return text + (ballot->outcome ? ", " + text_of(*ballot->outcome) : "");
    }
    return "acknowledged";
}

} // namespace concordat::golden
