"""Checks the secret that coordinators send. The file is read for each call, so a new secret needs no restart."""

from __future__ import annotations

import hmac
import logging
from pathlib import Path

from concordat_sdk.calls import Reply, rejection

log = logging.getLogger("concordat")

REMEDY = (
    "write the output of `concordat participant secret NAME --group-secret-file FILE` into a file, "
    "and name that file in secret_file"
)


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


def check_secret(file: str | None, authorization: str) -> Reply | None:
    """Returns the rejection of a call with this header, or None if the call may go on."""
    if file is None:
        return None
    try:
        secrets = Path(file).read_bytes().split()
    except OSError:
        log.error("%s", secret_problem(file))
        return rejection(500, "the secret file cannot be read")
    matches = [hmac.compare_digest(b"Bearer " + secret, authorization.encode()) for secret in secrets]
    return None if any(matches) else rejection(401, "the secret is missing or wrong")
