"""What the text of a statement shows. participant-sdk/contract/statement-vectors.json has examples."""

from __future__ import annotations

import enum
import functools
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from concordat_sdk._internal.inner.tokens import NAME, PARAMETER, SIGN, TEXT, WORD, Token, tokens_of

LEVELS = ("read uncommitted", "read committed", "repeatable read", "serializable")
LONGEST_CACHED = 8192

_ROW_WRITES = ("insert", "update", "delete", "merge")
_WRITES = (*_ROW_WRITES, "replace", "notify", "truncate", "load", "create", "alter", "drop", "grant", "revoke")
_CONTROLS = {"begin": "begin", "start": "begin", "commit": "commit", "end": "commit", "abort": "rollback"}
_ALIASES = {"time": ["timezone"], "schema": ["search_path"], "names": ["client_encoding"]}
_NOT_RESTORED = ("all", "transaction", "transaction_isolation", "transaction_read_only", "transaction_deferrable")
_TRUTH = dict.fromkeys(("true", "t", "on", "yes", "y", "1"), True)
_TRUTH |= dict.fromkeys(("false", "f", "off", "no", "n", "0"), False)
_LONGEST_CONSTANT = 16  # tokens, with its cast
_ROW_LOCK = re.compile(r" for (?:update|share|no key update|key share) | lock in share mode ")
_LOCK = re.compile(r"pg_(?:try_)?advisory_xact_lock|concordat_fenced")
_UNLOCK = re.compile(r"pg_advisory_unlock|release_lock$|release_all_locks$")
_LEVEL_SETTING = re.compile(r" (default_transaction|transaction|tx)_isolation (?:=|to) (\w+(?: \w+)?) ")
_SETTING = re.compile(r"\w[\w$]*(?:\.[\w$]+)*")
_PLAIN_WRITE = re.compile(r"\s*+(?:insert|update|delete)\s", re.IGNORECASE)
_NOTABLE = re.compile(r";|set_config|pg_advisory_unlock|release_|pg_notify|concordat_", re.IGNORECASE)
_OPEN, _CLOSE, _END = (Token(SIGN, sign) for sign in "();")


class Effect(enum.IntEnum):
    """A text with several statements has the highest of their effects."""

    NONE = 0
    UNKNOWN = 1  # only the database can tell
    LOCKS = 2
    WRITES = 3


@dataclass
class Statement:
    """The facts of one text. Objects are shared, so only this module changes them."""

    effect: Effect = Effect.NONE
    control: str = ""  # begin, commit, rollback or set, if the text is nothing else
    ends: bool = False  # it has a COMMIT or a ROLLBACK
    level: str | None = None
    is_read_only: bool = False
    is_for_session: bool = False  # the level holds for later transactions
    savepoints: list[tuple[str, str]] = field(default_factory=list)  # savepoint, release or rollback, and the name
    local: list[str] = field(default_factory=list)
    session: list[str] = field(default_factory=list)
    unclear: list[str] = field(default_factory=list)  # settings that may be either
    hides_setting: bool = False  # it computes the name of a setting that may be local
    has_set: bool = False  # it has a SET or RESET that a rollback undoes
    sets_constraints: bool = False
    unlocks: bool = False
    locks_table: bool = False
    notifies: bool = False
    opens_cursor: bool = False  # which ends with the real transaction
    is_own: bool = False  # the library's, so no result of the application depends on its snapshot
    calls: list[tuple[Token | None, Token | None]] = field(default_factory=list)  # name and scope of set_config()


OPAQUE = Statement(Effect.UNKNOWN, is_own=True)  # what a driver sends without showing the text
CURSOR = replace(OPAQUE, opens_cursor=True)


def checked_level(level: str | None) -> str | None:
    """Returns an isolation level in lower case. Raises ValueError for an unknown one."""
    if level is not None and (level := str(level).lower().replace("_", " ")) not in LEVELS:
        raise ValueError(f"the isolation level {level!r} is none of: {', '.join(LEVELS)}")
    return level


def read_statement(sql: object, parameters: Any = None, *, is_mysql: bool = False) -> Statement:
    """Reads a text or bytes. Other objects have an unknown effect."""
    text = sql.decode(errors="replace") if isinstance(sql, bytes | bytearray) else sql
    if not isinstance(text, str):
        return Statement(Effect.UNKNOWN)
    statement = (_read if len(text) > LONGEST_CACHED else _read_cached)(text, is_mysql)
    return _with_parameters(statement, parameters) if statement.calls else statement


def _read(text: str, is_mysql: bool) -> Statement:
    if _PLAIN_WRITE.match(text) and not _NOTABLE.search(text):  # it may have megabytes of values
        return Statement(Effect.WRITES)
    statement, parts = Statement(), _split(text, is_mysql)
    for tokens in parts:
        _read_part(statement, tokens, is_mysql)
    if len(parts) > 1:
        statement.control = ""
        statement.ends &= parts[0][0].value != "create"  # the END of a function's body
    return statement


_read_cached = functools.lru_cache(maxsize=1024)(_read)


def _split(text: str, is_mysql: bool) -> list[list[Token]]:
    parts: list[list[Token]] = [[]]
    for token in tokens_of(text, is_mysql):
        if token == _END:
            parts.append([])
        elif parts[-1] or token != _OPEN:
            parts[-1].append(token)
    return [tokens for tokens in parts if tokens]


def _read_part(statement: Statement, tokens: list[Token], is_mysql: bool) -> None:
    first, effect = tokens[0].value, Effect.NONE
    words = f" {' '.join(one.value if one.kind == WORD else '?' for one in tokens)} "
    if first in ("savepoint", "release") or (first == "rollback" and " to " in words):
        statement.savepoints.append((first, tokens[-1].value))
    elif first == "rollback" or (first in _CONTROLS and not words.startswith(" begin not ")):
        statement.control = "rollback" if first == "rollback" else _CONTROLS[first]
        statement.ends |= statement.control != "begin" and not (is_mysql and first == "end")
        _read_level(statement, words)
    elif _writes(tokens, words):
        effect = Effect.WRITES
    elif first == "lock" or _ROW_LOCK.search(words):
        effect = Effect.LOCKS
    elif first in ("set", "reset"):
        _read_set(statement, tokens, words, is_mysql)
        effect = Effect.UNKNOWN if is_mysql and _OPEN in tokens else Effect.NONE
    elif first != "show":
        effect = Effect.UNKNOWN
    statement.locks_table |= first == "lock"
    statement.notifies |= first == "notify"
    statement.opens_cursor |= first == "declare"
    statement.effect = max(statement.effect, effect)
    _read_calls(statement, tokens)
    if first == "do" and not is_mysql:
        for body in (one.value for one in tokens if one.kind == TEXT):
            _read_body(statement, body)


def _writes(tokens: list[Token], words: str) -> bool:
    first = tokens[0].value
    if first == "copy":
        return " from " in words and tokens[1] != _OPEN
    if words.startswith(" set statement "):  # MariaDB runs the statement after FOR
        first = words.partition(" for ")[2].partition(" ")[0]
    return first in _WRITES or _has_inner_write(tokens)


def _has_inner_write(tokens: list[Token]) -> bool:
    return tokens[0].value == "with" and any(
        word.kind == WORD and word.value in _ROW_WRITES and before in (_OPEN, _CLOSE) and after.kind in (WORD, NAME)
        for before, word, after in zip(tokens, tokens[1:], tokens[2:], strict=False)
    )


def _read_level(statement: Statement, words: str) -> None:
    statement.level = next((level for level in LEVELS if f" level {level} " in words), statement.level)
    statement.is_read_only |= " read only " in words


def _read_set(statement: Statement, tokens: list[Token], words: str, is_mysql: bool) -> None:
    if words.startswith((" set session transaction ", " set session characteristics ")):
        statement.is_for_session = True
        _read_level(statement, words)
    elif words.startswith(" set transaction ") and " snapshot " not in words:
        statement.control = "set"
        _read_level(statement, words)
    elif words.startswith(" set constraints "):
        statement.sets_constraints = True
    elif (found := _level_setting(tokens)) and (is_mysql or found[1] == "transaction"):
        statement.level, statement.is_for_session = found[2], is_mysql
        statement.control = "" if is_mysql else "set"
    elif not is_mysql and len(tokens) > 1:
        if found and tokens[1].value != "local":
            statement.level, statement.is_for_session = found[2], True
        statement.has_set = True
        scope = _dotted(tokens[1:])
        name = _dotted(tokens[2:]) if scope in ("local", "session") else scope
        names = statement.local if scope == "local" else statement.session
        if " session authorization " in words:
            names += ["session_authorization", "role"]
        elif not _SETTING.fullmatch(name):  # as in EXECUTE 'SET LOCAL ' || name
            statement.hides_setting |= scope == "local"
        elif name not in _NOT_RESTORED:
            names += _ALIASES.get(name, [name])


def _level_setting(tokens: list[Token]) -> re.Match[str] | None:
    values = " ".join(one.value for one in tokens).lower().replace("-", " ")
    found = _LEVEL_SETTING.search(f" {values} ")
    return found if found and found[2] in LEVELS and " global " not in values else None


def _dotted(tokens: list[Token]) -> str:
    end = 1
    while end < len(tokens) and tokens[end] == Token(SIGN, "."):
        end += 2
    return "".join(one.value for one in tokens[:end])


def _read_body(statement: Statement, body: str) -> None:
    for tokens in _split(body, False):
        _read_calls(statement, tokens)
        for text in (one.value for one in tokens if one.kind == TEXT):
            _read_dynamic(statement, text)
        for position, token in enumerate(tokens):
            begins = not position or tokens[position - 1].value in ("begin", "then", "else", "loop")
            if begins and token.kind == WORD and token.value in ("set", "reset"):
                rest = tokens[position:]
                _read_set(statement, rest, f" {' '.join(one.value for one in rest)} ", False)
                break


def _read_dynamic(statement: Statement, text: str) -> None:
    """Reads a string that EXECUTE may run. It may also be a mere message, so only local settings count."""
    dynamic = Statement()
    for tokens in _split(text.replace("%s", "%"), False):
        _read_calls(dynamic, tokens)
        if tokens[0] == Token(WORD, "set"):
            _read_set(dynamic, tokens, f" {' '.join(one.value for one in tokens)} ", False)
    named = _with_parameters(dynamic, None)
    statement.local += named.local + named.unclear
    if text.lower().startswith("set local "):
        statement.hides_setting |= named.hides_setting


def _read_calls(statement: Statement, tokens: list[Token]) -> None:
    opened: list[tuple[str, list[int]]] = []  # for each open bracket, the function and where its arguments start
    for position, (before, token) in enumerate(zip([_END, *tokens], tokens, strict=False)):
        statement.is_own |= token.kind == WORD and token.value.startswith("concordat_")
        sign = token.value if token.kind == SIGN else ""
        if sign in ("(", "["):
            name = before.value if before.kind == WORD else ""
            opened.append((name, [position + 1]))
            _read_function(statement, name)
        elif sign == "," and opened:
            opened[-1][1].append(position + 1)
        elif sign in (")", "]") and opened:
            name, starts = opened.pop()
            if name == "set_config" and len(starts) == 3:
                statement.calls.append((_only(tokens, starts[0], starts[1] - 1), _only(tokens, starts[2], position)))


def _read_function(statement: Statement, name: str) -> None:
    statement.unlocks |= bool(_UNLOCK.match(name))
    statement.notifies |= name == "pg_notify"
    if name in ("pg_notify", "concordat_publish"):
        statement.effect = Effect.WRITES
    elif _LOCK.match(name):
        statement.effect = max(statement.effect, Effect.LOCKS)


def _only(tokens: list[Token], start: int, end: int) -> Token | None:
    """Returns the token of an argument that is a single one, with or without a cast."""
    start += 2 if tokens[start] == Token(WORD, "cast") else 0
    if not 0 < end - start <= _LONGEST_CONSTANT:
        return None
    rest = [one.value for one in tokens[start + 1 : end]]
    return tokens[start] if not rest or (rest[0] in ("::", "as") and not {*rest} & {*"|=<>"}) else None


def _with_parameters(shared: Statement, parameters: Any) -> Statement:
    statement = replace(shared, local=[*shared.local], session=[*shared.session], unclear=[])
    for name_token, scope_token in shared.calls:
        name = _value(name_token, parameters) if name_token and name_token.kind != WORD else None
        is_local = _TRUTH.get(str(_value(scope_token, parameters)).lower())
        if isinstance(name, str):
            names = {True: statement.local, False: statement.session, None: statement.unclear}[is_local]
            if name.lower() not in _NOT_RESTORED:
                names.append(name.lower())
        else:
            statement.hides_setting |= is_local is not False
    return statement


def _value(token: Token | None, parameters: Any) -> object:
    if token is None or token.kind != PARAMETER:
        return token.value if token and token.kind in (TEXT, WORD) else None
    if isinstance(parameters, Mapping):
        return parameters.get(token.value)
    is_given = isinstance(parameters, Sequence) and token.value.isdecimal() and int(token.value) < len(parameters)
    return parameters[int(token.value)] if is_given else None
