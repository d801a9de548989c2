"""openapi.yaml explains every field and parameter, and says which readers each operation is for."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

SPECIFICATION = Path(__file__).resolve().parents[2] / "openapi.yaml"


@pytest.fixture(scope="module")
def document() -> Any:
    return yaml.load(SPECIFICATION.read_text(encoding="utf-8"), yaml.CSafeLoader)


def undescribed(node: Any, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yields the paths of fields and parameters that have no description.

    A field with a $ref needs its own, because a type such as Time does not say what the field means.
    """
    if isinstance(node, list):
        node = dict(enumerate(node))
    if not isinstance(node, dict):
        return
    is_field = path[-2:-1] == ("properties",)
    is_parameter = path[-2:-1] == ("parameters",) and "$ref" not in node
    if (is_field or is_parameter) and not node.get("description"):
        yield "/".join(path)
    for key, child in node.items():
        if key != "examples":
            yield from undescribed(child, (*path, str(key)))


def test_every_field_and_parameter_has_a_description(document: Any) -> None:
    assert list(undescribed(document)) == []


def test_missing_descriptions_are_found_at_any_depth() -> None:
    sample = {
        "parameters": [{"$ref": "Xid"}, {"name": "limit", "in": "query"}],
        "properties": {"rows": {"description": "The rows.", "items": {"properties": {"at": {"$ref": "Time"}}}}},
    }
    assert list(undescribed(sample)) == ["parameters/1", "properties/rows/items/properties/at"]


def test_every_operation_is_in_one_tag_group(document: Any) -> None:
    """Viewers hide a tag that is in no group, and some generators emit an operation once for each of its tags."""
    grouped = [(tag,) for group in document["x-tagGroups"] for tag in group["tags"]]
    used = {
        tuple(operation["tags"])
        for route in document["paths"].values()
        for operation in route.values()
        if "operationId" in operation
    }
    assert sorted(grouped) == sorted(used)
