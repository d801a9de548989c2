#include "coordinator/cli/check/contract_peers.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace concordat::cli {
namespace {

constexpr std::string_view inquiries = "/v1/inquiry/";
constexpr std::string_view branches_path = "/v1/branches/";

std::string path_of(const std::string& subject, bool as_peer) {
    return std::string(as_peer ? branches_path : inquiries) + subject;
}

Json object_in(const transport::Request& request) {
    const Json body = Json::parse(request.body, nullptr, false);
    return body.is_object() ? body : Json::object();
}

Json with_promise(Json answer, const transport::Request& request) {
    Json ballot = object_in(request).value("ballot", Json());
    if (answer.contains("granted") && ballot.is_object() && ballot["round"].is_number_unsigned()) {
        ballot["round"] =
            ballot["round"].get<std::uint64_t>() + (answer["granted"] == true ? 0 : 1);
        answer["promised"] = std::move(ballot);
    }
    return answer;
}

} // namespace

ContractPeers::ContractPeers(std::string address)
    : address_(std::move(address)),
      threads_(1, "concordat-chk"),
      server_(threads_, {.address = address_},
              [this](transport::Request&& request, transport::Responder respond) {
                  respond(answer(request));
              }) {
    threads_.start();
}

ContractPeers::~ContractPeers() {
    server_.stop({});
    threads_.stop();
}

std::expected<void, std::string> ContractPeers::start() {
    return server_.start();
}

std::string ContractPeers::url() const {
    return "http://" + address_ + ":" + std::to_string(server_.port());
}

void ContractPeers::tell(const std::string& subject, bool as_peer, Json answer) {
    const std::lock_guard lock(mutex_);
    told_.insert_or_assign(path_of(subject, as_peer), std::move(answer));
}

std::vector<std::string> ContractPeers::asked(const std::string& xid, const std::string& header) {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> values;
    for (const transport::Request& question : questions_) {
        const auto value = question.headers.find(header);
        if (value && question.target.find(xid) != std::string::npos) {
            values.emplace_back(*value);
        }
    }
    return values;
}

std::vector<Json> ContractPeers::ballots(const std::string& xid, const std::string& phase) {
    const std::lock_guard lock(mutex_);
    std::vector<Json> bodies;
    for (const transport::Request& question : questions_) {
        if (question.target.starts_with(path_of(xid, true)) &&
            question.target.ends_with("/ballots/" + phase)) {
            bodies.push_back(object_in(question));
        }
    }
    return bodies;
}

transport::Response ContractPeers::answer(const transport::Request& request) {
    const std::lock_guard lock(mutex_);
    questions_.push_back(request);
    const auto scripted = std::ranges::find_if(
        told_, [&request](const auto& one) { return request.target.starts_with(one.first); });
    transport::Response response;
    response.status = scripted == told_.end() ? 503 : scripted->second.at("status").get<int>();
    response.body = scripted == told_.end() ? "{}" : with_promise(scripted->second, request).dump();
    return response;
}

} // namespace concordat::cli
