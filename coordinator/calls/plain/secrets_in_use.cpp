#include "coordinator/calls/plain/secrets_in_use.hpp"

#include "participant-sdk/base/transport/message.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace concordat::calls::plain {
namespace {

bool has_all_names(const SecretHeaders& next, const SecretHeaders& before) {
    return std::ranges::all_of(before.headers, [&next](const auto& wanted) {
        return std::ranges::any_of(next.headers, [&wanted](const auto& header) {
            return transport::equals_ignoring_case(header.first, wanted.first);
        });
    });
}

} // namespace

void SecretsInUse::take_file(const std::string& participant, const SecretFile& file,
                             Occasion occasion, Time now) {
    Entry& entry = entries_[participant];
    entry.is_stray = entry.is_stray && file.is_stray;
    if (entry.latest != file) {
        entry.latest = file;
        entry.latest_since = now;
    }
    if (!file.content) {
        if (!entry.in_use) {
            entry.in_use = file.content;
        }
        return;
    }
    const bool looks_complete = entry.in_use && has_all_names(*file.content, *entry.in_use) &&
                                (file.ends_its_line || occasion == Occasion::rejection);
    if (looks_complete || occasion == Occasion::order ||
        now - entry.latest_since >= settling_time) {
        entry.in_use = file.content;
    } else if (!entry.in_use) {
        entry.in_use = std::unexpected(
            "its file in participants.headers_directory is new, and may not be complete yet");
    }
}

std::vector<std::string>
SecretsInUse::take(const std::expected<SecretDirectory, std::string>& listing, Occasion occasion,
                   Time now) {
    std::set<std::string> found = listing ? listing->problems : std::set{listing.error()};
    if (listing) {
        const auto is_gone = [&](const auto& entry) {
            const auto file = listing->files.find(entry.first);
            return file == listing->files.end() ||
                   (file->second.is_stray && !entry.second.is_stray);
        };
        std::erase_if(entries_, [&](const auto& entry) {
            return is_gone(entry) && (occasion == Occasion::order || entry.second.is_stray);
        });
        for (auto& entry : entries_) {
            if (is_gone(entry)) {
                entry.second.latest = {};
                found.insert(listing->path + '/' + entry.first +
                             " is gone: write it again, or reload to call without it");
            }
        }
        for (const auto& [participant, file] : listing->files) {
            take_file(participant, file, occasion, now);
        }
    }
    std::erase_if(problems_, [&found](const auto& known) { return !found.contains(known.first); });
    std::vector<std::string> news;
    for (const std::string& text : found) {
        Problem& problem = problems_.try_emplace(text, Problem{now}).first->second;
        if ((occasion == Occasion::order || now - problem.since >= settling_time) &&
            !std::exchange(problem.is_reported, true)) {
            news.push_back(text);
        }
    }
    return news;
}

std::expected<SecretHeaders, std::string> SecretsInUse::of(const std::string& participant) const {
    const auto found = entries_.find(participant);
    return found == entries_.end() ? SecretHeaders{} : found->second.in_use;
}

std::size_t SecretsInUse::problems() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(problems_, [](const auto& one) { return one.second.is_reported; }));
}

} // namespace concordat::calls::plain
