#include "coordinator/core/command_declarations.hpp"

namespace concordat::core {

// Each binds all members by name: one that is added does not compile until it is counted.
namespace entry_size {

std::size_t of(const Ballot& ballot) {
    const auto& [round, proposer] = ballot;
    return sum(round, proposer);
}

std::size_t of(const Undo& undo) {
    const auto& [participant, payload, call_timeout, plain_secret] = undo;
    return sum(participant, payload, call_timeout) + (plain_secret.empty() ? 0 : of(plain_secret));
}

std::size_t of(const JoinedRequest& request) {
    const auto& [callers, endpoint] = request;
    return sum(callers, endpoint);
}

std::size_t of(const Step& step) {
    const auto& [name, after, uses, pivot, undo, digest, hold, delay, plain_secret, joined] = step;
    return sum(name, after, uses, pivot, undo, digest, hold) +
           (delay == Duration::zero() ? 0 : of(delay)) + (joined ? of(*joined) : 0) +
           (plain_secret.empty() ? 0 : of(plain_secret));
}

std::size_t of(const BranchSpec& branch) {
    const auto& [participant, payload, call_timeout, step, enlist_key, database, undo_database,
                 wants_result] = branch;
    return sum(participant, payload, call_timeout) + (step ? of(*step) : 0) +
           (enlist_key != 0 ? of(enlist_key) : 0) + (database == DatabaseId{} ? 0 : of(database)) +
           (undo_database == DatabaseId{} ? 0 : of(undo_database)) +
           (wants_result ? of(wants_result) : 0);
}

std::size_t of(const LockWish& lock) {
    const auto& [name, is_shared, token, slots] = lock;
    return sum(name, is_shared, token, slots);
}

std::size_t of(const PlainFunction& function) {
    const auto& [text, digest, remembers, lingers, can_be_asked, has_result, can_be_polled, seals] =
        function;
    return sum(text, digest, remembers, lingers, can_be_asked, has_result, can_be_polled, seals);
}

std::size_t of(const PlainService& service) {
    const auto& [action, undo, hooks_url] = service;
    return sum(action, undo, hooks_url);
}

std::size_t of(const ParticipantDefinition& definition) {
    const auto& [base_url, tls_name, call_timeout, max_concurrent_calls, plain, metadata_headers,
                 paused, renews, awaited, database, pinned, announced, secret, pause_cause, moved,
                 metadata_keys] = definition;
    std::size_t keys = 0;
    for (const std::string& key : metadata_keys) {
        keys += of(key);
    }
    return sum(base_url, tls_name, call_timeout, max_concurrent_calls, metadata_headers) + keys +
           (plain ? of(*plain) : 0) + (paused ? of(paused) : 0) +
           (pause_cause == PauseCause::none ? 0 : of(pause_cause)) + (moved ? of(moved) : 0) +
           (renews || awaited ? sum(renews, awaited) : 0) + (secret.empty() ? 0 : of(secret)) +
           (database == DatabaseId{} ? 0 : sum(database, pinned, announced));
}

std::size_t of(const RetentionLimits& limits) {
    const auto& [transactions, audit_entries, names, bytes] = limits;
    return sum(transactions, names, bytes);
}

std::size_t of(const Begin& begin) {
    const auto& [xid, protocol, mode, branches, timeout, digest, idempotency_key, traceparent,
                 tracestate, metadata, created_at, capability, joined, run, nonce, caller] = begin;
    return sum(xid, protocol, mode, branches, timeout, digest, idempotency_key, traceparent,
               tracestate, metadata, created_at, capability) +
           (joined ? of(joined) : 0) + (run == RunId{} ? 0 : of(run) + of(nonce)) +
           (caller.empty() ? 0 : of(caller));
}

std::size_t of(const CommittedBranch& commit) {
    const auto& [xid, branch, step, decided_at, begun_at] = commit;
    return sum(xid, branch, step, decided_at, begun_at);
}

std::size_t of(const RecheckResult& result) {
    const auto& [complete_since, is_finished, reaches_back, checked, unlisted] = result;
    return sum(complete_since, is_finished, reaches_back, checked, unlisted);
}

std::size_t of(const RestorePoint::Database& database) {
    const auto& [participants, system, timeline, lsn] = database;
    return sum(participants, system, timeline, lsn);
}

std::size_t of(const GroupList::Group& group) {
    const auto& [name, id, urls, remembers_from] = group;
    return sum(name, id, urls, remembers_from);
}

} // namespace entry_size

std::size_t size_of(const Command& command) {
    return entry_size::frame +
           std::visit([]<class Fact>(const Fact& fact) { return Declaration<Fact>::size(fact); },
                      command);
}

} // namespace concordat::core
