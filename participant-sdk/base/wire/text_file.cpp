#include "participant-sdk/base/wire/text_file.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace concordat::wire {
namespace {

/// "\r\n" and the old "\r" become "\n".
void unify_line_ends(std::string& text) {
    std::size_t end = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '\r') {
            text[end++] = '\n';
            at += at + 1 < text.size() && text[at + 1] == '\n' ? 1U : 0U;
        } else {
            text[end++] = text[at];
        }
    }
    text.resize(end);
}

/// 0 when all of it is UTF-8.
std::size_t first_line_of_other_bytes(std::string_view text) noexcept {
    std::size_t line = 1;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t length = utf8_length(text, at);
        if (length == 0) {
            return line;
        }
        line += text[at] == '\n' ? 1U : 0U;
        at += length;
    }
    return 0;
}

} // namespace

std::expected<std::string, std::string> read_file(const std::string& path, std::size_t limit) {
    std::error_code ignored;
    if (std::filesystem::is_directory(path, ignored)) {
        return std::unexpected(path + " is a folder, not a file");
    }
    errno = 0;
    std::ifstream stream(path, std::ios::binary);
    std::string bytes;
    std::array<char, 16384> block{};
    while (stream.read(block.data(), block.size()), stream.gcount() > 0) {
        bytes.append(block.data(), static_cast<std::size_t>(stream.gcount()));
        if (bytes.size() > limit) {
            return std::unexpected(path + " is larger than " + std::to_string(limit) + " bytes");
        }
    }
    if (!stream.is_open() || stream.bad()) {
        return std::unexpected(path + std::string(cannot_be_read) + ": " + std::strerror(errno));
    }
    return bytes;
}

std::expected<std::string, std::string> text_as_saved(std::string bytes, OtherBytes others) {
    if (bytes.starts_with(byte_order_mark)) {
        bytes.erase(0, byte_order_mark.size());
    }
    if (bytes.contains('\0')) {
        return std::unexpected("is binary (DER or PKCS#12, for instance) or UTF-16: save it as "
                               "text in UTF-8");
    }
    unify_line_ends(bytes);
    if (others == OtherBytes::refused) {
        if (const std::size_t line = first_line_of_other_bytes(bytes); line != 0) {
            return std::unexpected("is not UTF-8 in line " + std::to_string(line) +
                                   ": save it as UTF-8");
        }
    }
    return bytes;
}

std::expected<std::string, std::string> read_text_file(const std::string& path, OtherBytes others,
                                                       std::size_t limit) {
    return read_file(path, limit).and_then([&](std::string bytes) {
        return text_as_saved(std::move(bytes), others).transform_error([&](const std::string& why) {
            return path + " " + why;
        });
    });
}

bool can_be_read_again(const std::string& path) {
    std::error_code ignored;
    return !path.empty() && !std::filesystem::is_other(path, ignored);
}

std::expected<std::string, std::string> read_first_line(const std::string& path) {
    auto text = read_text_file(path, OtherBytes::kept);
    if (text && text->empty()) {
        return std::unexpected(path + std::string(is_empty));
    }
    if (text) {
        text->resize(std::min(text->find('\n'), text->size()));
    }
    return text;
}

std::expected<std::string, std::string> read_first_word(const std::string& path) {
    constexpr std::string_view blanks = " \t\n\v\f";
    auto text = read_text_file(path, OtherBytes::kept);
    if (text) {
        text->erase(0, std::min(text->find_first_not_of(blanks), text->size()));
        text->resize(std::min(text->find_first_of(blanks), text->size()));
        if (text->empty()) {
            return std::unexpected(path + std::string(is_empty));
        }
    }
    return text;
}

} // namespace concordat::wire
