"""Records why the work of a branch cannot commit."""

from __future__ import annotations

from typing import NoReturn

from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk.errors import Doubt


class FallibleWork:
    """What inner transactions need of their work. Any thread may call it."""

    def __init__(self, doubts: Doubts) -> None:
        self.doubts = doubts
        self.is_open = False
        self.failure: Exception | None = None
        self.has_only_rolled_back = True  # no other cause has failed the work

    def fail(self, error: Exception, *, is_rollback: bool = False) -> None:
        """Makes the work fail at its end. The first doubt counts, or else the first error."""
        self.has_only_rolled_back &= is_rollback
        if self.failure is None or (isinstance(error, Doubt) and not isinstance(self.failure, Doubt)):
            self.failure = error

    def note_doubt(self, kind: str, text: str, *, place: str | None = None) -> Doubt:
        """Reports a violation, which fails the work at its end. Returns its error."""
        self.fail(error := Doubt(self.doubts.note(kind, text, place)))
        return error

    def doubt(self, kind: str, text: str, *, place: str | None = None) -> NoReturn:
        """Reports a violation, and raises its error."""
        raise self.note_doubt(kind, text, place=place)
