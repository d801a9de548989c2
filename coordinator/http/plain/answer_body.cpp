#include "coordinator/http/plain/answer_body.hpp"

#include <utility>

namespace concordat::http::plain {

std::string unpack_body(transport::Client::Result& result) {
    if (!result && result.error().head) {
        transport::TransportError error = std::move(result.error());
        result = *error.head;
        return std::move(error.detail);
    }
    return {};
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

} // namespace concordat::http::plain
