// `concordat access secrets`: creates the Secrets of a chart that was rendered without a cluster.
//
// It keeps what exists, by the same rules as the chart's _credentials.tpl. The CA and the cluster
// secret are stored first and the access file last, so a run that was interrupted can be repeated.
// The chart's template concordat.credentials describes the plan.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/init/secret_store.hpp"
#include "participant-sdk/base/transport/secrets.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <stdexcept>

namespace concordat::cli {
namespace init {
namespace {

/// Helm cannot read a certificate, so this annotation lists its hosts.
constexpr const char* hosts_annotation = "concordat/hosts";

/// Returns the stored value without the line break of an editor, or a new one.
std::string kept_or_new(const Files& data, const std::string& key) {
    std::string value;
    std::istringstream(data.contains(key) ? data.at(key) : "") >> value;
    return value.empty() ? transport::new_secret() : value;
}

class Generator {
public:
    Generator(Session& session, Json plan)
        : plan_(std::move(plan)), store_(session, plan_.at("labels"), plan_.at("annotations")) {}

    ExitCode run() {
        if (plan_.contains("hosts")) {
            add_certificates();
        }
        if (plan_.contains("callers")) {
            add_callers(plan_.at("callers"));
        }
        for (const std::string name : plan_.value("tokens", Json::array())) {
            Files& data = wanted(name).data;
            data["token"] = kept_or_new(data, "token");
        }
        for (const auto& [name, secret] : wanted_) {
            store_.write(secret.old, secret.data, secret.annotations);
        }
        if (access_) {
            store_.write(access_->old, access_->data);
        }
        bool has_copied_all = true;
        for (const auto& [name, space] : plan_.value("copies", Files{})) {
            has_copied_all &= copy(name, space);
        }
        return has_copied_all ? ExitCode::ok : ExitCode::refused;
    }

private:
    struct Wanted {
        StoredSecret old;
        Files data = old.data;
        Json annotations = Json::object();
    };

    std::string own(const char* suffix) const { return cell(plan_, "prefix") + "-" + suffix; }
    StoredSecret read(const std::string& name) { return store_.read(plan_.at("namespace"), name); }

    Wanted& wanted(const std::string& name) {
        const auto found = wanted_.find(name);
        return (found != wanted_.end() ? found : wanted_.emplace(name, Wanted{read(name)}).first)
            ->second;
    }

    /// Returns nothing if the key is gone, because running pods would not trust a new CA.
    std::optional<Credentials> authority() {
        const StoredSecret old = read(own("ca"));
        Files data = old.data;
        if (data.empty()) {
            if (!read(own("certificates")).data.empty()) {
                return std::nullopt;
            }
            const Credentials made =
                make_authority(cell(plan_, "prefix") + " CA", valid_for(authority_lifetime));
            data = {{"ca.crt", made.certificate}, {"ca.key", made.key}};
        }
        store_.write(old, data);
        return Credentials{data["ca.crt"], data["ca.key"]};
    }

    void add_certificates() {
        const std::optional<Credentials> ca = authority();
        for (const auto& [name, listed] : plan_.at("hosts").items()) {
            std::vector<std::string> hosts = listed;
            Wanted& secret = wanted(name);
            const std::string issued_for = fmt::format("{}", fmt::join(hosts, ","));
            secret.annotations[hosts_annotation] = issued_for;
            if (cell(secret.old.annotations, hosts_annotation) == issued_for &&
                (!ca || secret.data["ca.crt"] == ca->certificate)) {
                continue;
            }
            if (!ca) {
                throw std::runtime_error(fmt::format(
                    "the Secret {} is missing, so the certificate of {} cannot be issued. Restore "
                    "that Secret, or also delete {} to replace all certificates",
                    own("ca"), name, own("certificates")));
            }
            hosts.emplace_back("localhost");
            for (auto& [key, text] : issue_certificate(*ca, hosts, usual_certificate_days)) {
                secret.data[key] = std::move(text);
            }
        }
    }

    void add_callers(const Json& callers) {
        const StoredSecret group = read(own("group"));
        const std::string cluster_secret = kept_or_new(group.data, "secret");
        store_.write(group, {{"secret", cluster_secret}});

        std::string& lines = access_.emplace(Wanted{read(own("callers"))}).data["access"];
        const std::string admitted = std::exchange(lines, "");
        for (const auto& [name, caller] : callers.items()) {
            Files& data = wanted(caller.at("secret")).data;
            std::string& token = data["token"] = kept_or_new(data, "token");
            // The Secret of a removed service stays, and its revoked token must not return.
            if (!admitted.empty() && !admitted.contains(transport::digest_of(token))) {
                token = transport::new_secret();
            }
            const std::string roles = caller.at("roles");
            if (roles.contains("participant")) {
                data["secret"] = transport::secret_for(name, cluster_secret);
            }
            lines += access_line(roles, name, token);
        }
    }

    /// One team's missing Role must not keep the others from their copies.
    bool copy(const std::string& name, const std::string& space) {
        try {
            store_.write(store_.read(space, name), wanted(name).data);
            return true;
        } catch (const std::runtime_error& error) {
            fmt::print(stderr,
                       "concordat: {0}\nIf the job lacks the right, the owner of that namespace "
                       "can grant it:\n"
                       "  kubectl create role {1} --namespace {2} --verb get,create,patch "
                       "--resource secrets --resource-name {1}\n"
                       "  kubectl create rolebinding {1} --namespace {2} --role {1} "
                       "--serviceaccount {3}:{4}\n",
                       error.what(), name, space, cell(plan_, "namespace"), own("credentials"));
            return false;
        }
    }

    const Json plan_;
    SecretStore store_;
    std::map<std::string, Wanted> wanted_;
    std::optional<Wanted> access_;
};

} // namespace
} // namespace init

void add_secrets_command(CommandLine& line, CLI::App& group) {
    const auto plan = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "secrets", "Create the missing Secrets of the Helm chart, whose job runs this command");
    command.footer("--server, --ca and --token-file are those of the API server of Kubernetes.");
    command.add_option("PLAN", *plan, "The JSON that the chart has rendered")->required();
    line.on(command, [plan](Session& session) {
        return init::Generator(session, Json::parse(*plan)).run();
    });
}

} // namespace concordat::cli
