"""A group loses its log, moves, or gets a copy. The books of its services must stay equal."""

import shlex
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import manual
import pytest
from stack import SOURCE, Cluster, Program, call, free_ports, program, wait_until

SERVICE = Path(__file__).parent / "programs" / "ledger_service.py"
PAID = {"debit": -10, "credit": 10}
DEBIT, CREDIT = BRANCHES = [{"participant": name, "payload": amount} for name, amount in PAID.items()]
TRANSFER = {"branches": BRANCHES, "timeout": "1m"}
STEPS = [{"name": one["participant"], "compensation": {}, **one} for one in BRANCHES]
ON_HOLD = {"protocol": "saga", "steps": [{"name": "debit", "hold": True, **DEBIT}, STEPS[1]], "timeout": "1m"}
CONFIRMED = ("--yes", "--reason", "restored")


def concordat(node, *words, check=True):
    command = [program("concordat"), "--server", node.url, *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 0 or not check, done.stdout + done.stderr
    return done


def start(node):
    node.start()
    node.wait_until_ready()


class Bank:
    """A node, and services with a ledger each. The transaction of every test has the xid `pay`."""

    def __init__(self, stack, databases, folder):
        self.stack, self.folder, self.state = stack, folder, folder / "state"
        self.unused, self.databases, self.services, self.ports = list(databases), {}, {}, {}
        self.node = self.new_node("first")
        start(self.node)

    def new_node(self, name):
        (self.folder / name).mkdir()
        [node] = self.stack.enter_context(Cluster(1, self.folder / name, {"log.fsync": "false"})).nodes
        # A node tells its URL only if it is a named member.
        node.command += ["--member", node.members[0], "--peer-listen", node.members[0].split(",")[1]]
        return node

    def serve(self, *names, loses=None, moves=False):
        """Starts the services, or restarts them."""
        for name in names:
            if name in self.services:
                self.services[name].kill()
            else:
                self.databases[name] = database = self.unused.pop()
                database.execute("CREATE TABLE ledger (amount integer)")
            if moves or name not in self.ports:
                [self.ports[name]] = free_ports(1)
            command = ["env", f"PYTHONPATH={SOURCE}/participant-sdk/python/src", sys.executable, SERVICE, name]
            command += [self.ports[name], self.databases[name].url, self.node.url, *filter(None, [loses])]
            self.services[name] = Program(name, command, self.folder / f"{name}.log")
            self.stack.callback(self.services[name].kill)
            self.services[name].start()
        for name in names if self.node.is_running() else ():
            self.services[name].wait_for_url(f"{self.node.url}/v1/participants/{name}")

    def ask(self, method="GET", body=None, path="", **headers):
        return call(method, f"{self.node.url}/v1/transactions/pay{path}", body, 90, headers)

    def commit_half(self, body):
        """The credit is booked. The debit stays prepared, and its service is down."""
        self.serve("debit", loses="commit")
        self.serve("credit")
        assert self.ask("PUT", body).member("outcome") == "committed"
        self.wait(lambda: self.books() == {"debit": 0, "credit": 10}, "the credit is booked")
        self.services["debit"].kill()

    def lose_log(self):
        self.node.kill()
        shutil.rmtree(self.node.data)

    def restore(self, node):
        subprocess.run([*node.command, "--restore", self.state], timeout=90, check=True)
        start(node)

    def books(self):
        query = "SELECT coalesce(sum(amount), 0) FROM ledger"
        return {name: database.execute(query)[0][0] for name, database in self.databases.items()}

    def prepared(self):
        return [name for name, database in self.databases.items() if database.prepared()]

    def settled_books(self):
        self.wait(lambda: not self.prepared(), "all branches end")
        assert not any(database.execute("TABLE concordat_alarm") for database in self.databases.values())
        return self.books()

    def waits(self):
        return call("GET", f"{self.node.url}/v1/waits").member("items")

    def expect_waiting_debit(self):
        self.wait(lambda: self.waits() or not self.prepared(), "the debit asks the group")
        assert self.prepared() == ["debit"], self.books()
        [wait] = self.waits()
        assert (wait["xid"], wait["branches"]) == ("pay", [{"participant": "debit", "branch": 0}])
        assert "txn resolve pay" in wait["command"]

    def wait(self, condition, what):
        programs = [self.node, *self.services.values()]
        return wait_until(condition, what, explain=lambda: "\n".join(one.log_tail() for one in programs))


@pytest.fixture
def bank(databases, tmp_path):
    with ExitStack() as stack:
        yield Bank(stack, databases, tmp_path)


@pytest.mark.parametrize(("volume", "remedy"), [("empty", "peer"), ("old", "peer"), ("old", "operator")])
def test_a_branch_of_a_lost_log_waits_for_its_silent_peer(bank, tmp_path, volume, remedy):
    bank.node.pause()
    shutil.copytree(bank.node.data, tmp_path / "volume")
    bank.node.resume()
    bank.commit_half(TRANSFER)
    bank.services["credit"].kill()
    bank.lose_log()
    if volume == "old":
        shutil.move(tmp_path / "volume", bank.node.data)
    start(bank.node)
    bank.serve("debit")
    bank.expect_waiting_debit()
    if remedy == "peer":
        bank.serve("credit")
    else:
        concordat(bank.node, "txn", "resolve", "pay", "--commit", "--force", *CONFIRMED)
    assert bank.settled_books() == PAID


def test_an_operator_ends_a_step_on_hold_but_cannot_contradict_a_commit(bank):
    bank.commit_half(ON_HOLD)
    bank.lose_log()
    start(bank.node)
    bank.serve("debit", "credit")
    bank.expect_waiting_debit()
    refused = concordat(bank.node, "txn", "resolve", "pay", "--abort", *CONFIRMED, check=False)
    assert refused.returncode != 0 and "committed at participant 'credit'" in refused.stderr
    assert bank.prepared() == ["debit"]
    concordat(bank.node, "txn", "resolve", "pay", "--commit", *CONFIRMED)
    assert bank.settled_books() == PAID


def test_a_rehearsal_changes_nothing_in_production(bank):
    """The backup has an open saga, which production commits later and the copy aborts."""
    bank.serve(*PAID)
    bank.ask("PUT", {"protocol": "saga", "mode": "interactive", "timeout": "10m"})
    bank.ask("POST", STEPS[0], "/steps")
    concordat(bank.node, "cluster", "save", bank.state)
    bank.ask("POST", STEPS[1], "/steps")
    assert bank.ask("POST", {"steps": list(PAID)}, "/commit").member("outcome") == "committed"

    spare = bank.new_node("spare")
    bank.restore(spare)
    concordat(spare, "txn", "abort", "--all", *CONFIRMED, "--wait", "1", check=False)

    def has_tried():
        return "has not registered here" in call("GET", f"{spare.url}/v1/transactions/pay").text

    bank.wait(lambda: has_tried() or bank.books() != PAID, "the copy wants to undo the debit")
    assert bank.settled_books() == PAID
    _, _, _, *words = shlex.split(manual.block("docs/operating/restore.md", "$SPARE"))
    listed = concordat(spare, *words, check=False).stdout
    assert all(name in listed for name in PAID), listed


def test_branches_find_a_group_that_was_restored_at_another_address(bank):
    """Their transaction began after the backup, and its decision reached no participant."""
    bank.serve(*PAID, loses="commit")
    concordat(bank.node, "cluster", "save", bank.state)
    bank.ask("PUT", TRANSFER)
    assert bank.prepared() == list(PAID)
    bank.lose_log()
    bank.node = bank.new_node("elsewhere")
    bank.restore(bank.node)
    bank.serve(*PAID)
    assert bank.settled_books() == {"debit": 0, "credit": 0}
    assert bank.ask().member("outcome") == "aborted"


def test_a_repetition_that_waits_for_a_lock_keeps_its_commit(bank):
    """A restored group grants no locks at first, so the repetition reaches its deadline without a vote."""
    body = TRANSFER | {"locks": [{"name": "account"}]}
    concordat(bank.node, "cluster", "save", bank.state)
    bank.commit_half(body)
    bank.lose_log()
    bank.restore(bank.node)
    bank.serve(*PAID, loses="nothing")
    assert bank.ask("PUT", body | {"timeout": "1s"}, Prefer="wait=60").member("outcome") == "committed"
    assert bank.settled_books() == PAID


def test_the_leader_ends_ballots_of_services_that_have_moved(bank):
    """All stop after PRECOMMIT. The services return first, and send their ballots to the old addresses."""
    amounts = {"debit": -10, "credit": 9, "fee": 1}
    branches = [{"participant": name, "payload": amount} for name, amount in amounts.items()]
    bank.serve(*amounts, loses="pre-commit")
    bank.ask("PUT", TRANSFER | {"protocol": "3pc", "branches": branches}, Prefer="respond-async")
    bank.wait(lambda: bank.ask().member("state") == "precommitted", "PRECOMMIT is logged")
    bank.node.kill()
    for service in bank.services.values():
        service.kill()
    bank.serve(*amounts, moves=True)
    promised = "SELECT 1 FROM concordat_branch WHERE promised_round > 0"
    bank.wait(lambda: all(one.execute(promised) for one in bank.databases.values()), "each service starts a ballot")
    start(bank.node)
    assert bank.settled_books() == dict.fromkeys(amounts, 0)  # no participant has accepted the commit
    assert bank.ask().member("outcome") == "aborted"
