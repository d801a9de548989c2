"""What a version offers to programs and demands of them, and the rule that compares two versions."""

from __future__ import annotations

import json
from dataclasses import dataclass, field


@dataclass
class Surface:
    offers: set[str] = field(default_factory=set)
    # These keep an earlier version's offer, but a later version need not keep them.
    incidental: set[str] = field(default_factory=set)
    demands: dict[tuple[str, str, str], float | set[str]] = field(default_factory=dict)

    def offer(self, subject: str, *facts: str) -> None:
        """Programs may rely on the subject, and on each fact about it."""
        self.offers |= {subject, *(f"{subject} {fact}" for fact in facts)}

    def offer_defaults(self, subject: str, value: object) -> None:
        """Offers each leaf of a tree of settings."""
        if isinstance(value, dict) and value:
            for key, inner in value.items():
                self.offer_defaults(f"{subject}.{key}", inner)
        else:
            self.offer(subject, f"defaults to {json.dumps(value, sort_keys=True)}")

    def demand(self, subject: str, rule: str, allowed: float | set[str] = 0, beside: str = "") -> None:
        """Programs that use the subject must obey the rule. A higher number or a larger set allows more.

        With `beside`, the rule binds only programs that also use that other subject.
        """
        self.offers.add(subject)
        self.demands[subject, rule, beside or subject] = allowed


def breaks(old: Surface, new: Surface) -> list[str]:
    """Lists the changes that can break a program of the old version. A new subject may demand anything."""
    found = [f"lost: {line}" for line in old.offers - new.offers - new.incidental]
    for (subject, rule, beside), allowed in new.demands.items():
        if (subject, rule, beside) in old.demands:
            if not allowed >= old.demands[subject, rule, beside]:
                found.append(f"stricter: {subject} {rule}")
        elif {subject, beside} <= old.offers:
            found.append(f"new: {subject} {rule}")
    return sorted(found)
