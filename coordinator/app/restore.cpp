#include "coordinator/app/restore.hpp"

#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <fmt/core.h>

#include <functional>
#include <future>
#include <string>
#include <utility>
#include <vector>

namespace concordat::app {
namespace {

constexpr std::chrono::seconds patience_with_nodes{2};

/// From GET /v1/cluster.
struct RunningNode {
    std::string cluster;
    std::string stamp;
    bool has_leader = false;
};

RunningNode read_running_node(std::string_view body) {
    RunningNode node;
    wire::JsonReader reader(body);
    reader.lenient_object([&](std::string_view name) {
        if (name == "cluster") {
            node.cluster = reader.string().value_or("");
        } else if (name == "stamp") {
            node.stamp = reader.string().value_or("");
        } else {
            node.has_leader = node.has_leader || name == "leader_id";
            reader.raw();
        }
    });
    return node;
}

/// The answers that came, each with its URL. All are asked at the same time.
std::vector<std::pair<std::string, transport::Response>>
get_from_all(const Configuration& configuration, const std::vector<std::string>& urls,
             const std::string& path) {
    transport::IoThreads threads(1, "io");
    threads.start();
    transport::ClientOptions options;
    options.connect_timeout = patience_with_nodes;
    options.request_timeout = patience_with_nodes;
    options.tls = configuration.tls;
    transport::Client client(threads, std::move(options));
    std::vector<std::pair<std::string, std::future<transport::Client::Result>>> pending;
    for (const std::string& url : urls) {
        if (const auto base = transport::parse_base_url(url)) {
            transport::OutboundRequest request;
            request.method = "GET";
            request.target = base->base_path + path;
            std::promise<transport::Client::Result> promise;
            pending.emplace_back(url, promise.get_future());
            client.send(base->origin, std::move(request),
                        [promise = std::move(promise)](transport::Client::Result result) mutable {
                            promise.set_value(std::move(result));
                        });
        }
    }
    std::vector<std::pair<std::string, transport::Response>> answers;
    for (auto& [url, future] : pending) {
        if (auto result = future.get()) {
            answers.emplace_back(url, std::move(*result));
        }
    }
    return answers;
}

/// The URL of a node that `fits`, or that wants a token and passes `check`; empty: none.
std::string find_running_node(const Configuration& configuration,
                              const std::vector<std::string>& urls, const std::string& check,
                              const std::function<bool(const RunningNode&)>& fits) {
    std::vector<std::string> guarded;
    for (const auto& [url, answer] : get_from_all(configuration, urls, "/v1/cluster")) {
        if (answer.status == 401 || answer.status == 403) {
            guarded.push_back(url);
        } else if (answer.status == 200 && fits(read_running_node(answer.body))) {
            return url;
        }
    }
    for (const auto& [url, answer] : get_from_all(configuration, guarded, check)) {
        if (answer.status == 200) {
            return url;
        }
    }
    return {};
}

} // namespace

log::SavedOrNot restore_node(const Configuration& configuration,
                             const std::filesystem::path& file) {
    std::vector<std::string> listed;
    listed.reserve(configuration.members.size());
    for (const MemberAddress& member : configuration.members) {
        listed.push_back(member.api_url);
    }
    const auto has_leader = [&configuration](const RunningNode& node) {
        return node.has_leader && node.cluster == configuration.cluster_name;
    };
    if (const auto url = find_running_node(configuration, listed, "/healthz", has_leader);
        !url.empty()) {
        return std::unexpected(
            fmt::format("the member at {} has a leader, so a restore would make a second group. To "
                        "replace this node's disk, start it with an empty data directory. To "
                        "replace the group, stop all its nodes first",
                        url));
    }
    const auto find_original = [&configuration](core::GroupId group,
                                                const std::vector<std::string>& urls) {
        return find_running_node(configuration, urls, "/readyz", [group](const RunningNode& node) {
            return node.stamp.starts_with(core::to_text(group));
        });
    };
    return log::restore_state(configuration.log, file, find_original);
}

} // namespace concordat::app
