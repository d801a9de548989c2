"""A session may be with a server that takes no writes: it must not stay, and who asks must hear of it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from branch_process import Answer, BranchService, Database, exchange
from movable_address import MovableAddress
from postgres import UNSYNCED, PostgresCluster
from stack import wait_until
from standby import Standby

NOT_NOW = (500, 503)  # the coordinator asks again
INSERT = "INSERT INTO item VALUES ('a', 1)"
STYLES = ("prepared", "reservation")
READ_ONLY = "the database takes no writes: a standby, or a primary that is set to read-only"


@pytest.fixture
def primary() -> Iterator[PostgresCluster]:
    with PostgresCluster(settings=UNSYNCED) as primary:
        yield primary


@pytest.fixture
def standby(primary: PostgresCluster) -> Iterator[Standby]:
    with Standby(primary) as standby:
        # What is committed can be read there.
        primary.reload(synchronous_standby_names=Standby.NAME, synchronous_commit="remote_apply")
        yield standby


@pytest.fixture
def address(primary: PostgresCluster) -> Iterator[MovableAddress]:
    with MovableAddress(primary.port) as address:
        yield address


@pytest.fixture
def start(primary: PostgresCluster, standby: Standby) -> Iterator[Callable[..., BranchService]]:
    """Starts services on a database that both servers have; `where` is the authority of its URL."""
    database = Database(primary)

    def start(where: str, **options: object) -> BranchService:
        return database.service(url=f"postgresql://{primary.user}@{where}/{database.name}", **options)

    yield start
    for service in database.services:
        service.stop()


def readiness(service: BranchService) -> Answer:
    return exchange(service.port, "GET", "/readyz")


def alarms(service: BranchService) -> list[str]:
    prefix = "alarm store_problem: "
    return [line.removeprefix(prefix).rstrip() for line in service.lines if line.startswith(prefix)]


@pytest.mark.parametrize("style", STYLES)
def test_address_leads_to_the_standby_for_a_moment(
    start: Callable[..., BranchService], address: MovableAddress, standby: Standby, style: str
) -> None:
    service = start(f"127.0.0.1:{address.port}", style=style, interval_ms=100)
    assert readiness(service).status == 200
    address.point_to(standby.port)
    address.cut()
    assert service.prepare("x", INSERT).status in NOT_NOW
    answer = readiness(service)
    assert (answer.status, answer.body["title"]) == (503, READ_ONLY)
    wait_until(lambda: alarms(service).count(READ_ONLY) == 1, "an alarm")
    # The connections that are there stay with the standby.
    address.point_to(standby.primary.port)
    assert service.until_done(lambda: service.prepare("x", INSERT)).vote == "yes"
    assert service.until_done(lambda: service.commit("x")).status == 200
    assert readiness(service).status == 200
    assert alarms(service).count(READ_ONLY) == 1


@pytest.mark.parametrize("old_primary", ["dies", "becomes a standby"])
def test_standby_takes_over(
    start: Callable[..., BranchService], address: MovableAddress, primary: PostgresCluster, standby: Standby,
    pool: ThreadPoolExecutor, old_primary: str
) -> None:
    """The address follows late; until then the pool's sessions are with the old primary, or with none."""
    service = start(f"127.0.0.1:{address.port}")
    branches = [f"x{number}" for number in range(8)]
    assert [answer.vote for answer in pool.map(lambda xid: service.prepare(xid, INSERT), branches)] == ["yes"] * 8
    if old_primary == "dies":
        primary.kill()
    else:
        primary.stop()
        (primary.data / "standby.signal").touch()
        primary.start()
    assert {answer.status for answer in pool.map(service.commit, branches)} <= set(NOT_NOW)
    standby.promote()
    address.point_to(standby.port)
    for xid in branches:
        assert service.until_done(lambda xid=xid: service.commit(xid)).status == 200
    assert service.until_done(lambda: service.prepare("y", INSERT)).vote == "yes"
    assert readiness(service).status == 200
    database = service.url.rsplit("/", 1)[1]
    assert standby.execute(database, "SELECT count(*) FROM item") == [(len(branches),)]


@pytest.mark.parametrize("noticed_by", ["readiness", "work"])
def test_primary_that_is_set_to_read_only_is_left(
    start: Callable[..., BranchService], address: MovableAddress, primary: PostgresCluster, standby: Standby,
    noticed_by: str
) -> None:
    """Its sessions go on and would last. Readiness must find the way alone: who is not ready gets no work."""
    service = start(f"127.0.0.1:{address.port}")

    def status() -> int:
        return (readiness(service) if noticed_by == "readiness" else service.prepare("x", INSERT)).status

    assert status() == 200
    primary.reload(default_transaction_read_only="on")
    wait_until(lambda: status() in NOT_NOW, "the sessions to be read-only")
    standby.promote()
    address.point_to(standby.port)
    wait_until(lambda: status() == 200, "sessions with the new primary")


@pytest.mark.parametrize("form", ["URL", "keywords"])
def test_writable_one_of_several_hosts_is_found(
    start: Callable[..., BranchService], primary: PostgresCluster, standby: Standby, form: str
) -> None:
    service = start(f"127.0.0.1:{standby.port},127.0.0.1:{primary.port}")
    if form == "keywords":
        service.stop()
        service.url = (f"host=127.0.0.1,127.0.0.1 port={standby.port},{primary.port} user={primary.user} "
                       f"dbname={service.url.rsplit('/', 1)[1]}")
        service.start()
    assert service.prepare("x", INSERT).vote == "yes"
    assert readiness(service).status == 200


@pytest.mark.parametrize("style", STYLES)
def test_work_that_forbids_itself_writes_is_refused(database: Database, style: str) -> None:
    """The same SQLSTATE from a server that takes writes: the branch fails, and not the connection."""
    service = database.service(style=style, connections=1)
    answer = service.prepare("x", "SET TRANSACTION READ ONLY", INSERT)
    assert (answer.vote, answer.reason.split(":")[0]) == ("no", "SQLSTATE 25006")
    assert service.prepare("y", INSERT).vote == "yes"
