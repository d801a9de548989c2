// How long the certificate of a peer counts: until the first certificate of its chain expires, and
// as long as the same authorities are trusted.
//
// Why: a certificate is checked in a full handshake, and neither a connection that lives on nor a
// session that is resumed checks it again. Both carry its term instead.
//
// Threading: any thread.
#pragma once

#include "participant-sdk/base/transport/tls.hpp"

#include <memory>
#include <optional>

namespace concordat::transport::detail {

using CertificateEnd = std::optional<TlsContext::Clock::time_point>;

struct CertificateTerm {
    CertificateEnd end;                    // nothing without a certificate
    std::shared_ptr<const TlsState> state; // with which it was checked
    std::optional<CertificateLife> life;   // of the peer's own certificate

    // For a connection of this context.
    [[nodiscard]] bool is_over(TlsContext& context) const;
};

} // namespace concordat::transport::detail
