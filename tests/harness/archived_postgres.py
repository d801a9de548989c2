"""A throw-away PostgreSQL with a base backup and archived WAL, for point-in-time recovery."""

import shutil

from postgres import UNSYNCED, PostgresCluster
from stack import wait_until


class ArchivedPostgres(PostgresCluster):
    def __init__(self) -> None:
        # The server runs the command in its data directory.
        archive = "mkdir -p ../archive && cp %p ../segment && mv ../segment ../archive/%f"
        super().__init__(settings=UNSYNCED | {"archive_mode": "on", "archive_command": archive})
        self.archive = self.directory / "archive"
        self.backup = self.directory / "backup"

    def back_up(self) -> None:
        self._run(
            "pg_basebackup", "-d", self.url(), "-D", self.backup, "--checkpoint=fast", "--no-sync", "--no-manifest"
        )

    def wait_for_archive(self, wal_file: str) -> None:
        wait_until((self.archive / wal_file).exists, f"{wal_file} is archived", explain=self._log_tail)

    def go_back(self) -> None:
        """Kills the server, and replaces its data with the backup."""
        self.kill()
        shutil.rmtree(self.data)
        self.backup.rename(self.data)

    def recover(self, script: str, point: str) -> None:
        """Runs a script that starts the server, and returns when the server takes writes."""
        variables = {
            "PGDATA": self.data,
            "PGPORT": self.port,
            "ARCHIVE": self.archive,
            "POINT": point,
            "PATH": f"{self.binaries}:/usr/bin:/bin",
        }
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
