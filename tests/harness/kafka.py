"""A throw-away Kafka broker (KRaft) for tests, and others that join it.

What: fetches the broker's jars by Maven into a cache on first use, formats a storage directory and runs kafka.Kafka with
a small heap on ports chosen by the system. It can be stopped, killed the hard way and started again on the same port and
data, and it is removed with close(). CONCORDAT_KAFKA names another version of the broker.

    with KafkaBroker() as broker:
        broker.bootstrap                      # 127.0.0.1:PORT
        broker.kill(); broker.start()         # recovery from its log

Threads: one owner. Failures raise KafkaFailure with the broker's log in the message.
"""

import base64
import fcntl
import os
import shutil
import signal
import socket
import struct
import subprocess
import tarfile
import tempfile
import uuid
from pathlib import Path

from ports import free_ports
from process_watch import Watch, poll

START_SECONDS = 240  # a broker takes two; many at once on a busy machine take their time
STOP_SECONDS = 30
FETCH_ATTEMPTS = 3  # as for the other packages, see scripts/setup
# Requests of Kafka's protocol.
METADATA, API_VERSIONS, ALTER_PARTITION_REASSIGNMENTS, LIST_PARTITION_REASSIGNMENTS, ALTER_CLIENT_QUOTAS = 3, 18, 45, 46, 49
SOURCE = Path(__file__).resolve().parents[2]

VERSION = os.environ.get("CONCORDAT_KAFKA", "4.4.0")
KAFKA_3 = "3.9.1"  # for one smoke test
# All clones of a user share it.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat"

POM = """<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>concordat.tests</groupId>
  <artifactId>kafka-broker</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>{version}</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-reload4j</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
"""

LOG4J = """log4j.rootLogger=WARN, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
"""


class KafkaFailure(Exception):
    """The broker could not be fetched, started or stopped; the message carries its log."""


def jars_are_here(version=VERSION):
    """The jars were fetched before: a broker starts without the network."""
    stamp = CACHE / f"kafka-{version}" / ".complete"
    return stamp.exists() and stamp.read_text(encoding="utf-8") == POM.format(version=version)


def broker_jars(version=VERSION):
    """The folder with the broker's jars; fetched on first use, by one process at a time."""
    home, pom = CACHE / f"kafka-{version}", POM.format(version=version)
    home.mkdir(parents=True, exist_ok=True)
    with open(home / ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        stamp = home / ".complete"
        if jars_are_here(version):
            return home / "lib"
        shutil.rmtree(home / "lib", ignore_errors=True)
        (home / "pom.xml").write_text(pom, encoding="utf-8")
        for attempt in range(FETCH_ATTEMPTS):
            fetched = subprocess.run(
                ["mvn", "-q", "-B", "-f", str(home / "pom.xml"), "dependency:copy-dependencies",
                 f"-DoutputDirectory={home / 'lib'}"],
                capture_output=True, text=True, check=False, timeout=300)
            if fetched.returncode == 0:
                break
            if attempt == FETCH_ATTEMPTS - 1:
                raise KafkaFailure(f"the broker could not be fetched by Maven:\n{fetched.stdout}{fetched.stderr}")
        stamp.write_text(pom, encoding="utf-8")
        return home / "lib"


def class_archive(jars):
    """The broker's classes as the JVM keeps them in memory: a start takes a third of the time. Made on first use."""
    java = Path(shutil.which("java")).resolve()
    archive = jars.parent / f"broker-{java.stat().st_mtime_ns}.jsa"  # another JVM does not take it
    with open(jars.parent / ".archive-lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not archive.exists():
            fresh = archive.with_suffix(".new")
            with KafkaBroker(jvm_options=[f"-XX:ArchiveClassesAtExit={fresh}"]) as broker:
                broker.stop(START_SECONDS)  # the JVM writes the archive now
            fresh.rename(archive)
    return archive


def new_id():
    return base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")


class KafkaBroker:
    """One broker. Usable as a context manager; close() stops it and removes its directory."""

    def __init__(self, properties=None, sasl_users=None, start=True, measured=False, jvm_options=None, joins=None,
                 system_properties=None, version=VERSION, tls=None, place=None):
        """`sasl_users`: name → password; clients must then use SASL/PLAIN. `measured`: slow to start, fast in the end.

        `system_properties`: those of the JVM, for what is no setting of the broker.
        `tls`: the TlsListeners of kafka_tls.py.
        `joins`: the first broker of the cluster, which stays its only controller; this one has the node id 2.
        `place`: another node id, and the address to listen on.
        """
        self.jars = broker_jars(version)
        node_id, self.host = place or (1 if joins is None else 2, "127.0.0.1")
        if jvm_options is None:
            # Another version starts only once, so an archive of its classes would cost more than it saves.
            jvm_options = [f"-XX:SharedArchiveFile={class_archive(self.jars)}"] if version == VERSION else []
        # Most code runs only during the start, a third of which would be spent compiling it.
        compiler = [] if measured else ["-XX:TieredStopAtLevel=1", "-XX:CompileThresholdScaling=2"]
        memory = [] if measured else ["-Xmn32m", "-XX:+UseTransparentHugePages"]  # fewer page faults
        self.jvm_options = [*compiler, *memory, *jvm_options,
                            *(f"-D{name}={value}" for name, value in (system_properties or {}).items())]
        self.directory = Path(tempfile.mkdtemp(prefix="concordat-kafka-"))
        self.log = self.directory / "broker.log"
        self.port, self.controller_port = free_ports(2)
        self.cluster_id = new_id()
        self.watch = Watch(f"Kafka on port {self.port}", self.log_since)
        self.process = None
        self.tls = tls
        properties = dict(properties or {})
        if joins is not None:
            self.cluster_id = joins.cluster_id
            properties.update({
                "process.roles": "broker", "node.id": node_id,
                "controller.quorum.voters": f"1@{joins.host}:{joins.controller_port}",
                "listeners": f"CLIENT://{self.host}:{self.port}"})
        self._write_configuration(properties, sasl_users)
        try:
            self._format(Path(properties.get("log.dirs", self.directory / "data")), node_id)
            if start:
                self.start()
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    @property
    def bootstrap(self):
        return f"{self.host}:{self.port}"

    # -------------------------------------------------------------- life cycle

    def start(self):
        """Starts the broker and returns when it takes connections and has finished its recovery."""
        marker = self._log_size()
        with open(self.log, "ab") as log:
            self.process = self.watch.popen(
                self._command("kafka.Kafka", str(self.directory / "server.properties")),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, start_new_session=True)
        if not poll(self._answers, START_SECONDS, first_pause=0.05):
            raise KafkaFailure(f"the broker did not start in {START_SECONDS} s:\n{self.log_since(marker)}")

    def stop(self, seconds=STOP_SECONDS):
        """Orderly stop."""
        if self.process is None:
            return
        self.process.terminate()
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process = None

    def kill(self):
        """kill -9."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def pause(self):
        """SIGSTOP: connections stay open and nothing answers."""
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def limit_producer(self, client_id, bytes_per_second):
        """Sets a quota for this client id, with an AlterClientQuotas request. The broker's jars have no tool for it."""
        def text(value):
            return struct.pack(">h", len(value)) + value.encode()

        one = struct.pack(">i", 1)  # the length of an array
        entity = one + text("client-id") + text(client_id)
        change = one + text("producer_byte_rate") + struct.pack(">d?", bytes_per_second, False)
        reply = self._ask(ALTER_CLIENT_QUOTAS, one + entity + change + b"\0", START_SECONDS)
        _correlation, _throttle, _entries, error = struct.unpack_from(">iiih", reply)
        if error:
            raise KafkaFailure(f"the broker refused the quota: {reply!r}")

    def reassign(self, topic: str, replicas: list[int]) -> None:
        """Moves partition 0 to these brokers, as kafka-reassign-partitions.sh does, and waits until it has moved.

        Kafka never finishes a reassignment that removes a replica which an earlier one is still adding.
        """
        # In this request a length is one byte and counts one more, and each structure ends with a zero.
        partition = struct.pack(f">iB{len(replicas)}iB", 0, len(replicas) + 1, *replicas, 0)
        entry = bytes([len(topic) + 1]) + topic.encode() + b"\2" + partition + b"\0"
        body = b"\0" + struct.pack(">i", 60_000) + b"\2" + entry + b"\0"
        reply = self._ask(ALTER_PARTITION_REASSIGNMENTS, body, START_SECONDS)
        if not reply.endswith(topic.encode() + b"\2" + bytes(10)):  # partition 0, without an error or a message
            raise KafkaFailure(f"the broker refused the reassignment: {reply!r}")
        of_all_topics = b"\0" + struct.pack(">i", 60_000) + b"\0\0"
        nothing_moves = bytes(2) + b"\0\1\0"  # no error, no message, no topics
        if not poll(lambda: self._ask(LIST_PARTITION_REASSIGNMENTS, of_all_topics, START_SECONDS).endswith(nothing_moves), START_SECONDS):
            raise KafkaFailure(f"the reassignment of {topic} has not ended:\n{self.log_since()}")

    def listed_brokers(self) -> int:
        """How many brokers the metadata shows."""
        no_topics = struct.pack(">i?", 0, False)
        _correlation, _throttle, count = struct.unpack_from(">iii", self._ask(METADATA, no_topics, START_SECONDS, 4))
        return count

    def close(self):
        if self.process is not None:
            self.process.send_signal(signal.SIGCONT)
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def log_since(self, offset=0):
        try:
            with open(self.log, "rb") as log:
                log.seek(offset)
                return log.read()[-8000:].decode(errors="replace")
        except FileNotFoundError:
            return ""

    # -------------------------------------------------------------- details

    def _format(self, data, node_id):
        """Kafka's own tool works once for each version; the others get what it left, under names of their own."""
        kept = self.jars.parent / "formatted.tar"
        if self.tls or not kept.exists():
            # In one word with its option: one id in 64 begins with a dash.
            self._java("kafka.tools.StorageTool", "format", "--ignore-formatted", f"--cluster-id={self.cluster_id}",
                       "-c", str(self.directory / "server.properties"), *(self.tls.format_options if self.tls else ()))
            if self.tls:
                return  # other brokers must not inherit its users
            fresh = kept.with_suffix(f".{self.directory.name}")
            with tarfile.open(fresh, "w") as archive:
                archive.add(data, ".")
            fresh.rename(kept)
            return
        data.mkdir(parents=True, exist_ok=True)
        if node_id == 1:  # the others get the cluster's metadata from the controller
            subprocess.run(["tar", "-xf", kept, "-C", data], check=True)
        (data / "meta.properties").write_text(
            f"version=1\nnode.id={node_id}\ncluster.id={self.cluster_id}\ndirectory.id={new_id()}\n", encoding="utf-8")

    def _write_configuration(self, properties, sasl_users):
        protocol = "SASL_PLAINTEXT" if sasl_users else "PLAINTEXT"
        values = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.quorum.voters": f"1@{self.host}:{self.controller_port}",
            "listeners": f"CLIENT://{self.host}:{self.port},CONTROLLER://{self.host}:{self.controller_port}",
            "advertised.listeners": f"CLIENT://{self.host}:{self.port}",
            "listener.security.protocol.map": f"CLIENT:{protocol},CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "CLIENT",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": str(self.directory / "data"),
            "num.partitions": "4",
            "auto.create.topics.enable": "false",
            "offsets.topic.replication.factor": "1",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "transaction.state.log.num.partitions": "1",
            "group.initial.rebalance.delay.ms": "0",
            "log.cleaner.dedupe.buffer.size": "2097152",
            "log.segment.bytes": "104857600",
            "num.network.threads": "2",
            "num.io.threads": "2",
            "background.threads": "2",
            "controlled.shutdown.enable": "false",
            "metadata.max.idle.interval.ms": "0",  # else an idle broker writes twice a second
            "metrics.jmx.exclude": ".*",
            "metric.reporters": "",
        }
        if sasl_users:
            users = " ".join(f'user_{name}="{password}"' for name, password in sasl_users.items())
            name, password = next(iter(sasl_users.items()))
            values["sasl.enabled.mechanisms"] = "PLAIN"
            values["sasl.mechanism.inter.broker.protocol"] = "PLAIN"
            values["listener.name.client.plain.sasl.jaas.config"] = (
                "org.apache.kafka.common.security.plain.PlainLoginModule required "
                f'username="{name}" password="{password}" {users};')
        values.update(properties)
        if self.tls:
            self.tls.add_to(values)
        text = "".join(f"{name}={value}\n" for name, value in values.items())
        (self.directory / "server.properties").write_text(text, encoding="utf-8")
        (self.directory / "log4j.properties").write_text(LOG4J, encoding="utf-8")

    def _command(self, main_class, *arguments):
        return ["java", "-Xms256m", "-Xmx384m", "-XX:+UseSerialGC", *self.jvm_options,
                f"-Dlog4j.configuration=file:{self.directory / 'log4j.properties'}",
                "-Dlog4j2.statusLoggerLevel=OFF",  # Kafka 4 also loads Log4j 2, which complains about that file
                "-cp", f"{self.jars}/*", main_class, *arguments]

    def _java(self, main_class, *arguments):
        done = subprocess.run(self._command(main_class, *arguments), capture_output=True, text=True,
                              check=False, timeout=START_SECONDS)
        if done.returncode != 0:
            raise KafkaFailure(f"{main_class} failed:\n{done.stdout}{done.stderr}")

    def _ask(self, api_key, body, seconds, version=0):
        """Sends a request. Returns the reply, which is empty if the broker closes the connection."""
        request = struct.pack(">hhih", api_key, version, 1, 2) + b"hi" + body
        with socket.create_connection((self.host, self.port), seconds) as connection, connection.makefile("rb") as reply:
            connection.sendall(struct.pack(">i", len(request)) + request)
            return reply.read(int.from_bytes(reply.read(4), "big"))

    def _answers(self):
        """An ApiVersions request: the broker answers it only when it is through with its recovery."""
        try:
            return bool(self._ask(API_VERSIONS, b"", seconds=2))
        except OSError:
            return False

    def _log_size(self):
        return self.log.stat().st_size if self.log.exists() else 0
