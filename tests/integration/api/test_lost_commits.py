"""A participant's database goes back: how far a recheck reaches, which losses matter, elections, and repairs."""

import subprocess
from contextlib import ExitStack

import pytest
from api_client import Api, transaction
from fake_participant import PROBE
from stack import Cluster, metric, program, register_participant, wait_until
from stub import Stub

OK, LOST, USAGE, CONFLICT, UNKNOWN = 0, 1, 2, 5, 6
CONSENT = ("--yes", "--reason", "booked again")
UNDO = 32768  # the number of the first step's undo


class Database(Stub):
    """A participant that keeps outcomes. It refuses the steps whose payload is "no"."""

    def __init__(self, name):
        super().__init__(self.respond)
        self.name = name
        self.outcomes = {}  # by xid and branch
        self.alarms = []
        self.answers_probes = True
        self.loses_votes = False
        self.conflicts = set()  # the branches that are refused, and may run again

    def respond(self, _method, path, _headers, body):
        *_, xid, branch, operation = path.split("/")
        key = xid, int(branch)
        known = self.outcomes.get(key)
        if body["attempt"] == PROBE and not self.answers_probes:
            return 503, {"status": 503, "reason": "starting"}
        if operation == "prepare":
            self.outcomes[key] = None if self.loses_votes else "prepared"
            return 200, {"status": 200, "vote": "yes"}
        if operation == "learn":
            return 200, {"status": 200} | ({"outcome": known} if known in ("committed", "aborted") else {})
        if operation == "commit" and known not in ("prepared", "committed"):
            self.alarms.append(key)
            return 409, {"status": 409, "reason": "the prepared transaction is lost"}
        is_refused = operation == "seal" or body.get("payload") == "no" or key[1] in self.conflicts
        outcome = self.outcomes[key] = "aborted" if is_refused and known != "committed" else "committed"
        return 200, {"status": 200, "outcome": outcome} | ({"reason": "no"} if outcome == "aborted" else {})

    def lose(self, *xids):
        self.outcomes = {key: outcome for key, outcome in self.outcomes.items() if key[0] not in xids}


class Shop:
    def __init__(self, stack, cluster, specification):
        self.cluster, self.specification = cluster, specification
        cluster.start()
        self.stock, self.bank = (stack.enter_context(Database(name)) for name in ("stock", "bank"))
        for database in (self.stock, self.bank):
            register_participant(cluster, database.name, database.url)

    @property
    def api(self):
        return Api(self.cluster.wait_for_leader().url, self.specification)

    def command(self, *words):
        return [program("concordat"), "--server", ",".join(self.cluster.urls), "participant", *words]

    def run(self, *words, status=OK):
        done = subprocess.run(self.command(*words), capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def commit(self, database, *xids):
        for xid in xids:
            body = transaction(database, self.bank, wait_for="completion")
            assert self.api("PUT", f"/v1/transactions/{xid}", body).member("state") == "committed"

    def abort_saga(self, xid, undo):
        """Its first step is done at the stock, and undone."""
        steps = [
            {"name": "take", "participant": "stock", "payload": 1, "compensation": undo},
            {"name": "pay", "participant": "bank", "payload": "no", "compensation": {}},
        ]
        body = {"protocol": "saga", "steps": steps, "wait_for": "completion"}
        assert self.api("PUT", f"/v1/transactions/{xid}", body).member("state") == "aborted"

    def listed(self, name):
        lost = self.api("GET", f"/v1/participants/{name}/recheck").member("lost")
        return sorted((one["xid"], one["branch"]) for one in lost)


@pytest.fixture
def make_shop(tmp_path, specification):
    with ExitStack() as stack:
        yield lambda nodes=1, settings=None: Shop(
            stack, stack.enter_context(Cluster(nodes, tmp_path, settings)), specification
        )


def test_only_a_recheck_that_reaches_back_is_a_success(make_shop):
    """With five commits lost and their records forgotten, it said "lost 0 of 0" and exited with 0."""
    shop = make_shop(settings={"transactions.finished_retained": "3"})
    register_participant(shop.cluster, "idle", shop.stock.url)
    lost = [f"lost-{n}" for n in range(5)]
    assert shop.api("GET", "/v1/participants").member("recheck_is_short") is False
    shop.commit(shop.stock, *lost)
    shop.commit(shop.bank, "a", "b", "c")
    assert shop.api("GET", "/v1/participants").member("recheck_is_short") is True
    assert "lost 0 of 0" in shop.run("recheck", "idle").stderr
    shop.run("recheck", "stock")

    shop.stock.lose(*lost)
    told = shop.run("recheck", "stock", status=UNKNOWN).stderr
    assert "older commits may be lost" in told
    assert shop.api("GET", "/v1/participants").member("recheck_since") in told
    shop.commit(shop.stock, "after-the-restore")  # the database has it, which proves nothing
    shop.run("recheck", "stock", status=UNKNOWN)
    assert shop.api("GET", "/v1/participants/stock/recheck").member("reaches_back") is False

    shop.bank.lose("after-the-restore")
    shop.run("recheck", "bank", status=LOST)


def test_the_forgotten_commit_that_is_asked_for_is_the_last_one_decided(make_shop):
    shop = make_shop(settings={"transactions.finished_retained": "3"})
    shop.api("PUT", "/v1/transactions/slow", {"mode": "interactive"})
    for name in ("stock", "bank"):
        assert shop.api("POST", "/v1/transactions/slow/branches", {"participant": name, "payload": 1}).status == 201
    shop.commit(shop.stock, "quick", "quicker")
    shop.commit(shop.bank, "a")
    assert shop.api("POST", "/v1/transactions/slow/commit", {"wait_for": "completion"}).member("state") == "committed"
    shop.commit(shop.bank, "b", "c", "d")
    shop.stock.lose("slow")
    shop.run("recheck", "stock", status=UNKNOWN)
    assert shop.listed("stock") == [("slow", 0)]


def test_a_group_that_is_restored_from_its_disk_still_asks_for_forgotten_commits(make_shop):
    shop = make_shop(settings={"transactions.finished_retained": "3"})
    shop.commit(shop.stock, "lost")
    shop.commit(shop.bank, "a", "b", "c", "d")
    [node] = shop.cluster.nodes
    node.kill()
    shop.stock.lose("lost")
    subprocess.run([*map(str, node.command), "--restore", node.data], capture_output=True, check=True)
    node.start()
    shop.commit(shop.stock, "after-the-restore")
    shop.run("recheck", "stock", status=UNKNOWN)
    assert shop.listed("stock") == [("lost", 0)]


def test_half_of_an_aborted_saga_is_a_loss_and_the_whole_is_none(make_shop):
    shop = make_shop()
    for xid in ("sound", "both-lost", "undo-lost"):
        shop.abort_saga(xid, {})
    for xid in ("step-lost", "refund-lost"):
        shop.abort_saga(xid, {"participant": "bank"})
    shop.stock.conflicts.add(UNDO)
    shop.abort_saga("second-run", {})
    shop.run("recheck", "stock")
    shop.run("recheck", "bank")

    shop.stock.lose("both-lost", "step-lost")
    del shop.stock.outcomes["undo-lost", UNDO]
    del shop.bank.outcomes["refund-lost", UNDO]
    assert "undo of take" in shop.run("recheck", "stock", status=LOST).stdout
    assert shop.listed("stock") == sorted(shop.stock.alarms) == [("step-lost", 0), ("undo-lost", UNDO)]
    shop.run("recheck", "bank", status=LOST)
    assert shop.listed("bank") == [("refund-lost", UNDO)]


def test_the_recheck_its_list_and_the_repairs_outlive_their_leader(make_shop):
    shop = make_shop(3)
    shop.commit(shop.stock, "kept", "one", "two")
    shop.stock.lose("one", "two")
    shop.stock.answers_probes = False
    with subprocess.Popen(shop.command("recheck", "stock"), stdout=subprocess.PIPE, stderr=subprocess.PIPE) as command:
        try:
            assert b"has failed" in command.stderr.readline()
            assert "still runs" in shop.run("repaired", "stock", "--all=2", *CONSENT, status=CONFLICT).stderr
            shop.cluster.wait_for_leader().kill()
            shop.stock.answers_probes = True
            listed, told = command.communicate()
        finally:
            command.kill()
    assert (command.returncode, len(listed.splitlines())) == (LOST, 3), told
    assert [one["action"] for one in shop.api("GET", "/v1/audit").json["actions"]].count("recheck") == 1
    shop.run("repaired", "stock", "one", *CONSENT)

    shop.cluster.close()
    shop.cluster.start()
    assert "lost 1 of 3" in shop.run("recheck", "stock", "--show", status=LOST).stderr
    assert shop.listed("stock") == [("two", 0)]
    assert shop.api("GET", "/v1/participants/stock?health=true").member("health")["lost"] == 1
    wait_until(lambda: metric(shop.api.url, "concordat_lost_commits") == 1, "the new leader raises the alarm")
    assert "has 1 lost commits, not 2" in shop.run("repaired", "stock", "--all=2", *CONSENT, status=CONFLICT).stderr
    recorded = shop.run("repaired", "stock", "--all=1", *CONSENT).stdout
    assert [line.split()[0] for line in recorded.splitlines()] == ["XID", "two"]
    shop.stock.alarms.clear()
    assert "not checked again: 2" in shop.run("recheck", "stock").stderr
    assert not shop.stock.alarms


def test_a_repair_ends_the_transaction_that_blocks_cuts(make_shop):
    shop = make_shop()
    shop.stock.loses_votes = True
    shop.api("PUT", "/v1/transactions/stuck", transaction(shop.bank, shop.stock))
    wait_until(lambda: "is lost" in shop.api("GET", "/v1/transactions/stuck").text, "the commit is refused")
    shop.api.problem("POST", "/v1/cuts", 409, "participant-behind", {"limit": "50ms"})
    for words in (("stock", "other"), ("stock", "stuck", "--branch", "0"), ("bank", "stuck")):
        assert "neither lost nor refused" in shop.run("repaired", *words, *CONSENT, status=CONFLICT).stderr
    for words in (
        CONSENT,
        ("stuck", "--all=1", *CONSENT),
        ("--all=1", "--branch", "1", *CONSENT),
        ("stuck", "--reason=x"),
    ):
        shop.run("repaired", "stock", *words, status=USAGE)
    for body in ({}, {"xid": "a b"}, {"xid": "stuck", "all": True}, {"all": True, "branch": 1}):
        shop.api.problem("POST", "/v1/participants/stock/repairs", 400, "invalid-request", body)

    for _ in range(2):
        shop.run("repaired", "stock", "stuck", "--branch", "1", *CONSENT)
    wait_until(lambda: shop.api("GET", "/v1/transactions/stuck").member("state") == "committed", "it ends")
    assert shop.api("POST", "/v1/cuts", {}).status == 201
    newest = shop.api("GET", "/v1/audit").json["actions"][0]
    assert (newest["action"], newest["reason"]) == ("repaired", "stuck branch 1: booked again")
