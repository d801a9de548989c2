"""A streaming standby of a throw-away PostgreSQL, which is stopped for a moment and copied.

    with PostgresCluster() as primary, Standby(primary) as standby:
        primary.reload(synchronous_standby_names="standby")
        standby.stop(); …; standby.start()
        standby.promote()

It has the settings of its primary and a port of its own. Threads and failures: as PostgresCluster.
"""

from __future__ import annotations

from postgres import PostgresCluster, copy_files


class Standby(PostgresCluster):
    NAME = "standby"  # for synchronous_standby_names

    def __init__(self, primary: PostgresCluster) -> None:
        self.primary = primary
        super().__init__(settings=primary.settings)

    def promote(self) -> None:
        """Returns when it takes writes."""
        self._run("pg_ctl", "promote", "-D", self.data, "-w")

    def _initialise(self) -> None:
        self.settings["unix_socket_directories"] = str(self.directory)
        self.primary.stop()
        copy_files(self.primary.data, self.data)
        self.primary.start()
        (self.data / "standby.signal").touch()
        self.settings["primary_conninfo"] = f"host=127.0.0.1 port={self.primary.port} user={self.user} application_name={self.NAME}"
        self._configure()
