"""Keeps the digits of a JSON number until the type that receives it is known."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import typing
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import Any


class LongNumber(float):
    """A number that a float would round. `text` has all its digits."""

    text: str


def _is_padded(value: float, text: str) -> bool:
    """Some programs print each float with 17 digits, such as 19.99 as 19.989999999999998."""
    return float(f"{value:.15g}") == value and Decimal(f"{value:.17g}") == Decimal(text)


def _number(text: str) -> float:
    value = float(text)
    with contextlib.suppress(ArithmeticError):  # no Decimal has such an exponent
        if repr(value) != text and Decimal(repr(value)) != Decimal(text) and not _is_padded(value, text):
            value = LongNumber(text)
            value.text = text
    return value


_DECODER = json.JSONDecoder(parse_float=_number)


def loads(text: str | bytes) -> Any:
    """Parses JSON, with a LongNumber where digits would be lost."""
    return _DECODER.decode(text if isinstance(text, str) else text.decode("utf-8-sig", "surrogatepass"))


def dumps(value: Any) -> str:
    """Writes a result of `loads` with all its digits."""
    if not _has_long(value):
        return json.dumps(value)
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(name)}: {dumps(one)}" for name, one in value.items()) + "}"
    return f"[{', '.join(map(dumps, value))}]" if isinstance(value, list) else value.text


def for_types(value: Any, kinds: Sequence[Any] = ()) -> Any:
    """Turns each LongNumber into its text where one of the annotations has a Decimal or an int, or else into a float.

    Pydantic reads only a string exactly, and database drivers do not know a subclass of float.
    """
    if not _has_long(value):
        return value
    kinds = [one for kind in kinds for one in _alternatives(kind)]
    if isinstance(value, dict):
        return {name: for_types(one, _members(kinds, name)) for name, one in value.items()}
    if isinstance(value, list):
        return [for_types(one, _members(kinds, place)) for place, one in enumerate(value)]
    return value.text if float not in kinds and (Decimal in kinds or int in kinds) else float(value)


def _has_long(value: Any) -> bool:
    if isinstance(value, dict):
        return any(map(_has_long, value.values()))
    return any(map(_has_long, value)) if isinstance(value, list) else isinstance(value, LongNumber)


def _alternatives(kind: Any) -> Iterator[Any]:
    if typing.get_origin(kind) in (typing.Union, typing.Annotated):
        for one in typing.get_args(kind):
            yield from _alternatives(one)
    elif getattr(kind, "__pydantic_root_model__", False):
        yield from _alternatives(kind.model_fields["root"].annotation)
    elif inner := getattr(kind, "__supertype__", None) or getattr(kind, "__value__", None):
        yield from _alternatives(inner)
    else:
        yield kind


def _members(kinds: Sequence[Any], key: str | int) -> list[Any]:
    found: list[Any] = []
    for kind in kinds:
        arguments = [one for one in typing.get_args(kind) if one is not ...]
        if fields := getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", None):
            for name, field in fields.items():
                if key in (name, field.validation_alias, *getattr(field.validation_alias, "choices", ())):
                    found.append(field.annotation)
        elif dataclasses.is_dataclass(kind) or hasattr(kind, "__required_keys__"):
            found.append(typing.get_type_hints(kind).get(str(key)))
        elif arguments:
            found.append(arguments[key if isinstance(key, int) and key < len(arguments) else -1])
    return found
