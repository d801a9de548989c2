"""A database has gone back in time. Old branches keep their outcome, and a repeated commit shows what is lost."""

import time

import pytest
from partners import Request
from stack import Cluster, call, register_participant, wait_until
from stage import new_id
from stub import Stub
from test_branches import reservation

pytestmark = pytest.mark.timeout(func_only=True)
AGE = "Concordat-Branch-Age"
DAY = 86_400
UNDECIDED = (202, {"outcome": "undecided"})


def committed_peer(request):
    if request.method == "GET":
        return 200, {"state": "committed"}
    return 200, {"status": 200, "granted": False, "promised": {"round": 0, "proposer": 0}, "outcome": "committed"}


def context(store, url, protocol):
    """The members of a prepare whose coordinator and whose other participant are both at the URL."""
    peers = [{"branch": one, "participant": "p", "base_url": base} for one, base in enumerate((store.url, url))]
    quorum = {"quorum": 2, "coordinator_is_acceptor": True} if protocol == "3pc" else {}
    return {"protocol": protocol, "coordinators": [url], "participants": peers, **quorum}


@pytest.mark.sample("databases")
def test_an_inquiry_tells_the_age_of_its_branch(play):
    """The group has forgotten the transaction as soon as the branch is a second old."""

    @play
    def _(store):
        prefix, start, excesses = new_id(), time.monotonic(), []

        def respond(*parts):
            request = Request(*parts)
            if request.path.startswith("/v1/branches/"):
                return committed_peer(request)
            age = int(request.headers[AGE])
            excesses.append(age - (time.monotonic() - start))
            return (404, {"code": "transaction-not-found"}) if age >= 1 else UNDECIDED

        with Stub(respond) as stub:
            for protocol in ("2pc", "3pc"):
                store.prepare(prefix + protocol, ["insert", prefix + protocol], **context(store, stub.url, protocol))
            wait_until(lambda: len(store.items(prefix)) == 2, "the branches take the outcome of their peer")
        assert max(excesses) <= 1


@pytest.fixture
def forgetful_node(peer, tmp_path):
    """The URL of a node that has committed and forgotten the transactions `old-2pc` and `old-3pc`."""
    settings = {"transactions.finished_retained": "1", "transactions.remembered": "2", "log.fsync": "false"}
    with Cluster(1, tmp_path, settings) as cluster:
        cluster.start()
        register_participant(cluster, "peer", peer.url)
        transactions = f"{cluster.urls[0]}/v1/transactions/"
        body = {"branches": [{"participant": "peer", "payload": {}}] * 2, "wait_for": "completion", "timeout": "5m"}

        def commit(xid):
            wait_until(lambda: call("PUT", transactions + xid, body).member("state") == "committed", "the commit")

        def has_forgotten():
            commit(new_id())
            return call("GET", transactions + "old-3pc").status == 404

        commit("old-2pc")
        commit("old-3pc")
        wait_until(has_forgotten, "the node forgets")
        cluster.nodes[0].kill()  # a leader also keeps recent transactions in its memory
        cluster.start()
        yield cluster.urls[0]


def backdate_reservation(store, xid):
    table, column = ("branch", "created_at") if store.kind == "postgresql" else ("reservation", "changed_at")
    store.sql(f"UPDATE concordat_{table} SET {column} = {column} - INTERVAL '1' DAY WHERE xid = '{xid}'")


@pytest.mark.sample("databases")
def test_a_forgotten_commit_is_not_rolled_back(play, forgetful_node):
    """Reservations of yesterday come back. Their peer is busy until the node has had its chance to abort them."""
    last_request = {"old-2pc": "/v1/inquiry/old-2pc", "old-3pc": "/v1/transactions/old-3pc/ballots/promise"}
    # Under any other stamp the node would answer 404, whatever the age.
    stamp = call("GET", f"{forgetful_node}/v1/cluster").json["stamp"]

    @play
    def _(store):
        answers = {}  # the node's last, by the path of the request

        def respond(*parts):
            request = Request(*parts)
            if request.path.startswith("/v1/branches/"):
                return committed_peer(request) if last_request[request.path.split("/")[3]] in answers else (503, {})
            if int(request.headers.get(AGE, DAY)) < DAY:  # the scene has not backdated the branch yet
                return UNDECIDED
            answers[request.path] = request.send_to(f"{forgetful_node}/v1/g/{stamp}")
            return answers[request.path]

        with Stub(respond) as stub:
            for protocol in ("2pc", "3pc"):
                xid = f"old-{protocol}"
                store.until_answered("prepare", xid, **reservation(store, xid), **context(store, stub.url, protocol))
                backdate_reservation(store, xid)
            wait_until(lambda: len(store.notes("old-")) == 4, "recovery ends both reservations")
        assert {status for status, *_ in answers.values()} == {404}, answers
        assert store.notes("old-") == ["2pcconfirm", "2pcreserve", "3pcconfirm", "3pcreserve"]

    for xid in ("old-2pc", "old-3pc"):
        assert call("GET", f"{forgetful_node}/v1/transactions/{xid}").status == 404


def commit_each_kind(store, prefix):
    """Returns the participant of each xid. Every function that runs leaves a note."""
    seats = f"{store.participant}-seats"
    voter = store.participant if store.prepares else seats

    def note(kind):
        return ["sql", f"INSERT INTO note VALUES ('{prefix}{kind}')"]

    store.prepare(prefix + "2pc", note("2pc"))
    store.prepare(prefix + "3pc", note("3pc"), protocol="3pc", quorum=1)
    store.end("pre-commit", prefix + "3pc", protocol="3pc")
    store.until_answered("prepare", prefix + "hold", **reservation(store, prefix + "hold"))
    voters = {"2pc": voter, "3pc": voter, "hold": seats}
    if store.joins:
        store.group.in_one_phase.add(prefix + "joined")  # before its vote the part names no coordinators either
        store.dialect.prepare_joined(prefix + "joined", voter, note("joined")[1])
        store.until_answered("prepare", prefix + "joined", joined=True)
        voters["joined"] = voter
    for kind, participant in voters.items():
        store.end("commit", prefix + kind, participant=participant)
    store.work("commit-one-phase", prefix + "alone", note("alone"))
    store.work("commit-one-phase", prefix + "step", note("step"), ["describe"], headers={"Concordat-Results": "1"})
    store.until_answered("commit-one-phase", prefix + "seat", **reservation(store, prefix + "seat"))
    kinds = voters | {"alone": store.participant, "step": store.participant, "seat": seats}
    return {prefix + kind: participant for kind, participant in kinds.items()}


def probe(store, xid, participant):
    """Sends the two calls of a recheck. Returns the outcome of `learn`, and the status and outcome of `commit`."""
    members = {"participant": participant, "epoch": 9, "attempt": 2**31 - 1}
    learnt, repeated = (store.until_answered(operation, xid, **members) for operation in ("learn", "commit"))
    return learnt.member("outcome"), repeated.status, repeated.member("outcome")


def lose(store, prefix):
    for table in ("outcome", "branch") if store.kind == "postgresql" else ("outcome", "branch", "reservation"):
        store.sql(f"DELETE FROM concordat_{table} WHERE left(xid, {len(prefix)}) = '{prefix}'")


@pytest.mark.sample("databases")
def test_a_repeated_commit_tells_whether_the_database_has_the_branch(play):
    @play
    def _(store):
        prefix = new_id()
        branches = commit_each_kind(store, prefix)
        notes = store.notes(prefix)

        def recheck():
            answers = {probe(store, xid, participant) for xid, participant in branches.items()}
            alarms = store.sql(f"SELECT kind FROM concordat_alarm WHERE left(xid, {len(prefix)}) = '{prefix}'")
            return answers, list(alarms)

        assert recheck() == ({("committed", 200, "committed")}, [])
        lose(store, prefix)
        assert recheck() == ({(None, 409, None)}, [("prepared_branch_lost",)] * len(branches))
        assert store.notes(prefix) == notes


@pytest.mark.sample("databases")
def test_a_branch_without_an_outcome_raises_the_alarm(play):
    @play
    def _(store):
        members = reservation(store, xid := new_id())
        store.until_answered("prepare", xid, **members)
        backdate_reservation(store, xid)

        def has_alarm():
            return any("in_doubt_too_long" in line and xid in line for line in store.service.log_text().splitlines())

        wait_until(has_alarm, "the service logs the alarm")
        store.end("abort", xid, participant=members["participant"])


@pytest.mark.sample("databases")
def test_the_alarm_names_the_peers_that_do_not_answer(play, nobody):
    """The group has lost the transaction. One peer is in doubt too, one is down, and a gateway refuses for one."""

    @play
    def _(store):
        members = reservation(store, xid := new_id())

        def alarms():
            return [one for one in store.service.log_text().splitlines() if "in_doubt_too_long" in one and xid in one]

        with (
            Stub(lambda *_: (404, {"code": "transaction-not-found"})) as group,
            Stub(lambda *_: (200, {"status": 200, "state": "prepared"})) as in_doubt,
            Stub(lambda *_: (403, {})) as gateway,
        ):
            urls = (store.url, in_doubt.url, nobody, gateway.url)
            peers = [{"branch": one, "participant": "p", "base_url": url} for one, url in enumerate(urls)]
            store.until_answered("prepare", xid, **members, coordinators=[group.url], participants=peers)
            backdate_reservation(store, xid)
            alarm = wait_until(alarms, "the service logs the alarm")[0]
        store.end("abort", xid, participant=members["participant"])
        assert [url for url in urls[1:] if url in alarm] == [nobody, gateway.url], alarm
