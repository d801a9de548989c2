"""Sagas over plain services while nodes and services are killed, or behind a failing nginx: the books agree with every outcome.

CONCORDAT_SAGAS says how many there are.
"""

import collections
import contextlib
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clients import FAST, submit
from failing_gateway import FAILURES, failures_in_log, make_gateway
from plain_books import find, open_books
from stack import Cluster, Program, call, free_ports, register_participant, wait_until

SAGAS = int(os.environ.get("CONCORDAT_SAGAS", "40"))
SAGAS_FOR_A_KILL = 10
SERVICES = ("keys", "asks", "mute")


def function_of(service, name):
    promise = {"keys": {"repeats": "Idempotency-Key"}, "asks": {"ask": {"path": f"/find?function={name}&xid={{/xid}}", "found": "/0"}}, "mute": {}}
    body = {"xid": {"$": "/xid"}, "refuse": {"$": "/payload/refuse"}}
    more = {"result": {"$": "/body/id"}, "body": body} if name == "do" else {"body": {**body, "id": {"$": "/result"}}}
    answers = {"402": "refused"} if name == "do" else {"404": "done"}
    return {"path": f"/{name}", "lingers": "2s", "answers": answers, **promise[service], **more}


def make_saga(rng):
    refuse = rng.choice([*SERVICES, "", "", "", ""])
    steps = [{"name": name, "participant": name, "payload": {"refuse": refuse}, "compensation": {}} for name in rng.sample(SERVICES, 3)]
    if rng.random() < 0.3:
        steps[1]["after"] = []
    if rng.random() < 0.3:
        del steps[2]["compensation"]
        steps[2]["pivot"] = True
    return {"protocol": "saga", "timeout": rng.choice(["1s", "1m", "1m"]), "steps": steps}


class Operator:
    """Looks into the books for whatever is in doubt."""

    def __init__(self, group, books):
        self.group, self.books, self.asked, self.done = group, books, set(), threading.Event()

    def run(self):
        while not self.done.wait(0.2):
            leader = self.group.leader()
            for saga in leader and call("GET", f"{leader.url}/v1/transactions?needs_help=true").member("transactions") or []:
                for step in saga["branches"]:
                    if step["phase"] == "in_doubt":
                        self.answer(leader.url, saga["xid"], step["step"], step.get("undo", False))

    def answer(self, url, xid, step, undo):
        self.asked.add((xid, step, undo))
        rows = find(self.books, step, "undo" if undo else "do", xid)
        said = {"step": step, "undo": undo, "done": bool(rows), "result": rows[0] if rows and not undo else None, "reason": "books"}
        call("POST", f"{url}/v1/transactions/{xid}/answer", said)


def make_services(folder, port, rng):
    program = Path(__file__).with_name("plain_books.py")
    return Program("services", [sys.executable, program, port, folder / "books", rng.random()], folder / "services.log")


def register_services(group, port):
    for name in SERVICES:
        functions = {function: function_of(name, function) for function in ("do", "undo")}
        register_participant(group, name, f"http://127.0.0.1:{port}/{name}", call_timeout="1s", plain=functions)


def wait_until_all_end(group):
    url = f"{group.urls[0]}/v1/transactions?unfinished=true"
    wait_until(
        lambda: call("GET", url).member("transactions") == [], "all sagas end", explain=lambda: call("GET", url).text
    )


def assert_books_agree(books, sagas, outcomes):
    for xid, outcome in outcomes.items():
        booked = {(len(find(books, name, "do", xid)), len(find(books, name, "undo", xid))) for name in SERVICES}
        right = {(1, 0)} if outcome == "committed" else {(0, 0), (1, 1)}
        assert booked <= right, (xid, outcome, booked, sagas[xid])


def test_books_agree_after_kills(tmp_path, rng):
    (port,) = free_ports(1)
    services = make_services(tmp_path, port, rng)
    sagas = {f"saga-{number}": make_saga(rng) for number in range(SAGAS)}
    with contextlib.closing(open_books(tmp_path / "books")) as books, Cluster(3, tmp_path, FAST) as group, ThreadPoolExecutor(25) as threads:
        operator = Operator(group, books)
        try:
            services.start()
            group.start()
            services.wait_for_url(f"http://127.0.0.1:{port}/find")
            register_services(group, port)
            looking, told, kills = threads.submit(operator.run), {}, 0
            for number, (xid, saga) in enumerate(sagas.items(), 1):
                told[xid] = threads.submit(submit, group, xid, saga, number)
                if number % SAGAS_FOR_A_KILL == 0:
                    begun = list(told)[-rng.randint(1, SAGAS_FOR_A_KILL)]
                    wait_until(lambda begun=begun: any(call("GET", f"{url}/v1/transactions/{begun}?consistency=stale").status == 200 for url in group.urls),
                               "the sagas have begun", explain=group.log_tails)
                    victim = rng.choice([services, group.wait_for_leader(), group.wait_for_leader(), rng.choice(group.nodes)])
                    victim.kill()
                    victim.start()
                    services.wait_for_url(f"http://127.0.0.1:{port}/find")
                    group.wait_until_ready()
                    kills += 1
            outcomes = {xid: future.result() for xid, future in told.items()}
            wait_until_all_end(group)
        finally:
            operator.done.set()
            services.kill()
        looking.result()
        assert_books_agree(books, sagas, outcomes)
    assert {step for _, step, _ in operator.asked} <= {"mute"}, "a person is asked only where nothing else can know"
    assert set(outcomes.values()) == {"committed", "aborted"}
    print(f"{SAGAS} sagas, {list(outcomes.values()).count('committed')} committed, {kills} kills, a person was asked {len(operator.asked)} times")


def test_books_agree_behind_a_gateway_that_fails_at_random(tmp_path, rng):
    """The operator answers only for steps that say they are in doubt, and every saga must end."""
    port, front = free_ports(2)
    services, gateway = make_services(tmp_path, port, rng), make_gateway(tmp_path, front, port, rng)
    sagas = {f"saga-{number}": make_saga(rng) for number in range(max(SAGAS, 100))}
    with (
        contextlib.closing(open_books(tmp_path / "books")) as books,
        Cluster(1, tmp_path, FAST) as group,
        ThreadPoolExecutor(51) as threads,
    ):
        operator = Operator(group, books)
        try:
            services.start()
            gateway.start()
            group.start()
            services.wait_for_url(f"http://127.0.0.1:{port}/find")
            gateway.wait_for_url(f"http://127.0.0.1:{front}/ready")
            register_services(group, front)
            looking = threads.submit(operator.run)
            told = {xid: threads.submit(submit, group, xid, saga) for xid, saga in sagas.items()}
            outcomes = {xid: future.result() for xid, future in told.items()}
            wait_until_all_end(group)
        finally:
            operator.done.set()
            gateway.terminate()
            services.kill()
        looking.result()
        assert_books_agree(books, sagas, outcomes)
    failures = failures_in_log(tmp_path)
    assert set(failures) == set(FAILURES)
    assert set(outcomes.values()) == {"committed", "aborted"}
    asked = collections.Counter(step for _, step, _ in operator.asked)
    print(f"{len(sagas)} sagas, {list(outcomes.values()).count('committed')} committed")
    print(f"{failures.total()} answers of the gateway; a person was asked about {dict(asked)}")
