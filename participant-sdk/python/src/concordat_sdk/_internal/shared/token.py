"""The bearer token for coordinators: a fixed text, or the content of a file that others replace."""

from __future__ import annotations

import logging
import math
import re
import time
from pathlib import Path

from concordat_sdk._internal.shared.http_calls import bearer

log = logging.getLogger("concordat")

FIRST_WORD = re.compile(r"\s*([!-~]+)(?:\s|\Z)")


class Token:
    """The text counts until the file has been read. Any thread may call it.

    A file that is missing or empty leaves the earlier token in use, and is logged once.
    """

    def __init__(self, text: str | None, file: str | None = None) -> None:
        self._text = text
        self._file = Path(file) if file else None
        self._read_at = -math.inf
        self._has_warned = False

    def header(self) -> dict[str, str]:
        """Returns the header, if there is a token. It reads the file about once a second."""
        if self._file and time.monotonic() - self._read_at >= 1:
            problem = self._read(self._file)
            if problem and not self._has_warned:
                log.warning("the token file cannot be read, so any earlier token stays in use: %s", problem)
            self._read_at, self._has_warned = time.monotonic(), bool(problem)
        return bearer(self._text)

    def _read(self, file: Path) -> str | None:
        try:
            word = FIRST_WORD.match(file.read_text(encoding="utf-8-sig"))
        except OSError as error:
            return str(error)
        except UnicodeDecodeError as error:
            return f"{file} is not UTF-8: {error.reason}"
        if not word:
            return f"{file} has no token in ASCII"
        self._text = word[1]
        return None
