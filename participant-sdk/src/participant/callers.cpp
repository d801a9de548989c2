#include "participant-sdk/src/participant/callers.hpp"

#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"

#include <utility>

namespace concordat::participant {
namespace {

/// A secret that was replaced counts no longer than this.
constexpr std::chrono::seconds between_looks{1};

} // namespace

Callers::Callers(std::string secret_file) : file_(std::move(secret_file)) {
    look_again();
}

void Callers::look_again() {
    const auto now = Clock::now();
    if (file_.empty() || now < look_at_) {
        return;
    }
    look_at_ = now + between_looks;
    if (auto secrets = transport::read_secrets(file_)) {
        secrets_ = std::move(*secrets);
        problem_.clear();
    } else {
        problem_ = "secret_file: " + secrets.error();
    }
}

bool Callers::knows(std::string_view secret) const {
    bool is_known = false;
    for (const std::string& one : secrets_) { // all, so that the time says nothing
        is_known |= wire::are_equal_secrets(one, secret);
    }
    return is_known;
}

bool Callers::may_call(std::string_view authorization) {
    if (file_.empty()) {
        return true;
    }
    const std::string_view secret = transport::bearer_of(authorization);
    const std::lock_guard lock(mutex_);
    look_again();
    return knows(secret);
}

std::string Callers::problem() {
    const std::lock_guard lock(mutex_);
    look_again();
    return problem_;
}

std::vector<std::string> Callers::secrets() {
    const std::lock_guard lock(mutex_);
    look_again();
    return secrets_;
}

} // namespace concordat::participant
