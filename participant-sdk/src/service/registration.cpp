#include "participant-sdk/src/service/registration.hpp"

#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/database_ids.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/src/client/documents.hpp"

#include <algorithm>
#include <utility>

namespace concordat::service {
namespace {

constexpr std::chrono::seconds later_timeout =
    wire::longest_registration_hold + std::chrono::seconds(2);
constexpr std::size_t most_secrets = 256; // four times the most shards of a cluster

/// The other statuses of failure say that the group is down or busy.
bool is_refusal(int status) {
    return status < 500 && status != 408 && status != 429;
}

/// Adds the setting to correct. `status` is 0 if no node has answered.
std::string with_setting(int status, const std::string& why) {
    if (status == 401) {
        return "SERVICE_TOKEN_FILE or --token-file: " + why +
               ". Give the service a token, and list it with the role participant in "
               "api.access_file of every node";
    }
    if (status == 0 &&
        (why.contains("self-signed certificate") || why.contains("issuer certificate"))) {
        return "SERVICE_CA or --ca: " + why + ". Set it to the file with the nodes' CA";
    }
    return "SERVICE_COORDINATORS or --coordinator: " + why;
}

/// The leader may keep the address of another replica, and its answer says so.
std::string registered_url(const std::string& answer, const std::string& own) {
    std::string stored = own;
    wire::JsonReader reader(answer);
    reader.lenient_object([&](std::string_view key) {
        if (key == "base_url") {
            stored = reader.string().value_or(own);
        } else {
            reader.raw();
        }
    });
    return stored == own ? own : stored + "; this replica at " + own + " is a standby";
}

std::vector<std::string> secrets_in(const std::string& answer) {
    std::vector<std::string> secrets;
    wire::JsonReader reader(answer);
    reader.lenient_object([&](std::string_view key) {
        if (key != "secrets") {
            reader.raw();
            return;
        }
        reader.array([&](std::size_t) {
            // An empty secret would match a request without the header.
            if (std::string secret = reader.string().value_or(""); !secret.empty()) {
                secrets.push_back(std::move(secret));
            }
        });
    });
    return secrets;
}

} // namespace

bool is_uncallable(const std::string& url, const std::vector<std::string>& coordinators) {
    return transport::has_unspecified_host(url) &&
           !std::ranges::all_of(coordinators, [](const std::string& coordinator) {
               const auto parsed = transport::parse_base_url(coordinator);
               return parsed && transport::resolves_to_own_address(parsed->origin.host);
           });
}

Registration::Registration(std::string name, std::string url, const ClientOptions& client,
                           std::unique_ptr<participant::Outbound> outbound, ReadIds read_ids,
                           TakeSecrets take_secrets, std::vector<std::string> metadata_keys)
    : name_(std::move(name)),
      url_(std::move(url)),
      coordinators_(client.coordinators),
      token_(client.bearer_token, client.token_file),
      outbound_(std::move(outbound)),
      read_ids_(std::move(read_ids)),
      take_secrets_(std::move(take_secrets)),
      metadata_keys_(std::move(metadata_keys)) {}

// A registration without ids would free the name for any other database.
bool Registration::read_ids() {
    const auto ids = read_ids_();
    if (!ids) {
        const std::string why = "the id of the database cannot be read: " + ids.error();
        set_problem("the service is not registered: " + why);
        if (std::exchange(logged_, why) != why) {
            wire::log({LogLevel::warning, "service_not_registered", why});
        }
        return false;
    }
    ids_ = wire::list_of_ids(*ids);
    return true;
}

participant::OutboundResult Registration::ask(const std::string& coordinator,
                                              const std::string& method) {
    participant::OutboundCall call{
        .base_url = coordinator,
        .method = method,
        .target = "/v1/participants/" + name_ + (is_registered_ ? "?renew=true" : ""),
        .headers = participant::headers_with(token_),
        .body = method == "PUT" ? client::write_registration(
                                      {.base_url = url_, .metadata_keys = metadata_keys_},
                                      take_secrets_ != nullptr)
                                : ""};
    if (method == "PUT" && !ids_.empty()) {
        call.headers.emplace_back(wire::database_header, ids_);
    }
    return std::move(outbound_->exchange({call}, timeout_).front());
}

// A success has the secrets of all shards. A failure lacks those of the shards that are down.
bool Registration::learn_secrets(const participant::OutboundReply& answer) {
    const std::vector<std::string> told = secrets_in(answer.body);
    if (!take_secrets_ || told.empty()) {
        return false;
    }
    std::vector<std::string> secrets = answer.status / 100 == 2 ? decltype(secrets_)() : secrets_;
    for (const std::string& secret : told) {
        std::erase(secrets, secret);
        secrets.push_back(secret);
        if (secrets.size() > most_secrets) {
            secrets.erase(secrets.begin());
        }
    }
    const bool is_new = !std::ranges::is_permutation(secrets, secrets_);
    secrets_ = std::move(secrets);
    take_secrets_(secrets_);
    return is_new;
}

std::string Registration::why_no_secret() const {
    return name_ + " has no secret from its cluster yet: start and upgrade all nodes, or set "
                   "secret_file (--secret-file)";
}

std::string Registration::why_refused(int status, const std::string& refusal) const {
    if (lacks_secret() && refusal.contains("wants_secret")) { // a node before 0.10.0
        return why_no_secret() + ". " + refusal;
    }
    if (!metadata_keys_.empty() && (status == 503 || refusal.contains("metadata_keys"))) {
        return "the service's keys of metadata are not registered: start and upgrade all nodes. " +
               refusal;
    }
    return "the service is not registered: " + refusal +
           (lacks_secret() && status == 403
                ? ". If an operator registers it, it needs secret_file (--secret-file)"
                : "");
}

void Registration::note_success(const participant::OutboundReply& answer, bool has_new_secrets) {
    // A renewal that asks for secrets always gets 200.
    if (!is_registered_ || (take_secrets_ ? has_new_secrets : answer.status != 204)) {
        wire::log({LogLevel::info, "service_registered",
                   name_ + " at " + registered_url(answer.body, url_)});
    }
    is_registered_ = true;
    timeout_ = later_timeout;
    if (lacks_secret()) {
        set_problem(why_no_secret());
        log_failure(why_no_secret(), false);
    } else {
        logged_.clear();
        set_problem({});
    }
}

void Registration::attempt(const std::stop_token& stop) {
    if (!read_ids()) {
        return;
    }
    std::string failure;
    std::string refusal;
    int status = 0; // of the refusal, or else of any answer
    bool is_known = is_registered_;
    for (const std::string& coordinator : coordinators_) {
        if (stop.stop_requested()) {
            return;
        }
        const auto reply = ask(coordinator, "PUT");
        if (!reply) {
            failure = coordinator + ": " + reply.error();
            continue;
        }
        const bool has_new_secrets = learn_secrets(*reply);
        if (reply->status / 100 == 2) {
            note_success(*reply, has_new_secrets);
            return;
        }
        const ClientError error = client::read_problem(reply->status, reply->body);
        if (is_registered_ && error.code == "participant-not-found") {
            const std::string why =
                "an operator has removed " + name_ + ": restart the service to register it";
            if (std::exchange(logged_, why) != why) {
                wire::log({LogLevel::warning, "service_removed", why});
            }
            set_problem({});
            return;
        }
        failure = coordinator + " answers " + std::to_string(reply->status) + ": " + error.detail;
        status = is_refusal(reply->status) || refusal.empty() ? reply->status : status;
        refusal = is_refusal(reply->status) ? failure : refusal;
        if (error.code == "database-mismatch") {
            is_known = false;
            break; // the leader has answered, and would ask the other database again for each node
        }
        // An operator may have registered the service, but that gives it no secret.
        if (reply->status == 403 && !is_known && !lacks_secret()) {
            const auto found = ask(coordinator, "GET");
            is_known = found && found->status == 200;
        }
    }
    timeout_ = later_timeout;
    const bool lacks_keys =
        !metadata_keys_.empty() && !is_registered_ && status != 0 && status != 403;
    const bool is_ready = !lacks_keys && ((is_known && !lacks_secret()) || refusal.empty());
    const std::string& why = refusal.empty() ? failure : refusal;
    const std::string problem = is_ready ? "" : why_refused(status, why);
    set_problem(problem, {{status, why}});
    const bool has_remedy = (lacks_secret() && (status == 400 || status == 403)) ||
                            (lacks_keys && (status == 400 || status == 503));
    log_failure(has_remedy ? problem : with_setting(status, why), is_ready);
}

void Registration::log_failure(const std::string& why, bool is_ready) {
    if (std::exchange(logged_, why) == why) {
        return;
    }
    if (!is_ready) {
        wire::log({LogLevel::error, "service_not_registered", why});
    } else if (is_registered_) {
        wire::log({LogLevel::warning, "service_not_renewed", why});
    } else {
        wire::log({LogLevel::warning, "service_not_registered", why});
    }
}

void Registration::set_problem(std::string problem, Failure failure) {
    const std::lock_guard lock(mutex_);
    problem_ = std::move(problem);
    failure_ = std::move(failure);
}

Registration::Failure Registration::last_failure() const {
    const std::lock_guard lock(mutex_);
    return failure_;
}

std::string Registration::problem() const {
    const std::lock_guard lock(mutex_);
    return problem_;
}

} // namespace concordat::service
