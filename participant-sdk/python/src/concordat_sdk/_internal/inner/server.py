"""The SQL that inner transactions need from a kind of database."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from typing import Any

from concordat_sdk._internal.inner.fallible_work import FallibleWork
from concordat_sdk._internal.inner.statements import Statement
from concordat_sdk._internal.inner.transaction import Transaction

Query = Callable[[str], Awaitable[Any]]  # sends SQL without parameters, and returns the first value


class AlreadyJoined(Exception):
    """Another request of the transaction has joined while this part had no lock."""

    def __init__(self) -> None:
        super().__init__("another request of the transaction has joined meanwhile: make one call at a time")


class Server(ABC):
    """The real transaction of one branch. `opened` is the result of concordat_open_part(), and empty in a function."""

    is_mysql = False
    may_stay_open = False  # so the end of the request must restore all settings
    hides_setting = False  # some request has changed a setting whose earlier value is unknown

    def __init__(self, query: Query, opened: dict[str, Any]) -> None:
        self.query = query
        self.default_level: str | None = opened.get("level")
        self.misses_write: bool = opened.get("misses_write", False)
        self._level = self.default_level
        self._opened = opened

    async def level(self) -> str:
        """Returns the isolation level of the real transaction."""
        self._level = self._level or await self._read_level()
        return self._level

    @abstractmethod
    async def _read_level(self) -> str: ...

    @abstractmethod
    async def restart(self, level: str, *, commits: bool) -> None:
        """Replaces the real transaction. It may only commit if it has not written. Raises AlreadyJoined."""

    @abstractmethod
    async def enter(self, tx: Transaction) -> None:
        """Sets the savepoint of a transaction if it has one, and its settings if it has stepped aside."""

    @abstractmethod
    async def observe(self, tx: Transaction, statement: Statement, *, is_asked: bool) -> None:
        """Reads what a statement is about to change. `is_asked` says that `has_written` may follow."""

    @abstractmethod
    async def has_written(self, tx: Transaction) -> bool:
        """Asks the database about the newest transaction."""

    @abstractmethod
    async def has_unseen_writes(self) -> bool:
        """Tells whether the real transaction may have written in a statement whose text does not show it."""

    @abstractmethod
    async def roll_back(self, tx: Transaction) -> None:
        """Undoes a transaction that has a savepoint."""

    @abstractmethod
    def is_rolled_back_by(self, error: BaseException) -> bool:
        """Tells whether a transaction can only be rolled back after this error."""

    def observe_handle(self, statement: Statement) -> None:
        """Hears of a statement of the work's own handle."""

    async def remember_originals(self, statement: Statement) -> None:
        """Reads what `next_request` must restore, before a statement changes it."""

    async def save_settings(self, tx: Transaction) -> None:
        """Reads the local settings of a reader that steps aside."""

    async def next_request(self, ended: Transaction | None, work: FallibleWork) -> None:
        """Undoes what earlier requests have left in the session. The end of `ended` has not been sent."""

    async def restore_session(self) -> None:
        """Ends work that is not prepared. Undoes the settings of the session that a restart has committed."""

    async def has_deferred_constraints(self) -> bool:
        """Tells whether a COMMIT can find a violation."""
        return False

    async def commit(self, tx: Transaction, work: FallibleWork, *, checks: bool, raises: bool) -> Exception | None:
        """Does to a held transaction what its COMMIT would do. Returns a violation if that must undo it."""
        return None
