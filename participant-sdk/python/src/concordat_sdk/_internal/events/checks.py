"""The checks that the outbox and the inbox share."""

from __future__ import annotations

import logging
from typing import Any

from concordat_sdk._internal.mysql import events as mysql
from concordat_sdk.errors import WorkEnded
from concordat_sdk.store import Adapter

MAX_WARNINGS = 10_000
warned: set[object] = set()


def warn_once(text: str) -> None:
    """Logs the first warning with this text."""
    if text not in warned:
        if len(warned) >= MAX_WARNINGS:
            warned.clear()
        warned.add(text)
        logging.getLogger("concordat").warning("%s", text)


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
