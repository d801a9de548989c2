#include "coordinator/calls/plain/secret_headers.hpp"

#include "coordinator/calls/header_fields.hpp"
#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <algorithm>
#include <filesystem>
#include <sstream>

namespace concordat::calls::plain {
namespace {

constexpr std::size_t largest_headers_file = 16UL << 10;

/// The end of a sentence, or empty.
std::string take_line(const std::string& line, SecretHeaders& secret) {
    if (secret.origin.host.empty()) {
        const auto url = transport::parse_base_url(line);
        if (!url || !url->base_path.empty()) {
            return "must be the origin that gets the headers, without a path: "
                   "https://api.pay.example";
        }
        secret.origin = url->origin;
        return {};
    }
    const std::size_t colon = line.find(':');
    const std::string value = colon == std::string::npos
                                  ? std::string()
                                  : std::string(wire::trimmed(line.substr(colon + 1)));
    if (value.empty() || header_value(value) != value) {
        return "must be a header in printable ASCII: Authorization: Bearer <key>";
    }
    std::string name = std::string(wire::trimmed(line.substr(0, colon)));
    if (transport::equals_ignoring_case(value, "Bearer") ||
        transport::equals_ignoring_case(value, "Basic")) {
        return "has no token after " + value;
    }
    std::string validation_error = objection_to_header(name, HeaderSource::secret_file);
    secret.headers.emplace_back(std::move(name), value);
    return validation_error;
}

std::expected<SecretHeaders, std::string> headers_in(const std::string& text,
                                                     const std::string& path) {
    SecretHeaders secret;
    std::istringstream lines(text);
    std::size_t number = 0;
    for (std::string line; std::getline(lines, line);) {
        ++number;
        line = std::string(wire::trimmed(line));
        if (const std::string why =
                line.empty() || line.starts_with('#') ? std::string() : take_line(line, secret);
            !why.empty()) {
            return std::unexpected(std::string(path)
                                       .append(", line ")
                                       .append(std::to_string(number))
                                       .append(": it ")
                                       .append(why));
        }
    }
    if (secret.headers.empty()) {
        return std::unexpected(
            path + " has no header: write the origin, and below it Authorization: Bearer <key>");
    }
    return secret;
}

SecretFile read_headers_file(const std::filesystem::directory_entry& file) {
    const std::string path = file.path();
    if (std::error_code ignored; file.is_other(ignored)) { // opening a pipe would block
        return {std::unexpected(path + " is not a regular file")};
    }
    const auto text = wire::read_text_file(path, wire::OtherBytes::refused, largest_headers_file);
    return text ? SecretFile{headers_in(*text, path), text->ends_with('\n')}
                : SecretFile{std::unexpected(text.error())};
}

/// "cards" of "Cards.txt".
std::string participant_meant_by(const std::string& file_name) {
    std::string name = file_name.substr(0, file_name.find('.'));
    std::ranges::transform(name, name.begin(), [](char c) {
        return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    });
    return name;
}

} // namespace

void mask_secrets(std::string& text, const SecretHeaders& secret) {
    constexpr std::size_t shortest_key = 8;
    constexpr std::string_view mask = "***";
    for (const auto& [name, value] : secret.headers) {
        const std::string_view key = std::string_view(value).substr(value.rfind(' ') + 1);
        std::size_t at = key.size() < shortest_key ? std::string::npos : text.find(key);
        while (at != std::string::npos) {
            text.replace(at, key.size(), mask);
            at = text.find(key, at + mask.size());
        }
    }
}

std::expected<SecretDirectory, std::string> read_secret_headers(const std::string& directory) {
    SecretDirectory found{.path = directory, .files = {}, .problems = {}};
    std::error_code error;
    for (std::filesystem::directory_iterator file(directory, error), end; !error && file != end;
         file.increment(error)) {
        const std::string name = file->path().filename();
        if (name.starts_with('.') || name.ends_with('~')) { // of Kubernetes, and of editors
            continue;
        }
        if (core::parse_participant_name(name)) {
            const SecretFile& read = found.files[name] = read_headers_file(*file);
            if (!read.content) {
                found.problems.insert(read.content.error());
            }
        } else {
            const std::string problem =
                file->path().string() +
                " is not named as a participant: [a-z0-9-]{1,63}, without an ending";
            found.problems.insert(problem);
            found.files.try_emplace(
                participant_meant_by(name),
                SecretFile{.content = std::unexpected(problem), .is_stray = true});
        }
    }
    if (error) {
        return std::unexpected(directory + std::string(wire::cannot_be_read) + ": " +
                               error.message());
    }
    return found;
}

} // namespace concordat::calls::plain
