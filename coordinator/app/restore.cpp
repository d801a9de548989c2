#include "coordinator/app/restore.hpp"

#include "coordinator/app/log_swap.hpp"
#include "coordinator/app/restore_source.hpp"
#include "coordinator/log/backup_file.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include <functional>
#include <future>
#include <optional>
#include <string>
#include <system_error>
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
    try {
        const auto document = nlohmann::json::parse(body);
        node.cluster = document.value("cluster", "");
        node.stamp = document.value("stamp", "");
        node.has_leader = document.contains("leader_id");
    } catch (const nlohmann::json::exception&) {
        return {}; // something else listens there
    }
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

std::expected<void, std::string> refuse_running_group(const Configuration& configuration) {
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
            fmt::format("the member at {} has a leader, so a restore would create a second "
                        "cluster. To replace this node's disk, start it with an empty data "
                        "directory. To replace the cluster, stop all its nodes first",
                        url));
    }
    return {};
}

using DiskState = std::expected<std::optional<FoundState>, std::string>;

/// Why this node's log must not give way to `source`; empty: it may.
std::string objection_of(const DiskState& own, const StatePlace& source) {
    if (!own) {
        return fmt::format("cannot be read, so it may hold decisions that the state {} lacks ({})",
                           source.text(), own.error());
    }
    if (*own && (*own)->place.group != 0 && source.group != 0 &&
        (*own)->place.group != source.group) {
        return fmt::format("belongs to another cluster, as after a start with an empty disk. It "
                           "has the state {} ({}), and may hold decisions that the state {} lacks",
                           (*own)->place.text(), (*own)->description, source.text());
    }
    if (*own && !source.covers((*own)->place)) {
        return fmt::format(
            "has the state {} ({}), and may hold decisions that the state {} lacks. "
            "To keep them, restore from this directory, unless the databases went back too",
            (*own)->place.text(), (*own)->description, source.text());
    }
    return {};
}

std::expected<void, std::string> refuse_loss(const Configuration& configuration,
                                             const RestoreOrder& order, const DiskState& own,
                                             const StatePlace& source) {
    const bool is_repeated = own && *own && (*own)->is_unused && (*own)->place == source;
    if ((own && !*own) || is_repeated) {
        return {};
    }
    if (const std::string objection = objection_of(own, source); !objection.empty()) {
        return std::unexpected(
            fmt::format("{}: holds a node's log, which {}. To go on without them, use --force",
                        configuration.data_directory, objection));
    }
    if (!order.replaces) {
        return std::unexpected(fmt::format("{}: holds a node's log. To set it aside, use --replace",
                                           configuration.data_directory));
    }
    return {};
}

std::expected<FoundState, std::string> state_of_disk(const DiskState& disk,
                                                     const std::filesystem::path& directory) {
    if (!disk) {
        return std::unexpected(disk.error());
    }
    if (!*disk || (*disk)->place.entry == 0) {
        return std::unexpected(directory.string() + ": holds no log to restore from");
    }
    return **disk;
}

/// Begins the swap, and returns the source if it may replace the node's log.
std::expected<FoundState, std::string> verify_source(const Configuration& configuration,
                                                     const RestoreOrder& order, LogSwap& swap,
                                                     std::string& warnings) {
    const std::filesystem::path home = configuration.data_directory;
    std::error_code error;
    const bool is_own = std::filesystem::equivalent(order.source, home, error);
    const bool is_disk = is_own || is_data_directory(order.source);
    auto source = is_disk ? FoundState{} : find_backup(order.source, warnings);
    if (!source) {
        return source;
    }
    const auto is_stopped = refuse_running_group(configuration);
    if (const auto begun = is_stopped ? swap.begin() : is_stopped; !begun) {
        return std::unexpected(begun.error());
    }
    if (is_disk) {
        source = state_of_disk(read_disk(configuration, order.source, swap.scratch("source")),
                               order.source);
    }
    if (source && !is_own && !order.forces) {
        const DiskState own = read_disk(configuration, home, swap.scratch("own"));
        if (auto safe = refuse_loss(configuration, order, own, source->place); !safe) {
            return std::unexpected(safe.error());
        }
    }
    if (source) {
        source->description = fmt::format(
            "{} ({})", (is_disk ? order.source : source->file).string(), source->description);
    }
    return source;
}

log::SavedOrNot make_next_log(const Configuration& configuration, const FoundState& source,
                              const std::filesystem::path& directory, bool accepts_age) {
    const auto find_original = [&configuration](core::GroupId group,
                                                const std::vector<std::string>& urls) {
        return find_running_node(configuration, urls, "/readyz", [group](const RunningNode& node) {
            return node.stamp.starts_with(core::to_text(group));
        });
    };
    log::Options options = configuration.log;
    options.data_directory = directory;
    auto made = log::restore_state(options, source.file, find_original, accepts_age);
    if (made) {
        if (const auto noted = note_source(directory, source.place); !noted) {
            return std::unexpected(noted.error());
        }
    }
    return made;
}

} // namespace

log::SavedOrNot restore_node(const Configuration& configuration, const RestoreOrder& order) {
    auto point = log::check_point(order.source, order.point);
    if (!point) {
        return point;
    }
    LogSwap swap{configuration.data_directory};
    std::string warnings;
    const auto source = verify_source(configuration, order, swap, warnings);
    if (!source) {
        return std::unexpected(warnings + source.error());
    }
    if (const auto locked = swap.lock(); !locked) {
        return std::unexpected(locked.error());
    }
    auto made =
        make_next_log(configuration, *source, swap.next(), order.accepts_age || order.forces);
    if (!made) {
        return made;
    }
    const auto former = swap.commit();
    if (!former) {
        return std::unexpected(former.error());
    }
    // The chart's recover.sh reads the last word.
    return fmt::format(
        "{}\n{}{}source: {}\n{}before any node starts, run on each other node: concordatd "
        "--set-aside {}",
        *made, *point, warnings, source->description,
        former->empty() ? "" : fmt::format("the old files are in {}\n", former->string()),
        order.forces ? "any" : source->place.text());
}

log::SavedOrNot set_node_aside(const Configuration& configuration, std::string_view restored) {
    const std::string& home = configuration.data_directory;
    const auto source = StatePlace::parse(restored);
    if (!source && restored != "any") {
        return std::unexpected(
            "--set-aside takes the state that --restore has printed, or the word any");
    }
    if (std::error_code unknown; !std::filesystem::is_directory(home, unknown)) {
        return std::unexpected(home + ": is no directory. Check --data. If this node has lost its "
                                      "disk, there is nothing to set aside");
    }
    LogSwap swap{home};
    if (const auto begun = swap.begin(); !begun) {
        return std::unexpected(begun.error());
    }
    if (source) {
        const DiskState own = read_disk(configuration, home, swap.scratch("own"));
        std::string objection = objection_of(own, *source);
        if (own && *own && (*own)->is_unused && (*own)->place == *source) {
            objection = "is the restored one";
        }
        if (!objection.empty()) {
            return std::unexpected(fmt::format(
                "{}: this log {}. To give it up, use --set-aside any", home, objection));
        }
    }
    const auto locked = swap.lock();
    const auto former = locked ? swap.commit() : std::unexpected(locked.error());
    if (!former) {
        return std::unexpected(former.error());
    }
    return former->empty() ? home + " has no log" : "the old files are in " + former->string();
}

} // namespace concordat::app
