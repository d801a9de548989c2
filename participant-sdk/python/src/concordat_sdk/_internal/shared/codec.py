"""Converts between JSON and the application's types. Clients and participants use the same rules."""

from __future__ import annotations

import dataclasses
import datetime
import enum
import functools
import json
import types
import typing
from collections import abc
from decimal import Decimal
from typing import Any
from uuid import UUID

from concordat_sdk._internal.shared import numbers
from concordat_sdk.errors import message

DATES = (datetime.datetime, datetime.date, datetime.time)
COLLECTIONS = {list: list, set: set, frozenset: frozenset, tuple: tuple, abc.Sequence: list, abc.Set: frozenset}


class DecodeError(ValueError):
    """A JSON value does not fit its type. The message names the member and quotes no data."""


def encode(value: Any) -> str:
    """Returns the value as JSON. Decimals, UUIDs and dates become strings. Raises TypeError for unknown types."""
    return json.dumps(value, allow_nan=False, default=_plain)


def _plain(value: Any) -> Any:
    if _is_pydantic(type(value)):
        return _adapter(type(value)).dump_python(value, mode="json", by_alias=True)  # type: ignore[arg-type]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, DATES):
        return value.isoformat()
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, abc.Mapping):
        return dict(value)
    if isinstance(value, abc.Set):
        return sorted(value, key=encode)  # a repeated submission must be equal in every process
    raise TypeError(f"a value of type {type(value).__name__} cannot be sent as JSON")


def has_model(kind: Any, outer: tuple[Any, ...] = ()) -> bool:
    """Tells whether the annotation is or contains a dataclass or a Pydantic model."""
    if _is_pydantic(kind) or dataclasses.is_dataclass(kind):
        return True
    origin, inner = typing.get_origin(kind) or kind, typing.get_args(kind)
    if isinstance(origin, typing.TypeAliasType) and origin not in outer:  # an alias may contain itself
        inner, outer = (*inner, origin.__value__), (*outer, origin)
    return any(has_model(one, outer) for one in inner)


def decode(value: Any, kind: Any, path: str) -> Any:
    """Converts a JSON value to the annotated type. Raises DecodeError, whose message begins with `path`."""
    origin, arguments = typing.get_origin(kind) or kind, typing.get_args(kind)
    if _is_pydantic(kind):
        return _decode_pydantic(value, kind, path)
    if isinstance(origin, type) and dataclasses.is_dataclass(origin):
        return _decode_dataclass(_expect(value, dict, path), origin, path)
    if isinstance(kind, typing.NewType):
        return decode(value, kind.__supertype__, path)
    if isinstance(origin, typing.TypeAliasType):
        return decode(value, _aliased(origin, arguments), path)
    if origin is typing.Annotated:
        return decode(value, arguments[0], path)
    if origin is typing.Union:
        return _decode_union(value, arguments, path)
    if origin is typing.Literal and value not in arguments:
        raise DecodeError(f"{path}: must be one of {', '.join(map(repr, arguments))}")
    if origin in COLLECTIONS:
        return COLLECTIONS[origin](_decode_items(_expect(value, list, path), origin, arguments, path))
    if origin in (dict, abc.Mapping):
        keys, values = arguments or (str, Any)
        return {
            _decode_key(key, keys, path): decode(one, values, f"{path}.*")
            for key, one in _expect(value, dict, path).items()
        }
    return _decode_scalar(value, kind, path)


def _aliased(alias: typing.TypeAliasType, arguments: tuple[Any, ...]) -> Any:
    """Returns the type that a `type` statement names, with the arguments in place of its parameters."""
    given, kind = dict(zip(alias.__type_params__, arguments, strict=False)), alias.__value__
    if given and (parameters := getattr(kind, "__parameters__", ())):
        return kind[*(given.get(one, Any) for one in parameters)]
    return given.get(kind, kind) if isinstance(kind, typing.TypeVar) else kind


def _is_pydantic(kind: Any) -> bool:
    return isinstance(kind, type) and hasattr(kind, "__pydantic_validator__")


@functools.lru_cache(maxsize=1024)
def _adapter(kind: type) -> Any:
    import pydantic  # present, because the application has a model

    return pydantic.TypeAdapter(kind)


def _decode_pydantic(value: Any, kind: type, path: str) -> Any:
    text = json.dumps(numbers.for_types(value, [kind]))  # strict models take dates only from JSON
    try:
        return _adapter(kind).validate_json(text)
    except ValueError as error:
        raise DecodeError(f"{path}.{message(error)}") from None


@functools.lru_cache(maxsize=1024)
def _field_types(kind: type) -> dict[str, Any]:
    return typing.get_type_hints(kind)


def _decode_dataclass(members: dict[str, Any], kind: Any, path: str) -> Any:
    values = {}
    for field in dataclasses.fields(kind):
        if field.init and field.name in members:
            values[field.name] = decode(members[field.name], _field_types(kind)[field.name], f"{path}.{field.name}")
        elif field.init and field.default is field.default_factory is dataclasses.MISSING:
            raise DecodeError(f"{path}.{field.name}: is missing")
    return kind(**values)


def _decode_union(value: Any, kinds: tuple[Any, ...], path: str) -> Any:
    errors = []
    for kind in kinds:
        try:
            return decode(value, kind, path)
        except DecodeError as error:
            errors.append(error)
    raise errors[0]


def _decode_items(items: list[Any], origin: Any, kinds: tuple[Any, ...], path: str) -> list[Any]:
    if origin is not tuple or not kinds or kinds[-1] is ...:
        kinds = (kinds[0] if kinds else Any,) * len(items)
    if len(kinds) != len(items):
        raise DecodeError(f"{path}: must have {len(kinds)} items")
    return [decode(item, kinds[number], f"{path}.{number}") for number, item in enumerate(items)]


def _decode_key(key: str, kind: Any, path: str) -> Any:
    while isinstance(kind, typing.TypeAliasType):
        kind = kind.__value__
    return int(key) if kind is int and key.removeprefix("-").isdecimal() else decode(key, kind, f"{path}.*")


def _decode_scalar(value: Any, kind: Any, path: str) -> Any:
    value = numbers.for_types(value, [kind] if kind is Decimal else [])
    if kind in (int, str, bool, types.NoneType):
        return _expect(value, kind, path)
    try:
        if kind is float:
            return float(_expect(value, int if type(value) is int else float, path))
        if kind is Decimal:
            return _finite(Decimal(str(value)))
        if kind is UUID:
            return UUID(_expect(value, str, path))
        if kind in DATES:
            return kind.fromisoformat(_expect(value, str, path))
        return kind(value) if isinstance(kind, enum.EnumType) else value
    except ValueError, ArithmeticError:
        raise DecodeError(f"{path}: must be a valid {kind.__name__}") from None


def _finite(number: Decimal) -> Decimal:
    if not number.is_finite():
        raise ValueError("not finite")
    return number


def _expect(value: Any, kind: type, path: str) -> Any:
    if type(value) is not kind:
        raise DecodeError(f"{path}: must be of type {kind.__name__}")
    return value
