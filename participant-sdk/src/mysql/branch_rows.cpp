#include "participant-sdk/src/mysql/branch_rows.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"
#include "participant-sdk/src/store/branch_context.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <fmt/format.h>

#include <array>
#include <tuple>
#include <utility>

namespace concordat::mysql {

namespace {

std::string first_use_in(const std::string& context) {
    std::string use;
    wire::JsonReader reader(context);
    reader.lenient_object([&](std::string_view name) {
        if (name == "first_use") {
            use = reader.string().value_or("");
        } else {
            reader.raw();
        }
    });
    return use;
}

std::string sql_context(const BranchContext& context) {
    std::string text = store::encode_context(context);
    if (!context.use.empty()) {
        text.insert(text.size() - 1, fmt::format(R"(,"first_use":"{}")", context.use));
    }
    return mysql::quoted(text);
}

} // namespace

FirstUse Facts::first_use() const {
    if (state == State::committed) {
        return {use, BranchState::committed};
    }
    return state == State::prepared ? FirstUse{use, BranchState::prepared} : FirstUse{};
}

Facts facts_in(Cells cells) {
    const std::string word = cells[0].value_or("");
    return {.state = word == "reserved"    ? State::prepared
                     : word == "committed" ? State::committed
                     : word == "aborted"   ? State::aborted
                     : word == "read_only" ? State::read_only
                                           : State::fresh,
            .reason = cells[1].value_or(""),
            .epoch = number_in(cells[2]),
            .work = cells[3].value_or(""),
            .context = cells[4].value_or(""),
            .use = cells[4].transform(first_use_in).value_or("")};
}

std::string sql_where(const BranchKey& key) {
    return fmt::format("xid = '{}' AND branch = {}", key.xid.value(), key.branch);
}

std::string sql_set_key(const BranchKey& key) {
    return fmt::format("xid = '{}', branch = {}", key.xid.value(), key.branch);
}

std::optional<BranchKey> key_in(Cells cells) {
    auto xid = Xid::parse(cells[0].value_or(""));
    const auto branch = static_cast<std::uint16_t>(number_in(cells[1]));
    if (!xid || cells[1] != std::to_string(branch)) {
        return std::nullopt;
    }
    return BranchKey{std::move(*xid), branch};
}

std::string sql_set_call(const Session& session, const PrepareOrder& order, bool is_refusal) {
    const std::string context = sql_context(order.context);
    const bool is_left_out = is_refusal && context.size() > session.largest_query() / 2;
    return fmt::format("epoch = {}, work = '{}', context = {}", order.epoch,
                       wire::digest_of_value(order.payload), is_left_out ? "NULL" : context);
}

std::string sql_set_step(const PrepareOrder& order) {
    const std::string& use = order.context.use;
    return "context = " +
           (use.empty() ? "NULL" : mysql::quoted(fmt::format(R"({{"first_use":"{}"}})", use)));
}

std::string sql_next_context(const Facts& facts, const PrepareOrder& order) {
    return is_same_work(facts, order)
               ? sql_context(store::next_context(order.context, facts.context, facts.use))
               : "context";
}

// The service may have done the step in the other style, whose table need not exist.
std::expected<bool, NotDone> find_step(Session& session, Style style, const BranchKey& step) {
    std::array places{"concordat_outcome WHERE outcome", "concordat_reservation WHERE state"};
    if (style != Style::xa) {
        std::swap(places[0], places[1]);
    }
    for (const char* const place : places) {
        const auto found = session.ask({{fmt::format(
            "SELECT 1 FROM {} IN ('committed', 'read_only') AND {}", place, sql_where(step))}});
        if (!found && (place == places[0] || !lacks_table(found.error()))) {
            return std::unexpected(not_begun(found.error(), Phases::one));
        }
        if (found && !found->front().rows.empty()) {
            return true;
        }
    }
    session.reset();
    return false;
}

std::optional<BranchKey> step_undone_by(const BranchKey& key, std::string_view payload) {
    const auto undo =
        key.branch < wire::first_undo_branch ? std::nullopt : wire::decode_undo(payload);
    return undo ? std::optional(BranchKey{key.xid, undo->branch}) : std::nullopt;
}

bool is_same_work(const Facts& facts, const PrepareOrder& order) {
    return (facts.work.empty() || facts.work == wire::digest_of_value(order.payload)) &&
           !store::digests_differ(facts.use, order.context.use);
}

std::expected<VoteCast, NotDone> vote_of(const Facts& facts, const PrepareOrder& order) {
    if (facts.epoch > order.epoch) {
        return std::unexpected(
            store::refused("a later epoch has been seen", std::nullopt, facts.first_use()));
    }
    if (facts.state == State::aborted) {
        return vote_no(facts.reason);
    }
    if (!is_same_work(facts, order)) {
        return std::unexpected(store::refused(
            store::other_work,
            facts.state == State::committed ? std::optional(Outcome::committed) : std::nullopt,
            facts.first_use()));
    }
    return facts.state == State::read_only ? vote_read_only()
                                           : VoteCast{.vote = Vote::yes,
                                                      .result = facts.reason,
                                                      .first_use = facts.first_use()};
}

std::expected<OnePhaseResult, NotDone> outcome_of(const Facts& facts) {
    if (facts.state == State::committed) {
        return OnePhaseResult{Outcome::committed, {}, facts.reason, facts.use};
    }
    if (facts.state == State::aborted) {
        return OnePhaseResult{Outcome::aborted, facts.reason};
    }
    // The branch has voted, so its xid belongs to a transaction with several branches.
    return std::unexpected(store::refused(store::other_work, std::nullopt, facts.first_use()));
}

AcceptorState acceptor_of(const Facts& facts, Cells ballots) {
    AcceptorState state;
    state.use = facts.first_use().use;
    if (facts.state == State::prepared) {
        state.state = BranchState::prepared;
    } else if (facts.state == State::committed) {
        state.state = BranchState::committed;
        state.result = facts.reason;
    } else if (facts.state == State::aborted) {
        state.state = BranchState::aborted;
        state.reason = facts.reason;
    }
    if (const auto context = store::decode_context(facts.context)) {
        state.capability = context->capability;
    }
    if (ballots.empty()) {
        return state;
    }
    const auto ballot = [ballots](std::size_t at) {
        return Ballot{static_cast<std::uint32_t>(number_in(ballots[at])),
                      static_cast<std::uint16_t>(number_in(ballots[at + 1]))};
    };
    state.promised = ballot(0);
    if (ballots[2]) {
        state.accepted = ballot(2);
        state.accepted_value = ballots[4] == "committed" ? Outcome::committed : Outcome::aborted;
    }
    return state;
}

std::string sql_set_ballots(const AcceptorState& state) {
    std::string sql = fmt::format("promised_round = {}, promised_proposer = {}",
                                  state.promised.round, state.promised.proposer);
    if (state.accepted) {
        sql += fmt::format(", accepted_round = {}, accepted_proposer = {}, accepted_value = '{}'",
                           state.accepted->round, state.accepted->proposer,
                           name_of(state.accepted_value));
    }
    return sql;
}

std::string tombstone_reason(const AcceptorState& state) {
    return state.reason.empty() ? "refused before it was prepared"
                                : wire::plain_text(state.reason, wire::max_reason_characters);
}

std::optional<InDoubtBranch> in_doubt_in(Cells cells) {
    auto key = key_in(cells);
    if (!key) {
        return std::nullopt;
    }
    return InDoubtBranch{.key = std::move(*key),
                         .age = std::chrono::milliseconds(number_in(cells[2])),
                         .context = store::decode_context(cells[3].value_or(""))};
}

NotDone contradiction(Session& session, const BranchKey& key, Outcome decided, const Facts& found) {
    NotDone refusal =
        store::refused("the prepared branch is lost", std::nullopt, found.first_use());
    if (found.state != State::fresh) {
        refusal.outcome = found.state == State::committed ? Outcome::committed : Outcome::aborted;
        refusal.reason = fmt::format("the branch is {}", name_of(*refusal.outcome));
    }
    session.reset();
    // The refusal raises the alarm even if this row cannot be written.
    std::ignore = session.ask({{fmt::format(
        "INSERT INTO concordat_alarm SET {}, kind = '{}', detail = '{} was decided, {}', "
        "last_seen = UTC_TIMESTAMP(6) "
        "ON DUPLICATE KEY UPDATE seen = seen + 1, last_seen = UTC_TIMESTAMP(6)",
        sql_set_key(key), refusal.outcome ? "heuristic_outcome" : "prepared_branch_lost",
        decided == Outcome::committed ? "commit" : "abort", refusal.reason)}});
    return refusal;
}

NotDone nothing_done(const SqlError& error) {
    return store::later(error.code == 0 ? error.message
                                        : fmt::format("error {}: {}", error.code, error.message));
}

NotDone effect_unknown(const SqlError& error) {
    NotDone answer = nothing_done(error);
    answer.kind = NotDone::Kind::unknown;
    return answer;
}

NotDone not_begun(const SqlError& error, Phases phases) {
    constexpr unsigned unknown_column = 1054;
    const bool is_contended = error.code == code::lock_timeout || error.code == code::deadlock ||
                              error.code == code::duplicate_xid ||
                              error.code == code::duplicate_key;
    if (error.is_lost || (phases == Phases::one && is_contended)) {
        return effect_unknown(error);
    }
    NotDone answer = nothing_done(error);
    if (phases == Phases::two && (error.code == unknown_column || lacks_table(error))) {
        answer.kind = NotDone::Kind::refused;
    }
    return answer;
}

} // namespace concordat::mysql
