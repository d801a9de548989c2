#include "coordinator/app/credential_watch.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <pthread.h>

#include <chrono>
#include <utility>

namespace concordat::app {
namespace {

constexpr std::chrono::milliseconds between_polls{500};
constexpr std::string_view earlier_content_stays = "the earlier content stays in force";

void log_taken_file(const std::string& file) {
    daemon::log_event(daemon::Severity::info, "file_taken", {{"file", file}});
}

void log_doubt(const std::string& message) {
    daemon::log_event(daemon::Severity::warning, "settings", {{"message", message}});
}

} // namespace

void CredentialWatch::Followed::count(Content content) {
    polls = content == latest ? polls + 1 : 1;
    latest = std::move(content);
}

void CredentialWatch::Followed::refuse(const std::string& reason, std::string_view consequence) {
    is_refused = true;
    daemon::log_event(daemon::Severity::error, "file_refused",
                      {{"reason", reason}, {"message", std::string(consequence)}});
}

CredentialWatch::CredentialWatch(Credentials first, Sinks sinks)
    : sinks_(std::move(sinks)), in_force_(std::move(first)) {
    for (std::size_t count = 0; count < polls_to_settle; ++count) {
        poll();
    }
}

void CredentialWatch::start() {
    thread_ = std::jthread([this](const std::stop_token& stop) {
        pthread_setname_np(pthread_self(), "credentials");
        std::unique_lock lock(mutex_);
        while (!pause_.wait_for(lock, stop, between_polls,
                                [&stop] { return stop.stop_requested(); })) {
            poll_access();
            poll_secret();
        }
    });
}

void CredentialWatch::poll() {
    const std::lock_guard lock(mutex_);
    poll_access();
    poll_secret();
}

void CredentialWatch::poll_access() {
    const std::string& file = in_force_.access_file;
    if (!wire::can_be_read_again(file)) {
        return;
    }
    access_.count(wire::read_text_file(file));
    if (access_.polls != polls_to_settle && access_.polls != polls_in_doubt) {
        return;
    }
    const bool has_lasted = access_.polls == polls_in_doubt;
    if (!access_.latest) {
        if (has_lasted) {
            access_.refuse(access_.latest.error(), earlier_content_stays);
        }
        return;
    }
    auto table = api::AccessTable::parse(*access_.latest);
    if (table.has_callers() == has_lasted) {
        return; // Callers count when the file has settled, and their absence when it has lasted.
    }
    access_.is_refused = false;
    if (!table.error().empty() || !table.has_callers()) {
        access_.refuse(file + " " + (table.error().empty() ? "names no caller" : table.error()),
                       table.has_callers() ? "broken lines are skipped, and the others are in force"
                                           : "all callers are revoked");
    }
    take_access(std::move(table));
}

void CredentialWatch::take_access(api::AccessTable access) {
    if (access == in_force_.access) {
        return;
    }
    in_force_.access = std::move(access);
    sinks_.access(in_force_.access);
    log_taken_file(in_force_.access_file);
    for (const std::string& warning : in_force_.access.warnings()) {
        log_doubt(in_force_.access_file + ": " + warning);
    }
}

void CredentialWatch::poll_secret() {
    const std::string& file = in_force_.secret_file;
    if (!wire::can_be_read_again(file)) {
        return;
    }
    secret_.count(transport::read_secret(file));
    if (!secret_.latest && secret_.polls == polls_in_doubt) {
        secret_.refuse(secret_.latest.error(), earlier_content_stays);
    }
    if (!secret_.latest || secret_.polls != polls_to_settle) {
        return;
    }
    secret_.is_refused = false;
    if (*secret_.latest != in_force_.secret) {
        in_force_.secret = *secret_.latest;
        sinks_.secret(in_force_.secret);
        log_taken_file(file);
    }
}

void CredentialWatch::replace(Credentials credentials) {
    const std::lock_guard lock(mutex_);
    in_force_ = std::move(credentials);
    sinks_.access(in_force_.access);
    sinks_.secret(in_force_.secret);
    for (Followed* const followed : {&access_, &secret_}) {
        followed->polls = 0;
        followed->is_refused = false;
    }
}

std::size_t CredentialWatch::refused() const noexcept {
    return (access_.is_refused ? 1U : 0U) + (secret_.is_refused ? 1U : 0U);
}

} // namespace concordat::app
