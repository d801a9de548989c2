"""A coordinator of a later version, as far as clients can tell.

What: passes requests on to a real node. In the answers each string that may get new values has one, and each object has a
member that openapi.yaml does not describe.

Threads: one per connection.
"""


from openapi import Specification
from stack import call
from stub import Stub

SPECIFICATION = Specification()


def later(value, schema: dict):
    """The value as a later version may send it."""
    schema = SPECIFICATION.resolve(schema)
    if "x-known-values" in schema:
        return f"later_{value}"
    if isinstance(value, list):
        return [later(item, schema["items"]) for item in value]
    if isinstance(value, dict) and "properties" in schema:
        return {**{name: later(member, schema["properties"][name]) for name, member in value.items()}, "later": {"is": ["new"]}}
    return value


class LaterVersion(Stub):
    def __init__(self, url: str) -> None:
        def pass_on(method, path, _headers, body):
            answer = call(method, url + path, None if method == "GET" else body)
            responses = SPECIFICATION.operation(method, path)["responses"]
            [(media, content)] = SPECIFICATION.resolve(responses[str(answer.status)])["content"].items()
            return answer.status, later(answer.json, content["schema"]), {"Content-Type": media}

        super().__init__(pass_on)
