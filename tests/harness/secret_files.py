"""Secrets for services that do not register themselves, and for tests that call /v1/branches as a node does."""

from __future__ import annotations

import hashlib
import hmac
import tempfile

from stack import call, wait_until

CLUSTER_SECRET = "0d91347dbb9845f5" * 2
TESTER = "tester"  # the name whose secret a test sends when it calls a service of the C++ tests itself
_FOLDER = tempfile.TemporaryDirectory(prefix="concordat-secrets-")  # it is removed when the process ends


def _file(content: str) -> str:
    """Each call writes a new file, so a running program never reads half of one."""
    with tempfile.NamedTemporaryFile("w", encoding="ascii", dir=_FOLDER.name, delete=False) as file:
        file.write(content)
    return file.name


def _derived(participant: str) -> str:
    return hmac.new(CLUSTER_SECRET.encode(), participant.encode(), hashlib.sha256).hexdigest()


def node_settings() -> dict[str, str]:
    """With these settings a node sends the secrets that `file_for` accepts."""
    return {"participants.secret_file": _file(CLUSTER_SECRET)}


def file_for(*participants: str) -> str:
    """The path of a `secret_file` for a service with these names."""
    return _file("".join(f"{_derived(name)}\n" for name in participants))


def header_for(participant: str) -> dict[str, str]:
    """The header that a service with `file_for(participant)` requires."""
    return {"Authorization": f"Bearer {_derived(participant)}"}


def drawn_header(node: str, participant: str, url: str, database_id: str) -> dict[str, str]:
    """The header that a service without a file requires. An open node gives the secret to any renewal."""
    target, body = f"{node}/v1/participants/{participant}", {"base_url": url, "wants_secret": True}

    def secrets() -> list[str] | None:
        if call("GET", target).status != 200:  # a renewal would register the name in place of the service
            return None
        return call("PUT", f"{target}?renew=true", body, 60, {"Concordat-Database": database_id}).member("secrets")

    return {"Concordat-Secret": wait_until(secrets, f"{participant} has a secret at {node}")[0]}
