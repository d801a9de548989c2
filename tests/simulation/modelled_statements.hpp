#pragma once

// The SQL that the participant side sends, by its shape: the modelled database knows these
// statements and no others, so a statement that the SDK learns must be learnt here too.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::simulation {

enum class Shape : std::uint8_t {
    begin,
    begin_repeatable_read,
    begin_serializable,
    commit,
    commit_and_chain,
    rollback,
    savepoint,
    rollback_to_savepoint,
    prepare_transaction, ///< gid
    commit_prepared,     ///< gid
    rollback_prepared,   ///< gid
    set_up,              ///< of what the modelled server lacks: roles, triggers, a standby
    read_problem,        ///< prefix
    set_local_asynchronous,
    set_asynchronous,
    set_local_lock_timeout, ///< ms
    lock_branch,            ///< gid
    try_lock_branch,        ///< gid
    upsert_branch,          ///< xid, branch, epoch, context, payload
    insert_new_branch,      ///< xid, branch, epoch, context, payload; an error on conflict
    insert_new_branches,    ///< an array of each column; an error on any conflict
    insert_asynchronously,  ///< the same, and the session stays asynchronous: a seeded bug
    insert_branch,          ///< xid, branch
    touch_branch,           ///< xid, branch
    read_acceptor,          ///< xid, branch
    update_acceptor,        ///< promised (2), accepted (2), value, xid, branch
    update_acceptor_unset,  ///< promised (2), xid, branch
    accept_first,           ///< arrays of xid, branch, gid
    claim,                  ///< xid, branch, gid
    claim_new,              ///< xid, branch, gid; an error on conflict and when the lock is taken
    claim_remembered,       ///< xid, branch, twice, and gid; also an error without the branch's row
    claim_all,              ///< arrays of xid, branch, gid, result, use; errors as claim_new
    claim_unlocked,         ///< xid, branch
    insert_tombstone,       ///< xid, branch, reason; nothing on conflict
    insert_refusal,         ///< xid, branch, reason; an error on conflict
    read_outcome,           ///< xid, branch
    delete_outcome,         ///< xid, branch
    keep_read_only,         ///< xid, branch
    keep_undone,            ///< xid, branch
    keep_result,            ///< result, xid, branch
    is_prepared,            ///< gid
    list_prepared,          ///< prefix length, prefix, age in ms, limit
    list_blockers,
    check_schema,
    clean_up,           ///< hours, prefix
    record_alarm,       ///< xid, branch, kind, detail
    insert_outcome,     ///< xid, branch, outcome, perhaps a reason; an error on conflict
    read_context,       ///< xid, branch
    read_reservation,   ///< xid, branch
    is_reserved,        ///< xid, branch, the mark of a begun one
    list_reserved,      ///< prefix, age in ms, limit
    begin_reservation,  ///< that mark, xid, branch
    renew_reservation,  ///< payload, context, xid, branch
    reserve,            ///< xid, branch
    settle_reservation, ///< xid, branch
    identify,
    insert_use,           ///< xid, branch, use; an error on conflict and after an outcome
    insert_uses,          ///< the same, with an array of each column
    keep_use,             ///< xid, branch, use; only with the first context
    replace_use,          ///< xid, branch, use
    read_use,             ///< xid, branch
    update_branch_by_use, ///< xid, branch, epoch, context, payload, use
    read_attempt,
    copy_result,          ///< xid, branch, result, attempt or NULL
    upsert_result,        ///< xid, branch, result
    read_prepared_result, ///< xid, branch, gid
    read_stored_result,   ///< xid, branch
    write_receipt,        ///< xid, branch: the work of the service
    book_nothing,         ///< the work of the service
    check_examination,
    book, ///< amount, account: the work of the service
};

struct Statement {
    Shape shape = Shape::begin;
    std::vector<std::optional<std::string>> values; ///< nothing: NULL

    /// A value that is not NULL.
    [[nodiscard]] const std::string& text(std::size_t index) const { return *values[index]; }
    [[nodiscard]] std::int64_t number(std::size_t index) const;
};

/// Of an array, each element in quotes.
[[nodiscard]] std::vector<std::string> elements_of(std::string_view array);
/// The statements of one round trip, without the semicolons between them.
[[nodiscard]] std::vector<std::string_view> split_statements(std::string_view text);
/// Nothing for a statement of no known shape.
[[nodiscard]] std::optional<Statement> parse_statement(std::string_view text);

} // namespace concordat::simulation
