"""The PostgreSQL servers of the reference installation: a pair that an operator promotes, or three under Patroni."""

import manual
import psycopg
from stack import call, wait_until

PRODUCTION, PATRONI = "docs/operating/production.md", "docs/operating/patroni.md"
_DATA = "/var/lib/postgresql"
_START = f"as-postgres pg_ctl start -D {_DATA} -l {_DATA}.log"
_PRIMARY = f"""
as-postgres initdb --no-sync -D {_DATA} -U postgres -E UTF8 -A scram-sha-256 --pwfile <(echo secret)
cd {_DATA}
printf 'host %s all samenet scram-sha-256\\n' all replication >> pg_hba.conf
printf '%s\\n' "listen_addresses = '*'" "unix_socket_directories = ''" >> postgresql.conf
printf '%s\\n' wal_retrieve_retry_interval=100 max_connections=300 >> postgresql.conf
"""
_TLS = """
concordat tls init /mnt/database --host db-1,db-2
cp /mnt/database/db-1.pem server.crt; cp -p /mnt/database/db-1.key server.key
echo ssl=on >> postgresql.conf
"""


class _Servers:
    """`urls` has the servers as a URL names them. `primary` is the server that the test reads."""

    BALANCERS = ()

    def __init__(self, hosts):
        self.hosts, self.primary = hosts, "db-1"
        hosts.run("admin", "umask 077; echo '*:*:*:postgres:secret' > ~/.pgpass")

    def connect(self, database="postgres", server=None, **options):
        login = {"user": "postgres", "password": "secret", "connect_timeout": 5}
        return psycopg.connect(host=server or self.primary, dbname=database, **login, **options)

    def execute(self, database, statement, values=None, server=None):
        with self.connect(database, server, autocommit=True) as session:
            result = session.execute(statement, values)
            return result.fetchall() if result.description else None

    def is_primary(self, server):
        try:
            return self.execute("postgres", "SELECT pg_is_in_recovery()", server=server) == [(False,)]
        except psycopg.OperationalError:
            return False

    def standbys(self):
        """Maps the name of each streaming standby to its sync_state."""
        listed = "SELECT application_name, sync_state FROM pg_stat_replication WHERE state = 'streaming'"
        return dict(self.execute("postgres", listed))

    def wait(self, condition, what):
        return wait_until(condition, what, 240, self.hosts.log_tails)


class Pair(_Servers):
    """The primary and the standby that the production page expects. The name `db` follows the primary."""

    MACHINES = ("db-1", "db-2")
    urls = "db-1,db-2"

    def __init__(self, hosts, has_tls=False):
        super().__init__(hosts)
        hosts.run("db-1", _PRIMARY + (_TLS if has_tls else "") + _START)
        if has_tls:
            hosts.run("admin", "cp /mnt/database/ca.pem ~/database-ca.crt")
        self._copy_primary("db-2")
        hosts.alias("db", "db-1")

    def configure(self):
        self.hosts.run("admin", manual.block(PRODUCTION, "synchronous_standby_names"))

    def start(self, server):
        """Starts the standby again, after it was switched off."""
        self.hosts.run(server, f"rm -f {_DATA}/postmaster.pid; {_START}")
        self.wait(lambda: server in self.standbys(), f"{server} follows the primary")

    def promote(self):
        """Promotes the standby. It commits alone until rejoin() gives it a standby of its own."""
        [self.primary] = set(self.MACHINES) - {self.primary}
        [(self._standby_names,)] = self.execute("postgres", "SHOW synchronous_standby_names")
        self._wait_for_standbys("")
        assert self.execute("postgres", "SELECT pg_promote()") == [(True,)]
        self.hosts.alias("db", self.primary)

    def rejoin(self):
        """Makes the former primary, which must be off, the synchronous standby."""
        [standby] = set(self.MACHINES) - {self.primary}
        self._copy_primary(standby, f"""echo "cluster_name = '{standby}'" >> {_DATA}/postgresql.auto.conf""")
        self._wait_for_standbys(self._standby_names)
        self._wait_for_standbys(self._standby_names, standby)  # The copy lacks the setting for its own promotion.
        self.wait(lambda: self.standbys().get(standby, "async") != "async", f"{standby} is a synchronous standby")

    def _wait_for_standbys(self, names, server=None):
        self.execute("postgres", f"ALTER SYSTEM SET synchronous_standby_names = '{names}'", server=server)
        self.execute("postgres", "SELECT pg_reload_conf()", server=server)

    def _copy_primary(self, server, before_start=""):
        copy = f"PGPASSWORD=secret pg_basebackup -h {self.primary} -U postgres -D {_DATA} -R --no-sync -c fast"
        self.hosts.run(server, f"rm -rf {_DATA}\n{copy}\n{before_start}\n{_START}")


class Patroni(_Servers):
    """Three servers with the settings of the manual, and an etcd member in the zone of each."""

    MACHINES = ("db-1", "db-2", "db-3", "etcd-1", "etcd-2", "etcd-3")
    urls = "db-1,db-2,db-3"

    def configure(self):
        self.hosts.run("db-1", "mkdir /mnt/backup/wal")
        for machine in (*self.MACHINES[:3], *self.BALANCERS):
            self.hosts.run(machine, manual.block(PATRONI, "tcp_retries2"))
        for machine in self.MACHINES[3:]:
            self.start(machine)
        self.start("db-1")
        self.wait(lambda: self.is_primary("db-1"), "Patroni creates the cluster")
        self.start("db-2")
        self.start("db-3")
        self.wait_for_standbys()

    def start(self, machine):
        if machine.startswith("etcd"):
            members = ",".join(f"{name}=http://{name}:2380" for name in self.MACHINES[3:])
            command = (
                f"etcd --name {machine} --data-dir /var/lib/etcd --initial-cluster {members} "
                f"--listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://{machine}:2380 "
                f"--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{machine}:2379"
            )
        else:
            settings = manual.block(PATRONI, "synchronous_mode_strict").replace("db-1", machine)
            settings = settings.replace("/usr/lib/postgresql/15/bin", str(self.hosts.postgres_programs))
            folder = self.hosts.folder / machine / "etc/patroni"
            folder.mkdir(exist_ok=True)
            (folder / "config.yml").write_text(settings.replace("PASSWORD", "secret"))
            # Patroni looks for PostgreSQL's process in /proc, and Debian's PostgreSQL puts its socket below /run.
            mounts = "mount -t proc proc /proc; mount -t tmpfs run /run; mkdir /run/postgresql"
            command = f"unshare --mount sh -ec '{mounts}; exec as-postgres /usr/bin/patroni /etc/patroni/config.yml'"
        self.hosts.run(machine, f"{command} </dev/null >>/var/lib/{machine}.log 2>&1 &")

    def wait_for_standbys(self):
        """Returns the synchronous one of the two. Patroni promotes it only once etcd has its name too."""
        self.wait(lambda: sorted(self.standbys().values()) == ["async", "sync"], "both standbys follow the primary")
        standby = next(name for name, state in self.standbys().items() if state == "sync")
        self.wait(lambda: call("GET", f"http://{standby}:8008/synchronous").status == 200, f"etcd names {standby}")
        return standby

    def switch_over(self, candidate):
        command = f"patronictl -c /etc/patroni/config.yml switchover --force --candidate {candidate}"
        self.hosts.run(candidate, command)

    def wait_for_promotion(self, server):
        """Returns when the server commits, for which it needs a standby of its own."""
        self.wait(lambda: self.is_primary(server), f"Patroni promotes {server}")
        self.primary = server
        self.execute("postgres", "DROP TABLE IF EXISTS probe; CREATE TABLE probe ()")


class BalancedPatroni(Patroni):
    """The same behind HAProxy."""

    BALANCERS = ("db-lb",)
    urls = "db-lb"

    def configure(self):
        super().configure()
        self.hosts.alias("db", "db-lb")
        self.hosts.start_haproxy("db-lb", manual.block(PATRONI, "httpchk"))
        self.wait(lambda: self.is_primary("db-lb"), "HAProxy finds the primary")
