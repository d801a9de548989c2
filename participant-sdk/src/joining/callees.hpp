#pragma once

// The HTTP clients behind Joining::call(), and for requests that go on to another replica.
//
// Threading: any thread; calls block. Ownership: the destructor joins its io thread.

#include "participant-sdk/base/transport/client.hpp"

#include <concordat/joining.hpp>

namespace concordat::service {

class Callees {
public:
    /// `own_url` is JoiningOptions::url.
    Callees(const TlsFiles& tls, const std::string& own_url);
    ~Callees();
    Callees(const Callees&) = delete;
    Callees& operator=(const Callees&) = delete;

    /// Why the TLS files cannot be used; empty if they can.
    [[nodiscard]] std::string problem() const { return tls_ ? std::string() : tls_.error(); }
    [[nodiscard]] ClientResult<HttpResponse> call(const OutgoingRequest& request);
    /// Sends the request to the replica `owner`, at most once. Error: why there is no response.
    [[nodiscard]] std::expected<HttpResponse, std::string> forward(const HttpRequest& request,
                                                                   const std::string& owner);
    void stop();

private:
    const std::expected<std::shared_ptr<transport::TlsContext>, std::string> tls_;
    const std::string certificate_name_; ///< of all replicas; empty: each has its own
    transport::IoThreads threads_{1, "concordat-out"};
    transport::Client client_;
    transport::Client forwarder_;
};

} // namespace concordat::service
