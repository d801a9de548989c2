"""openapi.yaml in itself: every answer has an example, every example keeps to its schema, nothing is left over."""

import re

import jsonschema
import pytest
from openapi import Specification

SPECIFICATION = Specification()
DOCUMENT = SPECIFICATION.document


def media_types():
    """(where, media type object) of every request and response, resolved."""
    for method, path, operation in SPECIFICATION.operations():
        where = f"{method} {path}"
        for media in operation.get("requestBody", {}).get("content", {}).values():
            yield f"{where} request", media
        for status, response in operation["responses"].items():
            for media in SPECIFICATION.resolve(response).get("content", {}).values():
                yield f"{where} {status}", media


@pytest.mark.parametrize(("where", "media"), list(media_types()), ids=lambda one: one if isinstance(one, str) else "")
def test_examples_keep_to_their_schemas(where, media):
    """What the documentation shows is what the schema allows."""
    assert media.get("examples"), f"{where} has no example"
    for example in media["examples"].values():
        SPECIFICATION.validate(example["value"], media["schema"])


def test_path_parameters_are_those_of_the_path():
    """Generators of clients refuse the document otherwise."""
    for method, path, operation in SPECIFICATION.operations():
        described = [SPECIFICATION.resolve(parameter) for parameter in operation.get("parameters", [])]
        names = {one["name"] for one in described if one["in"] == "path"}
        assert names == set(re.findall(r"{(\w+)}", path)), f"{method} {path}"


def references(node):
    if isinstance(node, dict):
        if isinstance(node.get("$ref"), str):
            yield node["$ref"]
        for value in node.values():
            yield from references(value)
    elif isinstance(node, list):
        for value in node:
            yield from references(value)


def test_every_component_is_used():
    """A component that nothing refers to is a leftover, or a route that was forgotten; Event is in text only."""
    used = set(references(DOCUMENT))
    defined = {f"#/components/{kind}/{name}" for kind, members in DOCUMENT["components"].items()
               for name in members if kind != "securitySchemes"}
    assert defined - used == {"#/components/schemas/Event"}
    assert used <= defined


def schemas_of(nodes):
    """The names of all schemas that these lead to."""
    found, rest = set(), list(references(nodes))
    while rest:
        reference = rest.pop()
        if reference not in found:
            found.add(reference)
            rest.extend(references(SPECIFICATION.resolve({"$ref": reference})))
    return {reference.rsplit("/", 1)[1] for reference in found if "/schemas/" in reference}


def test_what_clients_send_is_closed_and_all_else_can_grow():
    """A misspelt member of a client's request is an error. Answers, and what participants are sent, may have more in later versions."""
    of_participants = [operation for _, _, operation in SPECIFICATION.operations() if operation["tags"] == ["participant"]]
    requests = [operation.get("requestBody", {}) for _, _, operation in SPECIFICATION.operations()
                if operation["tags"] != ["participant"]]
    closed = schemas_of(requests) - schemas_of(of_participants)
    assert closed, "no request was recognised"
    for name, schema in DOCUMENT["components"]["schemas"].items():
        if schema.get("type") == "object" and name not in ("Metadata", "PartCounts"):  # maps have no members
            assert schema.get("additionalProperties", True) is (name not in closed), name


def schemas_in(node):
    """All schemas below, with those of members and items."""
    if isinstance(node, dict):
        if isinstance(node.get("type"), str) or "$ref" in node:
            yield node
        for name, value in node.items():
            if name != "examples":
                yield from schemas_in(value)
    elif isinstance(node, list):
        for value in node:
            yield from schemas_in(value)


CLOSED = {"Outcome", "InquiryOutcome", "Effect", "Vote"}


def test_only_closed_sets_are_enumerations_in_answers():
    """Generated clients refuse a whole answer for one value that they do not know."""
    contents = [SPECIFICATION.resolve(response).get("content", {}) for _, _, operation in SPECIFICATION.operations()
                for response in operation["responses"].values()]
    names = schemas_of(contents) | {"Event"}
    enumerations = {name for name in names
                    if any("enum" in schema for schema in schemas_in(DOCUMENT["components"]["schemas"][name]))}
    assert enumerations == CLOSED


def test_known_values_are_in_the_description():
    """Generators show the description only."""
    open_sets = [schema for schema in schemas_in(DOCUMENT["components"]["schemas"]) if "x-known-values" in schema]
    assert open_sets
    for schema in open_sets:
        assert ", ".join(schema["x-known-values"][:-1]) + " or " + schema["x-known-values"][-1] in schema["description"]


def test_members_have_no_defaults():
    """Generators for TypeScript take a member with a default for one that is always there."""
    assert not [schema for schema in schemas_in(DOCUMENT["components"]["schemas"]) if "default" in schema]


@pytest.mark.parametrize(("name", "good", "bad"), [
    ("DecisionReason", "deadline_passed", "moon_phase"),
    ("Time", "2026-01-02T03:04:05.678Z", "2026-01-02T03:04:05.678+01:00"),
])
def test_what_is_not_documented_is_refused(name, good, bad):
    """Clients must put up with more than this version may send."""
    schema = {"$ref": f"#/components/schemas/{name}"}
    SPECIFICATION.validate(good, schema)
    with pytest.raises(jsonschema.ValidationError):
        SPECIFICATION.validate(bad, schema)
