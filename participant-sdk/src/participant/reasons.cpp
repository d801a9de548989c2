#include "participant-sdk/src/participant/reasons.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"

#include <concordat/resource.hpp>

#include <algorithm>
#include <utility>

namespace concordat {

using vocabulary::RefusalKind;

std::string escaped_reason(std::string reason) {
    std::ranges::replace(reason, '\n', ' '); // a second line could pass for a code
    // Answers have spaces in the place of control characters.
    const std::string sent = wire::plain_text(reason, wire::max_reason_characters);
    const RefusalKind kind = vocabulary::kind_of_reason(sent);
    if (kind == RefusalKind::settled || kind == RefusalKind::undone ||
        sent.starts_with(vocabulary::settled_mark)) {
        reason.insert(0, "refused: ");
    }
    return reason;
}

std::string stored_reason(const VoteCast& no) {
    return wire::join_refusal({escaped_reason(no.reason), no.code, no.details});
}

void participant::set_refusal(wire::BranchAnswer& answer, std::string_view stored) {
    if (stored.empty()) {
        return;
    }
    wire::RefusalText refusal = wire::split_refusal(stored);
    answer.kind = vocabulary::kind_of_reason(stored);
    // Versions before 0.5.0 and Resources of services may have stored the text unescaped.
    answer.reason = answer.kind == RefusalKind::service ? escaped_reason(std::move(refusal.reason))
                                                        : std::move(refusal.reason);
    answer.code = std::move(refusal.code);
    answer.details = std::move(refusal.details);
}

} // namespace concordat
