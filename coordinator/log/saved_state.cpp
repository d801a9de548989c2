#include "coordinator/log/saved_state.hpp"

#include "coordinator/log/backup_age.hpp"
#include "coordinator/log/backup_file.hpp"
#include "coordinator/log/consensus/consensus.hpp"
#include "coordinator/log/consensus/founding.hpp"
#include "coordinator/log/consensus/membership.hpp"
#include "coordinator/log/encoding/command_codec.hpp"
#include "coordinator/log/encoding/snapshot_codec.hpp"
#include "coordinator/log/storage/data_files.hpp"
#include "coordinator/log/storage/storage.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <random>
#include <utility>

namespace concordat::log {
namespace {

/// Where a new group goes on. Epochs are indexes, and xids made by the servers and tokens of locks
/// follow from them. So the index must be above all that any group has reached that knew this
/// state: the lost one, and those that have begun from the same file before. It rises with the
/// clock, faster than any log grows.
Index first_index(Index saved, std::uint64_t last_token, Peer only_member, core::WallTime now) {
    constexpr Index entries_in_a_millisecond = 1024;
    const auto since_1970 = now.time_since_epoch().count();
    const Index by_clock =
        since_1970 > 0 ? static_cast<Index>(since_1970) * entries_in_a_millisecond : 0;
    const Index past = std::max(saved, last_token);
    if (by_clock > past) {
        return by_clock;
    }
    // The clock is wrong, or was when the state was saved.
    constexpr unsigned incarnation = 32; // the bits above are random
    return past + beyond_the_past + (only_member >> incarnation);
}

SavedOrNot failure(std::string sentence) {
    return std::unexpected(std::move(sentence));
}

std::uint64_t new_incarnation() {
    std::random_device device;
    return ((std::uint64_t{device()} << 32U) | device()) | 1U;
}

/// Applies what follows the snapshot.
std::expected<void, std::string> replay(const std::vector<Entry>& entries,
                                        core::ReplicatedState& state) {
    for (const Entry& entry : entries) {
        const core::LogIndex index{entry.index};
        if (index <= state.applied_index()) {
            continue;
        }
        if (entry.type == EntryType::command) {
            auto commands = decode_commands(*entry.bytes);
            if (!commands) {
                return std::unexpected(fmt::format("entry {}: {}", entry.index, commands.error()));
            }
            state.reach_level(level_of_entry(*entry.bytes));
            for (core::Command& command : *commands) {
                state.apply(index, std::move(command));
            }
        }
        state.applied_through(index);
    }
    return {};
}

SnapshotMetadata metadata_of(const Recovered& recovered) {
    SnapshotMetadata metadata;
    if (recovered.snapshot) {
        metadata = recovered.snapshot->metadata;
    }
    for (const Entry& entry : recovered.entries) {
        if (entry.index > metadata.index) {
            metadata.index = entry.index;
            metadata.term = entry.term;
        }
        if (entry.type == EntryType::configuration) {
            metadata.configuration_index = entry.index;
            metadata.configuration = *entry.bytes;
        }
    }
    return metadata;
}

std::string summary(const core::SnapshotContent& content) {
    const auto undecided = std::ranges::count_if(
        content.unfinished, [](const auto& record) { return !core::is_decided(record->state); });
    return fmt::format("{} transactions, {} of them undecided, and {} participants",
                       content.unfinished.size() + content.finished.size(), undecided,
                       content.participants.size());
}

SavedOrNot write_backup(FileSystem& files, const std::filesystem::path& file,
                        const SnapshotMetadata& metadata, const core::SnapshotContent& content) {
    const auto warning = keep_former_backup(
        file,
        {.entry = metadata.index, .group = content.group.value(), .restored = content.restored});
    if (!warning) {
        return failure(warning.error());
    }
    const auto written =
        write_snapshot(files, std::filesystem::absolute(file), metadata, snapshot_data(content));
    if (!written) {
        return failure(written.error().message);
    }
    const auto facts = check_backup_file(file);
    if (!facts) {
        return failure(file.string() + ": " + facts.error());
    }
    return describe(*facts) + (warning->empty() ? "" : "\nwarning: " + *warning);
}

VotingMember as_only_member(const Options& options, Peer member) {
    const auto own = std::ranges::find(options.members, options.node, &Member::id);
    return {member, own == options.members.end() ? std::string{"single"}
                                                 : address_of({own->peer_address, own->api_url})};
}

/// Root works on the directory of a service's own user: what it makes there must stay readable.
std::expected<void, std::string> give_log_to_owner(FileSystem& files,
                                                   const std::filesystem::path& directory) {
    auto names = list_own_files(files, directory);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    names->emplace_back(lock_file);
    for (const std::string& name : *names) {
        if (const auto given = give_to_owner(directory / name, directory); !given) {
            return std::unexpected(given.error().message);
        }
    }
    return {};
}

std::vector<std::string> urls_in(const SnapshotMetadata& metadata) {
    std::vector<std::string> urls;
    for (const VotingMember& member :
         decode_configuration(metadata.configuration).value_or(std::vector<VotingMember>{})) {
        if (std::string url = contact_of(member.address).api_url; !url.empty()) {
            urls.push_back(std::move(url));
        }
    }
    return urls;
}

std::string resumes_of_external_apis(const core::SnapshotContent& content) {
    std::string commands;
    for (const auto& [name, definition] : content.participants) {
        if (definition.plain) {
            commands += fmt::format("\n  concordat participant resume {}", name.value());
        }
    }
    return commands.empty()
               ? ""
               : "\nit calls no external HTTP API until you resume it. Unless this is a rehearsal, "
                 "run these commands after the start:" +
                     commands;
}

std::string whom_it_calls(const core::SnapshotContent& content, const std::string& original,
                          bool has_urls) {
    if (content.stamp.empty()) {
        return "warning: this backup is below level 6, so it is unprotected: the new cluster calls "
               "all participants at once. Do not start it while the original cluster runs";
    }
    if (!original.empty()) {
        return fmt::format(
            "warning: the original cluster seems to answer still, at {}. The new cluster calls no "
            "participant until it registers there, or until: concordat participant resume NAME{}",
            original, resumes_of_external_apis(content));
    }
    return fmt::format(
        "{}. The new cluster waits for services that renew their registration, and calls the other "
        "services at once{}",
        has_urls ? "the original cluster was not found at its members' URLs"
                 : "warning: the backup names no URL at which to look for the original cluster",
        resumes_of_external_apis(content));
}

/// The addresses of a configuration must differ, whatever the settings say.
std::string distinct_address(Peer member, const Contact& contact) {
    return fmt::format("{} {:016x}", address_of(contact), member);
}

} // namespace

SnapshotMetadata with_listed_urls(SnapshotMetadata metadata, const std::vector<Member>& listed) {
    auto members = decode_configuration(metadata.configuration);
    if (!members) {
        return metadata;
    }
    for (VotingMember& member : *members) {
        const auto found = std::ranges::find(listed, core::NodeId{node_of(member.id)}, &Member::id);
        const Contact logged = contact_of(member.address);
        if (found != listed.end() && !found->api_url.empty() && found->api_url != logged.api_url) {
            member.address = distinct_address(member.id, {logged.peer_address, found->api_url});
        }
    }
    metadata.configuration = encode_configuration(std::move(*members));
    return metadata;
}

SavedOrNot save_state(const Options& options, const core::RetentionLimits& limits,
                      const std::filesystem::path& file) {
    const auto files = make_posix_file_system(true);
    if (const auto exists = read_identity(*files, options.data_directory); !exists) {
        return failure(fmt::format("{} is no node's data directory: {}",
                                   options.data_directory.string(), exists.error().message));
    }
    core::ReplicatedState state{limits};
    StorageOptions storage;
    storage.directory = options.data_directory;
    storage.node = options.node.value();
    storage.cluster_name = options.cluster_name;
    storage.segment_bytes = options.segment_bytes;
    storage.load_snapshot = [&state](const ByteSource& data) -> std::expected<void, std::string> {
        auto content = decode_snapshot(data);
        if (!content) {
            return std::unexpected(content.error());
        }
        state.restore(std::move(*content));
        return {};
    };
    const auto opened = Storage::open(*files, std::move(storage), {});
    if (!opened) {
        return failure(opened.error());
    }
    if (const auto given = give_log_to_owner(*files, options.data_directory); !given) {
        return failure(given.error());
    }
    if (const auto replayed = replay(opened->recovered.entries, state); !replayed) {
        return failure(replayed.error());
    }
    const core::SnapshotContent content = state.capture();
    return write_backup(*files, file,
                        with_listed_urls(metadata_of(opened->recovered), options.members), content);
}

std::expected<std::ifstream, std::string> open_as_backup(const core::SnapshotContent& content,
                                                         std::uint64_t term,
                                                         const std::vector<Member>& members,
                                                         const std::filesystem::path& directory) {
    const auto files = make_posix_file_system(true);
    const auto path = std::filesystem::absolute(directory / cut_file); // a start removes it
    SnapshotMetadata metadata;
    metadata.index = content.applied_index.value();
    metadata.term = term;
    std::vector<VotingMember> named;
    named.reserve(members.size());
    for (const auto& [id, peer_address, api_url] : members) {
        named.push_back({id.value(), distinct_address(id.value(), {peer_address, api_url})});
    }
    if (!named.empty()) {
        metadata.configuration = encode_configuration(std::move(named));
    }
    if (const auto written = write_snapshot(*files, path, metadata, snapshot_data(content));
        !written) {
        return std::unexpected(written.error().message);
    }
    std::ifstream file{path, std::ios::binary};
    if (const auto removed = files->remove(path); !removed) {
        return std::unexpected(removed.error().message);
    }
    if (!file) {
        return std::unexpected(path.string() + " cannot be read");
    }
    return file;
}

RestoredGroup restored_group(const SnapshotMetadata& saved, core::SnapshotContent content,
                             const VotingMember& only_member, core::WallTime now,
                             bool original_answers) {
    SnapshotMetadata metadata;
    metadata.index = first_index(saved.index, content.last_token, only_member.id, now);
    metadata.term = saved.term + 1;
    metadata.configuration_index = metadata.index;
    metadata.configuration = encode_configuration({only_member});
    core::SnapshotContent restored = core::as_restored(
        std::move(content), core::LogIndex{metadata.index}, {now, original_answers});
    return {std::move(metadata), std::move(restored)};
}

SavedOrNot restore_state(const Options& options, const std::filesystem::path& file,
                         const FindOriginal& find_original, bool accepts_age) {
    if (std::error_code error; !std::filesystem::is_regular_file(file, error)) {
        return failure(file.string() + ": there is no such file");
    }
    const auto files = make_posix_file_system(true);
    core::SnapshotContent content;
    const auto loaded = load_snapshot(
        *files, file, [&content](const ByteSource& data) -> std::expected<void, std::string> {
            auto decoded = decode_snapshot(data);
            if (!decoded) {
                return std::unexpected(decoded.error());
            }
            content = std::move(*decoded);
            return {};
        });
    if (!loaded) {
        return failure(loaded.error().message);
    }
    const std::vector<std::string> urls = urls_in(*loaded);
    const std::string original =
        content.stamp.empty() ? "" : find_original(content.stamp.group, urls);
    const std::uint64_t incarnation = new_incarnation();
    const Peer member = admitted_id(options.node.value(), incarnation);
    const auto now =
        std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
    const std::string objection = objection_to_age(content, now);
    if (!objection.empty() && !accepts_age) {
        return failure(objection + ". To go on with this state, use --accept-age");
    }
    const std::string warning = objection.empty() ? "" : "warning: " + objection + '\n';
    const RestoredGroup group = restored_group(
        *loaded, std::move(content), as_only_member(options, member), now, !original.empty());
    StorageOptions storage;
    storage.directory = options.data_directory;
    storage.node = member;
    storage.cluster_name = options.cluster_name;
    storage.segment_bytes = options.segment_bytes;
    storage.new_incarnation = incarnation;
    auto made =
        Storage::restore(*files, std::move(storage), group.metadata, snapshot_data(group.content));
    if (made) {
        made = give_log_to_owner(*files, options.data_directory);
    }
    if (!made) {
        return failure(made.error());
    }
    return summary(group.content) + '\n' + warning +
           whom_it_calls(group.content, original, !urls.empty());
}

} // namespace concordat::log
