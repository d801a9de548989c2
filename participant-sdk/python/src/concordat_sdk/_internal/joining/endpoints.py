"""The list of a service's endpoints that join."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

ENTRY = re.compile(r"(?:([A-Z]+) )?(/\S*)")
PARAMETER = re.compile(r"(\{[A-Za-z_][\w:]*\})")
CONVERTERS = {"path": ".*", "int": "[0-9]+"}


class Endpoint:
    """An entry of the list: a path or a route, with an optional method before it."""

    def __init__(self, text: str, is_independent: bool) -> None:
        found = ENTRY.fullmatch(text)
        if not found:
            raise ValueError(f"{text!r} is no endpoint: write it like '/debit' or 'POST /orders/{{id}}'")
        self.route = found[2]
        self.is_independent = is_independent
        self._isolation: str | None = None  # that is declared for a request
        self._method = found[1]
        self._pattern = re.compile("".join(map(_pattern_of, PARAMETER.split(self.route))))

    def matches(self, method: str, path: str, route: str | None) -> bool:
        """Tells whether the request is for this endpoint. `route` is the one that the framework has chosen."""
        has_method = self._method in (None, method) or (self._method, method) == ("GET", "HEAD")
        return has_method and (route == self.route or bool(self._pattern.fullmatch(path)))


def endpoints_of(joins: Iterable[str], independent: Iterable[str]) -> Collection[Endpoint]:
    """Parses both lists. Independent endpoints take precedence. Raises TypeError or ValueError."""
    if isinstance(joins, str) or isinstance(independent, str):
        raise TypeError("the endpoints that join are a list, not one text: write ['/debit']")
    return [*(Endpoint(one, True) for one in independent), *(Endpoint(one, False) for one in joins)]


def _pattern_of(piece: str) -> str:
    return CONVERTERS.get(piece[:-1].partition(":")[2], "[^/]+") if PARAMETER.fullmatch(piece) else re.escape(piece)
