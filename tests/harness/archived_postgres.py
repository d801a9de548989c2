"""A throw-away PostgreSQL with a base backup and archived WAL, for point-in-time recovery."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from postgres import UNSYNCED, PostgresCluster
from stack import wait_until


class ArchivedPostgres(PostgresCluster):
    def __init__(self) -> None:
        # The server runs the command in its data directory.
        archive = "mkdir -p ../archive && cp %p ../segment && mv ../segment ../archive/%f"
        super().__init__(settings=UNSYNCED | {"archive_mode": "on", "archive_command": archive})
        self.archive = self.directory / "archive"
        self.backup = self.directory / "backup"
        self.pgbackrest_file = self.directory / "pgbackrest.conf"

    def back_up(self) -> None:
        self._run(
            "pg_basebackup", "-d", self.url(), "-D", self.backup, "--checkpoint=fast", "--no-sync", "--no-manifest"
        )

    @contextmanager
    def archiving_by(self, command: str) -> Iterator[None]:
        self._archive_by(command)
        try:
            yield
        finally:
            self._archive_by(str(self.settings["archive_command"]))

    def _archive_by(self, command: str) -> None:
        self.reload(archive_command=command)
        wait_until(lambda: self.execute("postgres", "SHOW archive_command") == [(command,)], "the setting is read")
        # The server signals its sessions before its archiver, and takes a new connection only after both.
        self._run("pg_isready", "-d", self.url(), "--timeout=90")

    def use_pgbackrest(self) -> None:
        """From now on the WAL goes into the stanza `main` of a new repository."""
        options = {
            "repo1-path": self.directory / "repository",
            "repo1-bundle": "y",
            "repo1-retention-full": 9,
            "compress-type": "lz4",
            "start-fast": "y",
            "lock-path": self.directory / "locks",
            "spool-path": self.directory / "spool",
            "log-level-file": "off",
        }
        server = {
            "pg1-path": self.data,
            "pg1-port": self.port,
            "pg1-socket-path": self.directory,
            "pg1-user": self.user,
        }
        with self.pgbackrest_file.open("w") as file:
            for section, values in (("global", options), ("main", server)):
                print(f"[{section}]", *(f"{name}={value}" for name, value in values.items()), sep="\n", file=file)
        self.pgbackrest_file.chmod(0o644)
        self.pgbackrest("stanza-create")
        self._archive_by(f"pgbackrest --config={self.pgbackrest_file} --stanza=main archive-push %p")

    def pgbackrest(self, *words: str) -> None:
        self._run("/usr/bin/pgbackrest", f"--config={self.pgbackrest_file}", "--stanza=main", *words)

    def go_back(self) -> None:
        """Kills the server, and replaces its data with the backup."""
        self.kill()
        shutil.rmtree(self.data)
        self.backup.rename(self.data)

    def recover(self, script: str, **point: str) -> None:
        """Runs a script that starts the server, and returns when the server takes writes."""
        variables = {
            "PGDATA": self.data,
            "PGPORT": self.port,
            "ARCHIVE": self.archive,
            "STANZA": "main",
            "PGBACKREST_CONFIG": self.pgbackrest_file,
            "PATH": f"{self.binaries}:/usr/bin:/bin",
        } | point
        self._run(
            "/usr/bin/env",
            *(f"{name}={value}" for name, value in variables.items()),
            "sh",
            "-ec",
            f"exec >>{self.log} 2>&1\n{script}",
        )
        self.watch.follow(self.pid())
        wait_until(
            lambda: self.execute("postgres", "SELECT pg_is_in_recovery()") == [(False,)],
            "the recovery ends",
            explain=self._log_tail,
        )
