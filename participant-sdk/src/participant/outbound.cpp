#include "participant-sdk/src/participant/outbound.hpp"

#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/latch.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <latch>

namespace concordat::participant {

namespace {

using Tls = std::expected<std::shared_ptr<transport::TlsContext>, std::string>;

transport::ClientOptions client_options(const Tls& tls) {
    transport::ClientOptions options;
    options.tls = tls.value_or(nullptr);
    options.max_connections_per_origin = 16;
    options.connect_timeout = std::chrono::milliseconds(1000);
    return options;
}

class HttpOutbound final : public Outbound {
public:
    explicit HttpOutbound(const TlsFiles& files)
        : tls_(transport::TlsContext::load_if_any(
              {files.certificate_file, files.key_file, files.ca_file})),
          threads_(1, "concordat-rec"),
          client_(threads_, client_options(tls_)) {
        threads_.start();
    }
    ~HttpOutbound() override {
        client_.stop();
        threads_.stop();
    }

    std::vector<OutboundResult> exchange(const std::vector<OutboundCall>& calls,
                                         std::chrono::milliseconds timeout) override {
        std::vector<OutboundResult> replies(calls.size());
        std::latch open(static_cast<std::ptrdiff_t>(calls.size()));
        for (std::size_t index = 0; index < calls.size(); ++index) {
            const OutboundCall& call = calls[index];
            const auto url = transport::parse_base_url(call.base_url);
            if (!url) {
                replies[index] = std::unexpected(url.error());
                open.count_down();
                continue;
            }
            transport::OutboundRequest request;
            request.method = call.method;
            request.target = url->base_path + call.target;
            request.body = call.body;
            request.timeout = timeout;
            for (const auto& [name, value] : call.headers) {
                request.headers.add(name, value);
            }
            client_.send(url->origin, std::move(request),
                         [&reply = replies[index], &open](transport::Client::Result result) {
                             if (result) {
                                 reply = OutboundReply{result->status, std::move(result->body)};
                             } else {
                                 reply = std::unexpected(std::move(result.error().detail));
                             }
                             open.count_down();
                         });
        }
        transport::wait_for(open);
        return replies;
    }

    [[nodiscard]] std::string problem() const override {
        return tls_ ? std::string{} : "recovery: " + tls_.error();
    }

private:
    const Tls tls_;
    transport::IoThreads threads_;
    transport::Client client_;
};

} // namespace

std::unique_ptr<Outbound> make_http_outbound(const TlsFiles& tls) {
    return std::make_unique<HttpOutbound>(tls);
}

} // namespace concordat::participant
