"""Checks live answers against openapi.yaml.

What: finds the route and the status of an answer in the specification and validates headers that are promised and
the body against the schema. An answer whose status is not described for its route is a failure too.
Strings that may get new values are no enumerations, so that clients survive a new one. Here `x-known-values` counts as
an enumeration: what this version sends is documented.

Threads: immutable after loading.
"""

from __future__ import annotations

import json
import re
from pathlib import Path

import jsonschema
import yaml

SPECIFICATION = Path(__file__).resolve().parents[2] / "openapi.yaml"
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # Python's own needs almost a second


def _known(_, values, instance, schema):
    if instance not in values:
        yield jsonschema.ValidationError(f"{instance!r} is not among the x-known-values {values}")


_Validator = jsonschema.validators.extend(jsonschema.Draft202012Validator, {"x-known-values": _known})
_FORMATS = jsonschema.FormatChecker(formats=())


@_FORMATS.checks("date-time")
def _is_utc(value) -> bool:
    return not isinstance(value, str) or re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", value) is not None


def _closed(node):
    """Objects that are open for members of later versions, without room for them."""
    if isinstance(node, list):
        return [_closed(item) for item in node]
    if not isinstance(node, dict):
        return node
    closed = {name: _closed(value) for name, value in node.items()}
    if isinstance(closed.get("properties"), dict) and closed.get("type") == "object":
        closed.setdefault("additionalProperties", False)
    return closed


class Specification:
    def __init__(self, path: Path = SPECIFICATION) -> None:
        self.document = yaml.load(path.read_text(encoding="utf-8"), _LOADER)
        self._closed = _closed(self.document["components"])
        self._patterns = [
            (re.compile("^" + re.sub(r"\{[^}]*\}", "[^/]+", template) + "$"), template, item)
            for template, item in self.document["paths"].items()]

    def resolve(self, node: dict) -> dict:
        while "$ref" in node:
            target = self.document
            for part in node["$ref"].removeprefix("#/").split("/"):
                target = target[part]
            node = target
        return node

    def validate(self, value, schema: dict) -> None:
        """Raises jsonschema.ValidationError with the place that is wrong. What this version sends has no member that is
        not described, though others must put up with some."""
        root = {**_closed(schema), "components": self._closed}
        _Validator(root, format_checker=_FORMATS).validate(value)

    def check_call(self, target: str, body) -> None:
        """A call to a participant, whose base URL may have a path."""
        path = target[target.index("/v1/branches"):]
        operation = self.operation("POST", path)
        assert operation is not None, f"participants are not described to serve {path}"
        self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"])

    def operations(self):
        """(method, path, operation) of all that is described, what participants serve included."""
        for path, item in self.document["paths"].items():
            for method, operation in item.items():
                if method != "servers":
                    yield method, path, operation

    def operation(self, method: str, target: str) -> dict | None:
        path = target.split("?", 1)[0]
        for pattern, _, item in self._patterns:
            if pattern.match(path) and method.lower() in item:
                return item[method.lower()]
        return None

    def check_answer(self, method: str, target: str, status: int, text: str) -> None:
        """Of a participant, also to what no coordinator sends: then any refusal will do."""
        operation = self.operation(method, target)
        response = self.resolve(operation["responses"].get(str(status), {})) if operation else {}
        if "content" in response and text:
            [media] = response["content"].values()
            self.validate(json.loads(text), media["schema"])
        else:
            assert status >= 400, f"{method} {target}: status {status} is not described\n{text}"

    def check(self, method: str, target: str, status: int, headers: dict, text: str) -> None:
        """`headers` has lower-case names."""
        operation = self.operation(method, target)
        if operation is None:
            self._check_unrouted(status, text)
            return
        responses = operation["responses"]
        assert str(status) in responses, f"{method} {target}: status {status} is not described\n{text}"
        response = self.resolve(responses[str(status)])
        content = response.get("content")
        if content is None:
            assert text == "", f"{method} {target} {status}: has a body that is not described\n{text}"
        else:
            media = headers.get("content-type", "").split(";")[0]
            assert media in content, f"{method} {target} {status}: {media} is not described"
            if media.endswith("json"):
                self.validate(json.loads(text), content[media]["schema"])
        required = {"Location", "ETag", "Retry-After", "WWW-Authenticate", "Allow"}
        for name in required & set(response.get("headers", {})):
            assert name.lower() in headers, f"{method} {target} {status}: {name} is missing"

    def _check_unrouted(self, status: int, text: str) -> None:
        assert status in (400, 404, 405, 408, 413, 431), f"status {status} outside every route"
        self.validate(json.loads(text), self.document["components"]["schemas"]["Problem"])
