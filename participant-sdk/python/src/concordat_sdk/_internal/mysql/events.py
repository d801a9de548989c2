"""The statements of the outbox and the inbox."""

from __future__ import annotations

import re
from typing import Any

from concordat_sdk._internal.shared.gate import ENDED
from concordat_sdk.errors import WorkEnded, error_number
from concordat_sdk.store import Adapter

TOPIC = re.compile(r"[A-Za-z0-9._-]{1,249}")
NO_SAVEPOINT = 1305


async def require_transaction(store: Adapter, tx: Any, savepoint: str = "concordat_inbox") -> None:
    """Raises WorkEnded if the transaction of the savepoint is gone, as after an ignored deadlock."""
    try:
        await store.query(f"RELEASE SAVEPOINT {savepoint}", (), tx)
    except Exception as error:
        if error_number(error) == NO_SAVEPOINT:
            raise WorkEnded(ENDED) from None
        raise
