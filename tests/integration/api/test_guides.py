"""Runs the requests and commands of docs/guides."""

import hmac
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import manual
import pytest
from fake_participant import FakeParticipant, answer
from guide_snippets import results, snippets
from plain_service import PlainService
from stack import Cluster, build_directory, call, register_participant, wait_until

PATIENCE = 120


@pytest.fixture(scope="module")
def group(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A separate node, because the pages use fixed names and do not release their locks."""
    with FakeParticipant() as service, Cluster(1, tmp_path_factory.mktemp("guides")) as cluster:
        cluster.start()
        service.script("prepare", answer(200, vote="yes", result=4711))
        for name in ("orders", "inventory", "hotels", "flights", "payments"):
            register_participant(cluster, name, service.url)
        yield cluster


def send(group: Cluster, block: str) -> Any:
    """Sends the requests of a block, and returns the body of the last answer."""
    for request in block.split("\n\n"):
        method, path, body = request.split(maxsplit=2)
        got = call(method, group.urls[0] + path, json.loads(body), timeout=PATIENCE)
        assert got.status in (200, 201), got.text
    return got.json


def shell(group: Cluster, script: str, folder: Path) -> None:
    variables = {"CONCORDAT_SERVER": group.urls[0], "PATH": f"{build_directory() / 'bin'}:{os.environ['PATH']}"}
    subprocess.run(["bash", "-ec", script], cwd=folder, env=os.environ | variables, check=True, timeout=PATIENCE)


@pytest.mark.parametrize("page", ["transactions", "sagas", "reservations"])
def test_transactions_commit(group: Cluster, page: str) -> None:
    for block in snippets(page, "http"):
        assert send(group, block)["outcome"] == "committed"


def test_the_first_transaction_has_the_printed_answer(group: Cluster) -> None:
    printed = json.loads(snippets("transactions", "json")[0])
    assert printed.items() <= send(group, snippets("transactions", "http")[0]).items()


def test_the_steps_of_the_first_saga_end_as_printed(group: Cluster) -> None:
    def ends_as_printed(refuses: str, *printed: str) -> None:
        request = snippets("sagas", "http")[0].replace("trip-17", f"trip-{refuses}")
        send(group, request.replace(f'"{refuses}"', '"refusing"'))

        def phases() -> tuple[str, ...]:
            saga = call("GET", f"{group.urls[0]}/v1/transactions/trip-{refuses}").json
            return saga["outcome"], *(step["phase"] for step in saga["branches"])

        wait_until(lambda: phases() == printed, "the saga ends as printed", PATIENCE, lambda: str(phases()))

    with FakeParticipant() as refusing:
        refusing.script("commit-one-phase", answer(409, outcome="aborted", reason="no credit"))
        register_participant(group, "refusing", refusing.url)
        for row in results("sagas"):
            ends_as_printed(*row)


def test_a_lock_passes_to_the_next_process(group: Cluster) -> None:
    _, path, text = snippets("locks", "http")[0].replace("invoices", "passed").split(maxsplit=2)
    url, order = group.urls[0], json.loads(text)
    first = call("POST", url + path, order | {"claim": "first-claim"})
    order |= {"owner": "billing-3", "claim": "second-claim"}
    waiting = call("POST", url + path, order, headers={"Prefer": "wait=0"})
    call("DELETE", f"{url}/v1/claims/first-claim?session={first.json['session']}")
    again = {"session": waiting.json["session"], "claim": order["claim"], "locks": order["locks"]}
    second = call("POST", url + path, again, timeout=PATIENCE)
    assert [str(one.status) for one in (first, waiting, second)] == [status for _, status, _ in results("locks")]
    oldest, none, newest = (one.json["locks"][0].get("token") for one in (first, waiting, second))
    assert none is None and newest > oldest


def test_locks_are_granted(group: Cluster) -> None:
    lock, semaphore, transaction = (send(group, block) for block in snippets("locks", "http"))
    call("DELETE", f"{group.urls[0]}/v1/claims/{lock['claim']}?session={lock['session']}")
    assert (lock["state"], semaphore["locks"][0]["slot"], transaction["outcome"]) == ("held", 1, "committed")


def test_the_job_runs_once_a_day(group: Cluster, tmp_path: Path) -> None:
    job = tmp_path / "send-invoices"
    job.write_text("#!/bin/sh\necho sent >> runs\n")
    job.chmod(0o700)
    (command,) = snippets("locks", "sh")
    shell(group, "date() { echo 2026-01-31; }\n" + command * 2, tmp_path)
    assert (tmp_path / "runs").read_text() == "sent\n"


def test_the_secret_is_an_hmac_of_the_name(group: Cluster, tmp_path: Path) -> None:
    secret = b"sixteen-characters-or-more"
    (tmp_path / "group-secret").write_bytes(secret)
    for words in ("participant secret", "openssl"):
        shell(group, manual.block("docs/guides/participants.md", words), tmp_path)
        assert (tmp_path / "orders-secret").read_text().strip() == hmac.new(secret, b"orders", "sha256").hexdigest()
        (tmp_path / "orders-secret").unlink()


def test_the_plain_service_refunds_its_charge(group: Cluster, tmp_path: Path) -> None:
    (tmp_path / "cards.json").write_text(snippets("plain-services", "json")[0])
    (command,), (saga,) = snippets("plain-services", "sh"), snippets("plain-services", "http")
    with PlainService() as cards, FakeParticipant() as rooms:
        cards.script(*[(201, {"id": "ch_1"}, {})] * 5)  # a slow machine can cause repetitions
        rooms.script("commit-one-phase", answer(409, outcome="aborted", reason="no room"))
        register_participant(group, "rooms", rooms.url)
        shell(group, command.replace("http://127.0.0.1:9001", cards.url), tmp_path)
        assert send(group, saga)["outcome"] == "aborted"
        wait_until(lambda: cards.calls[-1].target == "/v1/refunds", "the charge is refunded", PATIENCE)
        calls = dict.fromkeys(
            f"{seen.method} {seen.target} {json.dumps(json.loads(seen.body))}" for seen in cards.calls
        )
    assert list(calls) == snippets("plain-services", "text")[0].splitlines()
