"""The functions of a service's participants, and the types of their arguments."""

from __future__ import annotations

import functools
import inspect
import logging
import types
import typing
from annotationlib import Format
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from concordat_sdk._internal.shared import codec, numbers
from concordat_sdk.errors import Refused

log = logging.getLogger("concordat")


class Function:
    """A function of the application. It gets the handle, the payload and, in an undo, the step's result."""

    def __init__(self, function: Callable[..., Any], is_async: bool) -> None:
        self._function = function
        self._name = getattr(function, "__name__", repr(function))
        if inspect.iscoroutinefunction(function) != is_async:
            kind = "`async def`" if is_async else "`def`, or the service AsyncParticipants"
            raise TypeError(f"{self._name} must be {kind}")

    def __call__(self, handle: Any, *values: Any) -> Any:
        """Converts the values to the annotated types and calls the function. Raises Refused if they do not fit."""
        arguments = [numbers.for_types(value) for value in values]
        for number, (name, kind) in enumerate(zip(("payload", "result"), self._types[: len(values)], strict=False)):
            if kind is not Any and not (name == "result" and values[number] is None):
                try:
                    arguments[number] = codec.decode(values[number], kind, name)
                except codec.DecodeError as error:
                    raise Refused(f"invalid {error}") from None
        return self._function(handle, *arguments)

    @functools.cached_property
    def _types(self) -> list[Any]:
        """Annotations are resolved at the first call, because a class may be defined after the function."""
        try:  # an unquoted annotation may name a type that exists only for type checkers
            signature = inspect.signature(self._function, annotation_format=Format.FORWARDREF)
        except ValueError:  # the function is built in
            return []
        return [self._resolve(parameter) for parameter in list(signature.parameters.values())[1:3]]

    def _resolve(self, parameter: inspect.Parameter) -> Any:
        function = inspect.unwrap(getattr(self._function, "func", self._function))
        holder = types.SimpleNamespace(__annotations__={"value": parameter.annotation})
        try:
            kind = typing.get_type_hints(holder, getattr(function, "__globals__", {}))["value"]
            return kind if codec.has_model(kind) else Any
        except Exception as error:  # noqa: BLE001 - an annotation can be any expression
            log.warning("%s gets %s as plain JSON, because its type is unknown: %s", self._name, parameter.name, error)
            return Any


@dataclass(frozen=True)
class Reservation:
    """The three functions of a reservation, by the operation that runs each."""

    functions: Mapping[str, Function]
    release_when_begun: bool


@dataclass
class Functions:
    """All functions of a service, by the name of the participant."""

    works: dict[str, Function] = field(default_factory=dict)
    undoes: dict[str, Function] = field(default_factory=dict)
    reservations: dict[str, Reservation] = field(default_factory=dict)
    joined: str | None = None  # the name under which the service joins transactions

    def names(self) -> list[str]:
        """Returns the names of all participants that have functions."""
        return [*self.works, *self.reservations]

    def resolve(self, name: str) -> str:
        """Returns the participant that serves a name. A service with one participant serves every name."""
        names = self.names()
        return names[0] if len(names) == 1 and name != self.joined else name
