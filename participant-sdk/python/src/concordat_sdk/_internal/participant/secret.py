"""Checks the secret that coordinators send: that of the file, or without a file those that the cluster has drawn.

The file is read for each call, so a new secret needs no restart.
"""

from __future__ import annotations

import hmac
import logging
from collections.abc import Iterable
from pathlib import Path

from concordat_sdk._internal.shared.calls import Reply, later, rejection

log = logging.getLogger("concordat")

HEADER = "concordat-secret"
REMEDY = (
    "write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, "
    "and name that file in secret_file. The nodes need FILE as participants.secret_file"
)
DOES_NOT_REGISTER = f"the service does not register itself, so it needs secret_file: {REMEDY}"


def secret_problem(file: str | None) -> str | None:
    """Returns what is wrong with the secret file, or None."""
    if file is None:
        return None
    if file == "":
        return f"secret_file is an empty path: {REMEDY}"
    try:
        return None if Path(file).read_bytes().split() else f"the secret file {file} is empty: {REMEDY}"
    except OSError as error:
        return f"the secret file cannot be read: {error}"


def check_file(file: str, authorization: str) -> Reply | None:
    """Returns the rejection of a call with this header, or None if the call may go on."""
    try:
        secrets = Path(file).read_bytes().split()
    except OSError:
        log.error("%s", secret_problem(file))
        return rejection(500, "the secret file cannot be read")
    return _compare((b"Bearer " + secret for secret in secrets), authorization)


def check_drawn(secrets: list[str], shown: str) -> Reply | None:
    """Does the same for the secrets that the registrations have brought."""
    if not secrets:
        return later("the service has no secret from its cluster yet, and no secret_file", 0.25)
    return _compare((secret.encode() for secret in secrets), shown)


def _compare(accepted: Iterable[bytes], shown: str) -> Reply | None:
    matches = [hmac.compare_digest(one, shown.encode(errors="replace")) for one in accepted]
    return None if any(matches) else rejection(401, "the secret is missing or wrong")
