"""What is known of one transaction of the application."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(eq=False)
class Transaction:
    """An inner transaction, a bare statement, or the statements of the work's own handle."""

    level: str | None = None
    is_read_only: bool = False
    is_bare: bool = False
    has_outer_savepoint: bool = False  # the driver or the ORM sets its savepoint, and ends it
    admits_guests: bool = False  # transactions may open inside it
    fails_by_rollback: bool = False  # the store has always aborted after a rolled-back write

    user: object = None  # the thread or task of its last statement
    savepoint: str | None = None  # None while it is the real transaction
    statements: int = 0
    error: BaseException | None = None  # after which the server takes only a rollback

    has_read: bool = False
    has_written: bool = False
    has_locked: bool = False
    may_have_written: bool = False  # the database can tell
    counts_as_written: bool = False  # nothing can tell
    keeps_real: bool = False  # a cursor, a setting or a snapshot must outlive it

    has_stepped_aside: bool = False
    is_undone: bool = False  # it had failed when it stepped aside
    has_guests: bool = False  # its rollback would undo their statements
    hosts: set[Transaction] = field(default_factory=set)  # that it no longer waits for
    writes_of_guests: int = 0
    savepoints: dict[str, int] = field(default_factory=dict)  # the application's, with `writes_of_guests` then

    # On PostgreSQL: the values of settings before it, and its own ones while it stands aside.
    restored: dict[str, str | None] = field(default_factory=dict)
    compared: dict[str, str | None] = field(default_factory=dict)
    replayed: dict[str, str | None] = field(default_factory=dict)
    has_read_catalog: bool = False
    has_settings: bool = False
    hides_setting: bool = False

    counter: int | None = None  # on MySQL: the session's writes before its first unclear statement

    @property
    def is_dirty(self) -> bool:
        """Whether it is known to hold rows or locks."""
        return self.has_written or self.has_locked or self.counts_as_written

    def continue_after(self, earlier: Transaction) -> None:
        """Makes a bare statement stand for an earlier one too."""
        self.statements, self.counter, self.keeps_real = earlier.statements, earlier.counter, earlier.keeps_real
        self.has_written, self.has_locked = earlier.has_written, earlier.has_locked
        self.may_have_written, self.counts_as_written = earlier.may_have_written, earlier.counts_as_written
