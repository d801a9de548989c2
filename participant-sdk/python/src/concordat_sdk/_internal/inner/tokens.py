"""Splits SQL into tokens, in linear time."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

WORD, NAME, TEXT, PARAMETER, SIGN = "word", "name", "text", "parameter", "sign"

_SHARED = r"(?P<word>[^\W\d][\w$]*+|\d++) | %\((?P<named>[^()]*+)\)[sbt] | (?P<next>%[sbt]) | (?P<sign>%%|::|\S)"
_POSTGRES = re.compile(
    rf"""--[^\n\r]*+ | (?P<comment>/\*) | [eE]'(?P<escaped>(?:[^'\\]++|\\.|'')*+)'? | '(?P<text>(?:[^']++|'')*+)'?
    | "(?P<name>(?:[^"]++|"")*+)"? | (?P<dollar>\$(?:[^\W\d]\w*+)?\$) | \$(?P<number>\d{{1,5}}) | {_SHARED}""",
    re.VERBOSE | re.DOTALL,
)
_MYSQL = re.compile(
    rf"""(?:--(?=\s)|\#)[^\n]*+ | /\*M?!\d*+ | \*/(?!\*) | /\*.*?(?:\*/|\Z) | '(?P<text>(?:[^'\\]++|\\.|'')*+)'?
    | "(?P<escaped>(?:[^"\\]++|\\.|"")*+)"? | `(?P<name>[^`]*+)`? | {_SHARED}""",
    re.VERBOSE | re.DOTALL,
)
_COMMENT_MARK = re.compile(r"/\*|\*/")


class Token(NamedTuple):
    """Words and names are in lower case. A parameter has its name, or its position from 0."""

    kind: str
    value: str


def tokens_of(sql: str, is_mysql: bool) -> Iterator[Token]:
    """Yields all but comments. An unfinished text or comment lasts to the end."""
    search, position, parameters = (_MYSQL if is_mysql else _POSTGRES).search, 0, 0
    while found := search(sql, position):
        kind, position = found.lastgroup, found.end()
        if kind in (WORD, NAME, SIGN):
            yield Token(kind, found[kind].lower())
        elif kind in (TEXT, "escaped"):
            yield Token(TEXT, found[kind].replace("''", "'"))
        elif kind == "named":
            yield Token(PARAMETER, found[kind])
        elif kind == "number":
            yield Token(PARAMETER, str(int(found[kind]) - 1))
        elif kind == "next":
            yield Token(PARAMETER, str(parameters))
            parameters += 1
        elif kind == "comment":
            position = _end_of_comment(sql, position)
        elif kind == "dollar":
            end = end if (end := sql.find(found[kind], position)) >= 0 else len(sql)
            yield Token(TEXT, sql[position:end])
            position = end + len(found[kind])


def _end_of_comment(sql: str, position: int) -> int:
    depth = 1
    for mark in _COMMENT_MARK.finditer(sql, position):
        depth += 1 if mark[0] == "/*" else -1
        if not depth:
            return mark.end()
    return len(sql)
