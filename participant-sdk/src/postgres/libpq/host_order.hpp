#pragma once

// The order in which a process tries the hosts of a connection string.
//
// libpq always begins with the first host. If that one is a former primary whose machine has
// vanished, each new connection waits for connect_timeout. So the host that last took writes goes
// first.
//
// Threading: any thread.

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

namespace concordat::postgres {

/// libpq's keywords with their values.
using Keywords = std::map<std::string, std::string>;

class HostOrder {
public:
    /// Threads may still connect when the program ends, so it is never destroyed.
    [[nodiscard]] static HostOrder& of_process() {
        static HostOrder& only = *new HostOrder; // NOLINT(cppcoreguidelines-owning-memory)
        return only;
    }

    /// A connection has reached this host, as PQhost() and PQport() name it.
    void note(const std::string& host, const std::string& port) {
        const std::lock_guard lock(mutex_);
        if (reached_.size() >= most_hosts && !reached_.contains({host, port})) {
            reached_.clear();
        }
        reached_[{host, port}] = ++connections_;
    }

    /// The lists `host`, `hostaddr` and `port` in the order to try. Nothing if that is their
    /// present order, if libpq will reject them, or if `options` does not ask for the primary.
    [[nodiscard]] Keywords reorder(Keywords options) const {
        const std::string& wanted = options["target_session_attrs"];
        std::map<std::string, std::vector<std::string>> lists;
        for (const char* keyword : {"host", "hostaddr", "port"}) {
            if (options[keyword].contains(',')) {
                lists[keyword] = split(options[keyword]);
            }
        }
        const auto names = split(options[options["host"].empty() ? "hostaddr" : "host"]);
        const auto fits = [&](const auto& list) { return list.second.size() == names.size(); };
        if ((wanted != "read-write" && wanted != "primary") || !std::ranges::all_of(lists, fits)) {
            return {};
        }
        const auto first =
            latest(names, lists.contains("port") ? lists["port"]
                                                 : std::vector(names.size(), options["port"]));
        Keywords reordered;
        for (auto& [keyword, list] : lists) {
            std::rotate(list.begin(), list.begin() + first, list.begin() + first + 1);
            for (const std::string& one : list) {
                reordered[keyword] += (&one == list.data() ? "" : ",") + one;
            }
        }
        return first == 0 ? Keywords{} : reordered;
    }

private:
    static constexpr std::size_t most_hosts = 1000;

    static std::vector<std::string> split(const std::string& list) {
        std::vector<std::string> parts;
        for (const auto part : std::views::split(list, ',')) {
            parts.emplace_back(part.begin(), part.end());
        }
        return parts;
    }

    /// The position of the host that was reached last, or 0.
    [[nodiscard]] std::ptrdiff_t latest(const std::vector<std::string>& hosts,
                                        const std::vector<std::string>& ports) const {
        const std::lock_guard lock(mutex_);
        std::vector<std::uint64_t> turns;
        for (std::size_t one = 0; one < hosts.size(); ++one) {
            const auto found = reached_.find({hosts[one], ports[one]});
            turns.push_back(found == reached_.end() ? 0 : found->second);
        }
        return std::ranges::max_element(turns) - turns.begin();
    }

    mutable std::mutex mutex_;
    std::uint64_t connections_ = 0;
    /// By host and port: the value of `connections_` when it was last reached.
    std::map<std::pair<std::string, std::string>, std::uint64_t> reached_;
};

} // namespace concordat::postgres
