#include "coordinator/calls/plain/answer_body.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <expected>
#include <utility>
#include <vector>

namespace concordat::calls::plain {
namespace {

/// The error is the end of a sentence about the body.
using Unpacked = std::expected<std::string, std::string>;

constexpr std::string_view unreadable_mark = "Concordat-Unreadable"; // a header, never sent
constexpr std::size_t most_codings = 2; // a service and its proxy may both compress

/// In the order in which they were applied.
std::vector<std::string_view> codings_of(const transport::Headers& headers) {
    constexpr std::string_view separators = ", \t";
    std::vector<std::string_view> codings;
    for (auto [name, list] : headers) {
        while (transport::equals_ignoring_case(name, "Content-Encoding") && !list.empty()) {
            const std::string_view coding = list.substr(0, list.find_first_of(separators));
            list.remove_prefix(std::min(coding.size() + 1, list.size()));
            if (!coding.empty() && !transport::equals_ignoring_case(coding, "identity")) {
                codings.push_back(coding);
            }
        }
    }
    return codings;
}

/// `window_bits` selects the format, as for inflateInit2().
Unpacked inflated(std::string& packed, int window_bits, std::size_t limit) {
    z_stream stream{};
    stream.next_in = reinterpret_cast<Bytef*>(packed.data());
    stream.avail_in = static_cast<uInt>(packed.size());
    std::string out;
    std::array<char, 16UL << 10> block{};
    int state = inflateInit2(&stream, window_bits);
    while (state == Z_OK && out.size() <= limit) {
        stream.next_out = reinterpret_cast<Bytef*>(block.data());
        stream.avail_out = static_cast<uInt>(block.size());
        state = inflate(&stream, Z_NO_FLUSH);
        out.append(block.data(), block.size() - stream.avail_out);
        if (state == Z_STREAM_END && stream.avail_in > 0) { // gzip may have several members
            state = inflateReset(&stream);
        }
    }
    inflateEnd(&stream);
    if (out.size() > limit) {
        return std::unexpected("is too large: its " + std::to_string(packed.size()) +
                               " compressed bytes hold more than the limit of " +
                               std::to_string(limit));
    }
    if (state != Z_STREAM_END) {
        return std::unexpected("is damaged, or not compressed as its Content-Encoding says");
    }
    return out;
}

/// RFC 1950 §2.2. Some servers send "deflate" without this header.
bool has_zlib_header(std::string_view packed) {
    const auto byte = [packed](std::size_t at) -> unsigned {
        return static_cast<unsigned char>(packed[at]);
    };
    return packed.size() >= 2 && byte(0) % 16 == Z_DEFLATED && (byte(0) * 256 + byte(1)) % 31 == 0;
}

Unpacked without_coding(std::string& packed, std::string_view coding, std::size_t limit) {
    constexpr int gzip_format = 16;
    constexpr std::size_t longest_name = 32;
    const auto is = [coding](std::string_view name) {
        return transport::equals_ignoring_case(coding, name);
    };
    if (is("gzip") || is("x-gzip")) {
        return inflated(packed, MAX_WBITS + gzip_format, limit);
    }
    if (is("deflate")) {
        return inflated(packed, has_zlib_header(packed) ? MAX_WBITS : -MAX_WBITS, limit);
    }
    return std::unexpected("has the Content-Encoding \"" + wire::plain_text(coding, longest_name) +
                           "\", and only gzip and deflate can be read");
}

Unpacked without_codings(std::string body, const transport::Headers& headers, std::size_t limit) {
    std::vector<std::string_view> codings = codings_of(headers);
    if (codings.size() > most_codings) {
        return std::unexpected("has more than two codings in its Content-Encoding");
    }
    Unpacked out = std::move(body);
    for (; out && !codings.empty(); codings.pop_back()) {
        out = without_coding(*out, codings.back(), limit);
    }
    return out;
}

} // namespace

std::string unpack_body(transport::Client::Result& result, std::size_t limit) {
    if (!result && result.error().head) {
        transport::TransportError error = std::move(result.error());
        result = *error.head;
        result->headers.add(unreadable_mark, "1");
        return std::move(error.detail);
    }
    if (!result || result->body.empty()) {
        return {};
    }
    Unpacked body = without_codings(std::exchange(result->body, {}), result->headers, limit);
    if (!body) {
        result->headers.add(unreadable_mark, "1");
        return "the body of the answer " + body.error();
    }
    result->body = std::move(*body);
    return {};
}

bool has_unreadable_body(const transport::Response& response) {
    return response.headers.contains(unreadable_mark);
}

void name_cause(core::CallResult::Answer& answer, const std::string& cause) {
    if (cause.empty()) {
        return;
    }
    const std::string remark = " (" + cause + ')';
    if (auto* unknown = std::get_if<core::CallResult::Unknown>(&answer)) {
        unknown->detail += remark;
    } else if (auto* refused = std::get_if<core::CallResult::Refused>(&answer)) {
        refused->reason += remark;
    } else if (auto* decided = std::get_if<core::CallResult::Decided>(&answer);
               decided != nullptr && !decided->result) {
        decided->result.error() += remark;
    }
}

std::string deflated(std::string_view body) {
    const std::vector<Bytef> bytes(body.begin(), body.end());
    uLongf size = compressBound(bytes.size());
    std::vector<Bytef> packed(size);
    const bool is_packed =
        compress2(packed.data(), &size, bytes.data(), bytes.size(), Z_BEST_COMPRESSION) == Z_OK;
    packed.resize(is_packed ? size : 0);
    return {packed.begin(), packed.end()};
}

} // namespace concordat::calls::plain
