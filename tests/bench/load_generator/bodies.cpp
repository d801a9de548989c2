#include "tests/bench/load_generator/bodies.hpp"

#include <fmt/format.h>

#include <random>
#include <string_view>

namespace concordat::bench {

namespace {

constexpr std::string_view placeholder = "{row}";

std::vector<std::string> branches_of(const Options& options) {
    if (!options.own_branches.empty()) {
        return options.own_branches;
    }
    const std::string payload =
        R"({"filler":")" + std::string(options.payload_bytes, 'x') + R"("})";
    std::vector<std::string> branches;
    branches.reserve(options.branches);
    for (std::size_t branch = 0; branch < options.branches; ++branch) {
        branches.push_back("bench-" + std::to_string(branch % 2) + "=" + payload);
    }
    return branches;
}

// With placeholders still.
std::string body_of(const Options& options) {
    if (!options.own_request.empty()) {
        return options.own_request;
    }
    if (!options.own_transaction.empty()) {
        return options.own_transaction;
    }
    const bool is_saga = options.protocol == "saga";
    std::string body = R"({"protocol":")" + options.protocol + R"(",")" +
                       (is_saga ? "steps" : "branches") + R"(":[)";
    std::size_t number = 0;
    for (const std::string& branch : branches_of(options)) {
        const std::size_t equals = branch.find('=');
        body += number == 0 ? "{" : ",{";
        body += is_saga ? R"("name":"step-)" + std::to_string(number) + R"(","compensation":{},)"
                        : std::string();
        body += R"("participant":")" + branch.substr(0, equals) + R"(","payload":)" +
                branch.substr(equals + 1) + "}";
        ++number;
    }
    body += options.lock.empty() ? "]" : R"(],"locks":[{"name":")" + options.lock + R"("}])";
    // Nobody reads from this program's participants, and the ceiling has no completion either.
    return body + (options.hosts_participants() ? R"(,"wait_for":"decision"})" : "}");
}

} // namespace

Bodies::Bodies(const Options& options) : rows_(options.rows) {
    const std::string body = body_of(options);
    std::size_t begin = 0;
    for (std::size_t at = 0; (at = body.find(placeholder, begin)) != std::string::npos;) {
        pieces_.push_back(body.substr(begin, at - begin));
        begin = at + placeholder.size();
    }
    pieces_.push_back(body.substr(begin));
}

std::string Bodies::next() {
    std::string body = pieces_.front();
    if (pieces_.size() > 1) {
        const std::string row = std::to_string(row_++ % rows_);
        for (std::size_t piece = 1; piece < pieces_.size(); ++piece) {
            body += row;
            body += pieces_[piece];
        }
    }
    return body;
}

std::string random_xid() {
    thread_local std::mt19937_64 random = [] {
        std::random_device device;
        std::seed_seq seed{device(), device()};
        return std::mt19937_64(seed);
    }();
    return fmt::format("{:016x}{:016x}", random(), random());
}

} // namespace concordat::bench
