"""A node and services with the Python library, for tests that lose, move or copy them."""

import shutil
import subprocess
import sys
from pathlib import Path

from secret_files import node_settings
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
        self.secret_file = ""  # of the services that start from now on
        self.node = self.new_node("first")
        start(self.node)

    def new_node(self, name):
        (self.folder / name).mkdir()
        settings = {"log.fsync": "false"} | node_settings()
        [node] = self.stack.enter_context(Cluster(1, self.folder / name, settings)).nodes
        # A node tells its URL only if it is a named member.
        node.command += ["--member", node.members[0], "--peer-listen", node.members[0].split(",")[1]]
        return node

    def serve(self, *names, loses=None, moves=False, named=None):
        """Starts the services, or restarts them. `named` is the name under which they register."""
        for name in names:
            if name in self.services:
                self.services[name].kill()
            else:
                self.databases[name] = database = self.unused.pop()
                database.execute("CREATE TABLE ledger (amount integer)")
            if moves or name not in self.ports:
                [self.ports[name]] = free_ports(1)
            command = ["env", f"PYTHONPATH={SOURCE}/participant-sdk/python/src", f"SECRET_FILE={self.secret_file}"]
            command += [sys.executable, SERVICE, named or name]
            command += [self.ports[name], self.databases[name].url, self.node.url, *filter(None, [loses])]
            self.services[name] = Program(name, command, self.folder / f"{name}.log")
            self.stack.callback(self.services[name].kill)
            self.services[name].start()
        for name in names if self.node.is_running() and not named else ():
            self.wait(lambda name=name: self.holder_of(name) == self.id_of(name), f"{name} registers")

    def url_of(self, name):
        return f"http://127.0.0.1:{self.ports[name]}"

    def id_of(self, name):
        return self.databases[name].execute("SELECT coalesce(min(id), '') FROM concordat_identity")[0][0]

    def holder_of(self, name):
        return call("GET", f"{self.node.url}/v1/participants/{name}").member("database")

    def ask(self, method="GET", body=None, path="", **headers):
        return call(method, f"{self.node.url}/v1/transactions/pay{path}", body, 90, headers)

    def commit_half(self, body):
        """The credit is booked. The debit stays prepared, and its service is down."""
        self.serve("debit", loses="commit")
        self.serve("credit")
        assert self.ask("PUT", body | {"wait_for": "decision"}).member("outcome") == "committed"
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

    def expect_wait(self, cause):
        return self.wait(lambda: [one for one in self.waits() if one["cause"] == cause], f"a wait for {cause}")[0]

    def expect_waiting_debit(self):
        self.wait(lambda: self.waits() or not self.prepared(), "the debit asks the group")
        assert self.prepared() == ["debit"], self.books()
        [wait] = self.waits()
        assert (wait["xid"], wait["branches"]) == ("pay", [{"participant": "debit", "branch": 0}])
        assert "txn resolve pay" in wait["command"]

    def wait(self, condition, what):
        programs = [self.node, *self.services.values()]
        return wait_until(condition, what, explain=lambda: "\n".join(one.log_tail() for one in programs))
