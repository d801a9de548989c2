#include "coordinator/cli/init/secret_store.hpp"

#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <stdexcept>

namespace concordat::cli::init {
namespace {

constexpr int status_not_found = 404;

/// `convert` is OpenSSL's encoder or decoder of Base64.
std::string converted(const std::string& text, auto convert) {
    std::string result(2 * text.size() + 4, '\0');
    const int size =
        convert(reinterpret_cast<unsigned char*>(result.data()),
                reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    result.resize(static_cast<std::size_t>(std::max(size, 0)));
    return result.substr(0, result.find('\0')); // the decoder turns padding into zeros
}

} // namespace

ApiAnswer SecretStore::send(const StoredSecret& secret, ApiRequest request) {
    request.target =
        fmt::format("/api/v1/namespaces/{}/secrets/{}{}", transport::percent_encode(secret.space),
                    transport::percent_encode(secret.name), request.target);
    const auto answer = session_.ask(session_.settings().servers.front(), request);
    if (!answer) {
        throw std::runtime_error("the API server of Kubernetes does not answer: " + answer.error());
    }
    const Json document = parse(answer->body).value_or(Json::object());
    const bool is_missing = request.method == "GET" && answer->status == status_not_found &&
                            cell(document, "reason") == "NotFound";
    if (!is_missing && cell(document, "kind") != "Secret") {
        throw std::runtime_error(fmt::format("{}/{}: the API server answers {}: {}", secret.space,
                                             secret.name, answer->status,
                                             cell(document, "message")));
    }
    return *answer;
}

StoredSecret SecretStore::read(const std::string& space, const std::string& name) {
    StoredSecret secret{space, name};
    const ApiAnswer answer = send(secret, {.target = ""});
    if (answer.status != status_not_found) {
        const Json found = Json::parse(answer.body);
        for (const auto& [key, text] : found.value("data", Files{})) {
            secret.data[key] = converted(text, EVP_DecodeBlock);
        }
        secret.annotations = found.at("metadata").value("annotations", Json::object());
        secret.version = found.at("metadata").at("resourceVersion");
    }
    return secret;
}

void SecretStore::write(const StoredSecret& old, const Files& data, Json annotations) {
    annotations.update(annotations_);
    Json merged = old.annotations;
    merged.update(annotations);
    if (data != old.data || merged != old.annotations) {
        Json secret{{"apiVersion", "v1"}, {"kind", "Secret"}};
        secret["metadata"] = {{"name", old.name},
                              {"labels", labels_},
                              {"annotations", annotations},
                              {"resourceVersion", old.version}};
        for (const auto& [key, text] : data) {
            secret["data"][key] = converted(text, EVP_EncodeBlock);
        }
        send(old, {.method = "PATCH",
                   .target = "?fieldManager=concordat&force=true",
                   .body = secret.dump(),
                   .content_type = "application/apply-patch+yaml"});
    }
    const char* const change = old.data.empty() ? "created" : "changed";
    fmt::print("{} {}/{}\n", data == old.data ? "kept" : change, old.space, old.name);
}

} // namespace concordat::cli::init
