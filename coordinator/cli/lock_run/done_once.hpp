#pragma once

// `--once`: the coordinators remember what was done under a lock (concordat::Locks::was_done).
//
// A log may also hold notes as transactions without branches, which version 0.3.0 wrote. They are
// still read, because their jobs would otherwise run twice.

#include <concordat/client.hpp>
#include <concordat/locks.hpp>

#include <string>

namespace concordat::cli {

class DoneOnce {
public:
    DoneOnce(Client& client, Locks& locks, std::string lock, std::string name);

    [[nodiscard]] static bool is_valid(const std::string& name);
    [[nodiscard]] ClientResult<bool> is_done();
    [[nodiscard]] ClientResult<void> note();

private:
    [[nodiscard]] ClientResult<bool> is_committed();
    [[nodiscard]] Xid xid() const;

    Client& client_;
    Locks& locks_;
    const std::string lock_;
    const std::string name_;
    const std::string transaction_;
    unsigned run_ = 1; ///< one whose program died is aborted, and the next name takes its place
};

} // namespace concordat::cli
