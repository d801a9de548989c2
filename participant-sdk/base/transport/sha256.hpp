#pragma once

// SHA-256 of what comes piece by piece.
//
// Threading: values. Errors: none; without memory the process ends.

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st; // OpenSSL's

namespace concordat::transport {

inline constexpr std::size_t sha256_bytes = 32;

class Sha256 {
public:
    Sha256();
    void add(std::string_view bytes);
    /// Once, and the last call.
    [[nodiscard]] std::string finish();

private:
    std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

[[nodiscard]] std::string sha256(std::string_view bytes);
/// The same as words, which compare as the bytes do. It is for many short texts.
using Sha256Words = std::array<std::uint32_t, 8>;
[[nodiscard]] Sha256Words sha256_words(std::string_view bytes) noexcept;

} // namespace concordat::transport
