#include "participant-sdk/base/transport/sha256.hpp"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <cstdlib>
#include <cstring>

namespace concordat::transport {
namespace {

void require(int succeeded) {
    if (succeeded != 1) {
        std::abort();
    }
}

} // namespace

Sha256::Sha256() : context_(EVP_MD_CTX_new(), &EVP_MD_CTX_free) {
    // Fetched once: looking the algorithm up costs more than digesting a small request.
    static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    require(EVP_DigestInit_ex(context_.get(), algorithm, nullptr));
}

void Sha256::add(std::string_view bytes) {
    require(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()));
}

std::string Sha256::finish() {
    std::string digest(sha256_bytes, '\0');
    require(EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()),
                               nullptr));
    return digest;
}

std::string sha256(std::string_view bytes) {
    Sha256 digest;
    digest.add(bytes);
    return digest.finish();
}

// OpenSSL 3 deprecates these calls, but an EVP context costs several times the digest of a block.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Sha256Words sha256_words(std::string_view bytes) noexcept {
    constexpr std::size_t length_bytes = 8;
    SHA256_CTX context;
    require(SHA256_Init(&context));
    std::array<unsigned char, SHA256_CBLOCK> block{};
    if (bytes.size() < block.size() - length_bytes) { // pads as FIPS 180-4 says in 5.1.1
        std::memcpy(block.data(), bytes.data(), bytes.size());
        block[bytes.size()] = 0x80;
        block[block.size() - 2] = static_cast<unsigned char>(bytes.size() >> 5U);
        block[block.size() - 1] = static_cast<unsigned char>(bytes.size() << 3U);
        SHA256_Transform(&context, block.data());
    } else {
        require(SHA256_Update(&context, bytes.data(), bytes.size()));
        require(SHA256_Final(block.data(), &context));
    }
    return std::to_array(context.h);
}
#pragma GCC diagnostic pop

} // namespace concordat::transport
