#include "coordinator/cli/lock_run/done_once.hpp"

#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace concordat::cli {
namespace {

constexpr std::string_view letters_and_digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
constexpr const char* last_run = ".999999";

/// Returns the xid of a stored note. A name that begins with its lock is the xid itself.
std::string transaction_for(const std::string& lock, const std::string& name) {
    if (name.size() > lock.size() && name.starts_with(lock) &&
        std::string_view(".-_").contains(name[lock.size()]) && Xid::parse(name + last_run)) {
        return name;
    }
    return "once-" + wire::to_hex(transport::sha256(lock + '\n' + name)).substr(0, 40);
}

} // namespace

DoneOnce::DoneOnce(Client& client, Locks& locks, std::string lock, std::string name)
    : client_(client),
      locks_(locks),
      lock_(std::move(lock)),
      name_(std::move(name)),
      transaction_(transaction_for(lock_, name_)) {}

bool DoneOnce::is_valid(const std::string& name) {
    constexpr std::size_t longest = 128;
    return !name.empty() && name.size() <= longest && std::ranges::all_of(name, [](char c) {
        return letters_and_digits.contains(c) || std::string_view("._:/-").contains(c);
    });
}

ClientResult<bool> DoneOnce::is_done() {
    const auto known = locks_.was_done(lock_, name_);
    return !known || *known ? known : is_committed();
}

ClientResult<bool> DoneOnce::is_committed() {
    for (;; ++run_) {
        const auto status = client_.get(xid());
        if (!status && status.error().http_status == 404) {
            return false;
        }
        if (!status) {
            return std::unexpected(status.error());
        }
        if (status->outcome == Outcome::committed) {
            return true;
        }
    }
}

ClientResult<void> DoneOnce::note() {
    return locks_.note_done(lock_, name_);
}

Xid DoneOnce::xid() const {
    const auto xid =
        Xid::parse(run_ == 1 ? transaction_ : transaction_ + '.' + std::to_string(run_));
    return xid ? *xid : Xid::random(); // after a million runs
}

} // namespace concordat::cli
