"""Reads the API and the charts' values, which both have JSON schemas."""

import json
from functools import reduce
from pathlib import Path

import yaml
from surface import Surface

# The direction of a value, as a user's program sees it.
SENT, RECEIVED = "sent", "received"
METHODS = ("get", "head", "put", "post", "patch", "delete", "options")
UPPER_LIMITS = ("maximum", "exclusiveMaximum", "maxLength", "maxItems", "maxProperties")
LOWER_LIMITS = ("minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties")
OTHER_RULES = ("pattern", "const", "not", "if", "multipleOf", "uniqueItems", "dependentRequired", "dependencies")


class Schemas:
    """Adds the schemas of one document to a surface."""

    def __init__(self, surface, document):
        self.surface, self.document = surface, document

    def resolve(self, node):
        if "$ref" not in node:
            return node
        target = reduce(dict.__getitem__, node["$ref"].split("/")[1:], self.document)
        return self.resolve(target) | {key: value for key, value in node.items() if key != "$ref"}

    def add(self, name, schema, direction):
        self.surface.offer(name)
        if isinstance(schema, bool):
            if not schema and direction == SENT:
                self.surface.demand(name, "is forbidden")
            return
        if schema.get("$ref", "").startswith("#/components/schemas/"):
            self._add_named(name, schema["$ref"], direction)
        else:
            schema = self.resolve(schema)
        self.surface.offer(
            name, *(f"has {key} {json.dumps(schema[key])}" for key in ("default", "format") if key in schema)
        )
        self.surface.offer(name, *(f"knows {value}" for value in schema.get("x-known-values", ())))
        for member in schema.get("required", ()):
            self.require(name, member, direction)
        self._add_rules(name, schema, direction)
        for member, inner in {**schema.get("properties", {}), **schema.get("patternProperties", {})}.items():
            self.add(f"{name}.{member}", inner, direction)
        for key in ("items", "additionalProperties", "propertyNames", "then", "else"):
            if key in schema and (direction == SENT or not isinstance(schema[key], bool)):
                self.add(f"{name}[{key}]", schema[key], direction)
                if direction == SENT and schema[key] is not True:
                    self.surface.demand(name, f"restricts {key}")
            self.surface.incidental.add(f"{name}[{key}]")
        for key in ("oneOf", "anyOf", "allOf"):
            for place, inner in enumerate(schema.get(key, ())):
                self.add(f"{name}[{key} {place}]", inner, direction)
                if direction == SENT and key != "allOf":
                    self.surface.demand(name, f"has {key}")
                elif direction == SENT or key != "allOf":
                    self.surface.demand(name, f"has {key} {place}")

    def require(self, name, member, direction):
        if direction == SENT:
            self.surface.demand(name, f"requires {member}")
        else:
            self.surface.offer(name, f"always has {member}")

    def add_body(self, name, body, direction):
        self.surface.offer(name)
        for media_type, content in body.get("content", {}).items():
            self.add(f"{name} {media_type}", content.get("schema", {}), direction)

    def add_parameter(self, owner, name, parameter, direction):
        self.add(f"{owner} {name}", parameter.get("schema", {}), direction)
        if parameter.get("required"):
            self.require(owner, name, direction)

    def _add_named(self, name, reference, direction):
        """The name of a schema is public, because generated clients name a class after it."""
        title = reference.rpartition("/")[2]
        self.surface.offer(name, f"is {title}")
        if direction == SENT:
            self.surface.demand(name, f"must be {title}")
        if f"{direction} {title}" not in self.surface.offers:
            self.add(f"{direction} {title}", self.resolve({"$ref": reference}), direction)

    def _add_rules(self, name, schema, direction):
        for key in schema.keys() & {"type", "enum"}:
            values = set(map(str, schema[key] if isinstance(schema[key], list) else [schema[key]]))
            if direction == SENT:
                self.surface.demand(name, f"restricts its {key}", values)
            else:  # A generated client rejects a further value, and loses the constant of a removed one.
                self.surface.offer(name, f"has {key} {', '.join(sorted(values))}")
        for key in schema if direction == SENT else ():
            if key in UPPER_LIMITS + LOWER_LIMITS:
                self.surface.demand(name, f"has a {key}", schema[key] if key in UPPER_LIMITS else -schema[key])
            elif key in OTHER_RULES:
                self.surface.demand(name, f"has {key} {json.dumps(schema[key], sort_keys=True)}")


def api(text: str) -> Surface:
    document = yaml.load(text, yaml.CSafeLoader)
    schemas = Schemas(Surface(), document)
    for path, item in document["paths"].items():
        for method in item.keys() & METHODS:
            _add_operation(schemas, f"{method.upper()} {path}", item[method], item.get("parameters", []))
    # No operation refers to some schemas, such as those of streamed events.
    for title, schema in document["components"]["schemas"].items():
        if f"{SENT} {title}" not in schemas.surface.offers:
            schemas.add(f"{RECEIVED} {title}", schema, RECEIVED)
    return schemas.surface


def _add_operation(schemas, name, operation, shared_parameters):
    # Users call the routes of a node, but serve those of a participant.
    request, response = (RECEIVED, SENT) if "participant" in operation["tags"] else (SENT, RECEIVED)
    roles = (f"admits {role}" for role in operation.get("x-roles", ()))
    schemas.surface.offer(name, f"is named {operation['tags'][0]}.{operation['operationId']}", *roles)
    if operation.get("x-roles"):
        schemas.surface.demand(name, "requires a role")
    for one in map(schemas.resolve, shared_parameters + operation.get("parameters", [])):
        schemas.add_parameter(name, f"{one['in']} {one['name']}", one, request)
    body = schemas.resolve(operation.get("requestBody", {}))
    schemas.add_body(name, body, request)
    if body.get("required"):
        schemas.require(name, "a body", request)
    for status, listed in operation["responses"].items():
        answer = schemas.resolve(listed)
        schemas.add_body(f"{name} {status}", answer, response)
        for header, one in answer.get("headers", {}).items():
            schemas.add_parameter(f"{name} {status}", f"header {header}", schemas.resolve(one), response)


def charts(folder: Path) -> Surface:
    surface = Surface()
    for file in folder.glob("*/values.yaml"):
        schema = json.loads(file.with_name("values.schema.json").read_bytes())
        Schemas(surface, schema).add(file.parent.name, schema, SENT)
        surface.offer_defaults(file.parent.name, yaml.safe_load(file.read_bytes()))
    return surface
