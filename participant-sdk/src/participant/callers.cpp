#include "participant-sdk/src/participant/callers.hpp"

#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"

#include <utility>

namespace concordat::participant {
namespace {

/// A secret that was replaced counts no longer than this.
constexpr std::chrono::seconds between_looks{1};

constexpr const char* file_is_missing =
    "the service does not register itself, so it needs secret_file (--secret-file): set "
    "participants.secret_file on the nodes, and derive the service's file from it with `concordat "
    "participant secret NAME --group-secret-file FILE`";

bool is_among(std::string_view secret, const std::vector<std::string>& secrets) {
    bool is_known = false;
    for (const std::string& one : secrets) { // all, so that the time says nothing
        is_known |= wire::are_equal_secrets(one, secret);
    }
    return is_known;
}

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

Callers::Verdict Callers::judge(const Credentials& shown) {
    const std::lock_guard lock(mutex_);
    if (has_file()) {
        look_again();
        return is_among(transport::bearer_of(shown.authorization), secrets_) ? Verdict::admitted
                                                                             : Verdict::rejected;
    }
    bool is_known = shown.has_certificate;
    bool has_secret = false;
    for (const auto& [registration, secrets] : drawn_) {
        is_known |= is_among(shown.drawn_secret, secrets);
        has_secret |= !secrets.empty();
    }
    if (is_known) {
        return Verdict::admitted;
    }
    return has_secret ? Verdict::rejected : Verdict::no_secret;
}

void Callers::do_without_file() {
    const std::lock_guard lock(mutex_);
    needs_file_ = false;
}

void Callers::set_drawn(std::size_t registration, std::vector<std::string> secrets) {
    const std::lock_guard lock(mutex_);
    drawn_[registration] = std::move(secrets);
}

std::string Callers::problem() {
    const std::lock_guard lock(mutex_);
    look_again();
    return file_.empty() && needs_file_ ? file_is_missing : problem_;
}

std::vector<std::string> Callers::secrets() {
    const std::lock_guard lock(mutex_);
    look_again();
    return secrets_;
}

} // namespace concordat::participant
