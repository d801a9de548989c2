"""The checks that the outbox and the inbox share."""

from __future__ import annotations

import inspect
import logging
import re
from typing import Any

from concordat_sdk._internal.mysql import events as mysql
from concordat_sdk.errors import WorkEnded
from concordat_sdk.store import Adapter

BYTES = (bytes, bytearray, memoryview)
ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+>")
MAX_WARNINGS = 10_000
warned: set[object] = set()


def warn_once(text: str) -> None:
    """Logs the first warning with this text."""
    if text not in warned:
        if len(warned) >= MAX_WARNINGS:
            warned.clear()
        warned.add(text)
        logging.getLogger("concordat").warning("%s", text)


def require_stable_text(value: object, what: str) -> None:
    """Raises ValueError if the text of a key or an id depends on an address or on the order of a set."""
    if isinstance(value, (str, *BYTES)):
        return
    if isinstance(value, (set, frozenset)) or inspect.isroutine(value) or ADDRESS.search(str(value)):
        raise ValueError(f"{what} has no stable text, because it is of type {type(value).__name__}: use str or bytes")


async def has_transaction(store: Adapter, tx: Any) -> bool:
    """Asks the server, because an application can send BEGIN on a connection in autocommit mode."""
    if not store.is_mysql():
        await store.query("SELECT set_config('concordat.probe', %s, true)", ("open",), tx)
        return bool(await store.query("SELECT current_setting(%s, true)", ("concordat.probe",), tx) == "open")
    await store.query("SAVEPOINT concordat_probe", (), tx)
    try:
        await mysql.require_transaction(store, tx, "concordat_probe")
    except WorkEnded:
        return False
    return True
