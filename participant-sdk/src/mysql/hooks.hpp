#pragma once

// The hooks of one resource on MySQL or MariaDB. Threading and errors: see store::BranchHooks.

#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/store/branch_hooks.hpp"

namespace concordat::mysql {

class ResourceHooks : public store::BranchHooks {
public:
    /// The pool outlives it.
    explicit ResourceHooks(SessionPool& pool);
    /// Takes the hooks of a call that has left its branch in this state.
    void take(const BranchKey& key, store::Hooks hooks, State state);
};

} // namespace concordat::mysql
