#include "participant-sdk/src/participant/reasons.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <concordat/resource.hpp>

#include <utility>

namespace concordat {

using vocabulary::RefusalKind;

std::string escaped_reason(std::string reason) {
    // Answers have spaces in the place of control characters.
    const std::string sent = wire::plain_text(reason, wire::max_reason_characters);
    const RefusalKind kind = vocabulary::kind_of_reason(sent);
    if (kind == RefusalKind::settled || kind == RefusalKind::undone ||
        sent.starts_with(vocabulary::settled_mark)) {
        reason.insert(0, "refused: ");
    }
    return reason;
}

void participant::set_refusal(wire::BranchAnswer& answer, std::string stored_reason) {
    if (stored_reason.empty()) {
        return;
    }
    answer.kind = vocabulary::kind_of_reason(stored_reason);
    // Versions before 0.5.0 and Resources of services may have stored the text unescaped.
    answer.reason = answer.kind == RefusalKind::service ? escaped_reason(std::move(stored_reason))
                                                        : std::move(stored_reason);
}

} // namespace concordat
