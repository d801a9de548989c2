// `concordat access token`: a token, and the line by which nodes know it.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/written_file.hpp"
#include "participant-sdk/base/command_line/command_line.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string_view>

namespace concordat::cli {
namespace {

struct TokenWish {
    std::string name;
    std::vector<std::string> roles;
    std::vector<std::string> lock_prefixes;
};

constexpr mode_t of_token = 0600;

ExitCode print_line(const TokenWish& wish, const std::string& file, bool is_named) {
    if (file.empty()) {
        fmt::print(stderr, "concordat: --token-file names where the token is, or shall be\n");
        return ExitCode::usage;
    }
    const bool is_reused = std::filesystem::exists(file);
    if (is_reused && !is_named) {
        fmt::print(stderr,
                   "concordat: CONCORDAT_TOKEN_FILE names your own token. Name the file of {}'s "
                   "token with --token-file\n",
                   wish.name);
        return ExitCode::usage;
    }
    if (!is_reused && !write_whole_file(file, transport::new_secret() + "\n", of_token)) {
        fmt::print(stderr, "concordat: {}: {}\n", file, std::strerror(errno));
        return ExitCode::refused;
    }
    const auto token = wire::read_first_word(file);
    if (!token) {
        fmt::print(stderr, "concordat: {}\n", token.error());
        return ExitCode::usage;
    }
    if (is_reused) {
        fmt::print(stderr,
                   "concordat: warning: this line gives the name {0} to the existing token in {1}. "
                   "If that token belongs to another caller, discard the line, and run the command "
                   "again with a new file as --token-file\n",
                   wish.name, file);
    }
    fmt::print("token {} {} {}{}{}\n", fmt::join(wish.roles, ","), wish.name,
               transport::digest_of(*token),
               wish.lock_prefixes.empty() ? "" : " locks=", fmt::join(wish.lock_prefixes, ","));
    return ExitCode::ok;
}

} // namespace

void add_access_command(CommandLine& line) {
    const auto wish = std::make_shared<TokenWish>();
    CLI::App& group = *line.parser.add_subcommand("access", "Manage the credentials of callers");
    group.require_subcommand(1);
    CLI::App& command =
        *group.add_subcommand("token", "Create a token in --token-file, unless one exists, and "
                                       "print its line for the nodes' access file");
    command.footer("Example:\n  concordat access token shipping --role client --token-file "
                   "shipping.token >> access");
    command
        .add_option(
            "NAME", wish->name,
            "The caller's name in the audit trail; for a participant, the name that it registers")
        ->required();
    command
        .add_option("--role", wish->roles, vocabulary::choice_of<vocabulary::Role>() + "; repeat")
        ->required()
        ->allow_extra_args(false)
        ->check(command_line::is_word<vocabulary::Role>());
    command
        .add_option("--locks", wish->lock_prefixes,
                    "Restrict the caller to locks whose names have this prefix; repeat")
        ->allow_extra_args(false);
    line.on(command, [&line, wish](Session&) {
        const bool is_named = std::ranges::any_of(
            line.arguments, [](std::string_view word) { return word.starts_with("--token-file"); });
        return print_line(*wish, line.settings.token_file, is_named);
    });
    add_secrets_command(line, group);
}

} // namespace concordat::cli
