"""The twelve questions of an operator at night, asked at every node of a group that is broken in that way.

Each answer is on the first page, or one click or one search away.
"""

from __future__ import annotations

import itertools
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import needs
import pytest
from conftest import Night, Shop, open_causes
from playwright.sync_api import Locator, Page, expect
from stack import QUICK, Cluster, call, wait_until

Look = Callable[..., Page]
MOMENT = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC"


def overviews(cluster: Cluster, look: Look) -> list[Page]:
    return [look(f"{node.url}/console/") for node in cluster.nodes if node.is_running()]


def in_turn(cluster: Cluster, look: Look) -> Iterator[Page]:
    """The overview of each node. Only one is open at a time, because an open page goes on polling."""
    for node in cluster.nodes:
        page = look(f"{node.url}/console/")
        yield page
        page.close()


def part(page: Page, heading: str) -> Locator:
    return page.get_by_role("region", name=heading, exact=True)


def xids_in(place: Page | Locator) -> Locator:
    return place.locator("tbody td:first-child a")


# ------------------------------------------------------------------------------------------ the work


def test_which_participant_is_down_and_why_does_one_fail(night: Night, look: Look) -> None:
    for page in in_turn(night.cluster, look):
        waiting = part(page, "Waiting")
        expect(waiting).to_contain_text(re.compile(r"shipping has not answered for \d+ \w+ .*Connection refused"))
        expect(waiting).to_contain_text(re.compile(r"inventory has answered with errors for \d+ \w+ status 500: the database is read-only"))
        expect(waiting).not_to_contain_text("inventory has not answered")
        expect(waiting).not_to_contain_text(re.compile("orders has"))


def test_who_waits(night: Night, look: Look) -> None:
    """Undecided transactions too. A participant's name lists what waits for it, and not its old commits."""
    for page in in_turn(night.cluster, look):
        waiting = part(page, "Waiting")
        open_causes(page)
        expect(xids_in(waiting)).to_have_text(["trip-7", "order-30", "order-31", "order-32", "reminder-1"])
        expect(waiting.get_by_role("row", name="order-31")).to_contain_text(re.compile("customer=bo.*Not decided yet: waits for shipping: "))
        expect(waiting.get_by_role("row", name="order-30")).to_contain_text(re.compile(r"\. inventory has not confirmed it yet: .*read-only"))
        expect(waiting.locator(".cause", has_text="shipping has not answered").locator(".count")).to_have_text("2")
        part(page, "Participants").get_by_role("link", name="inventory").click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Transactions")
        expect(xids_in(page)).to_have_text(["order-30"])


def test_what_is_left_to_undo(night: Night, look: Look) -> None:
    """Only the refused undo can be settled, and not the step whose refusal began the undoing."""
    for page in in_turn(night.cluster, look):
        waiting = part(page, "Waiting")
        expect(page.locator(".verdict")).to_contain_text("1 transaction needs an operator")
        expect(waiting.locator(".cause", has_text="trip-7")).to_contain_text("hotel (hotels) has not undone it yet: the booking is closed")
        waiting.get_by_role("link", name="Resolve").click()
        expect(page.get_by_role("button", name="as settled")).to_have_text(["Mark hotel as settled…"])


def test_who_holds_the_lock_and_who_waits_for_it(night: Night, look: Look) -> None:
    for page in in_turn(night.cluster, look):
        night.contend()
        locks = page.locator(".cause", has_text="Locks with waiters")
        locks.locator("summary").click()
        cells = locks.get_by_role("cell")
        expect(cells).to_contain_text(["invoices", "billing-2", re.compile("billing-1.*billing-3")])
        expect(locks).not_to_contain_text("reports")


def test_where_is_order_9001(night: Night, look: Look) -> None:
    """More than a page of newer ones lies before it. tests/unit/core/newest_first_test.cpp has thousands."""
    for page in in_turn(night.cluster, look):
        page.keyboard.press("/")
        page.keyboard.type("order=9001\n")
        expect(page.get_by_role("heading", level=1)).to_have_text("zz-9001")
        expect(page.locator(".sentence")).to_have_text(re.compile(rf"Committed at {MOMENT}\."))
        page.get_by_role("searchbox").fill("order=9002")
        page.keyboard.press("Enter")
        expect(page.locator("main")).to_contain_text(re.compile(r"No transaction matches\.Searched all \d+ transactions"))


def test_what_failed_lately(night: Night, look: Look) -> None:
    for page in in_turn(night.cluster, look):
        failed = part(page, "Latest aborts")
        expect(failed.locator("li", has_text="order-17")).to_contain_text("payments said no: card declined")
        failed.get_by_role("link", name="Show all").click()
        expect(page.get_by_label("Outcome")).to_have_value("aborted")
        expect(xids_in(page)).to_have_text(["trip-7", "order-17"])


def test_is_it_getting_worse(shop: Shop, look: Look) -> None:
    """More and more orders wait for a participant that is down. The charts tell it to screen readers too."""
    shop.lose("shipping")
    numbers = itertools.count()

    def says_so(page: Page) -> bool:
        shop.begin(f"parcel-{next(numbers)}", "orders", "shipping")
        return part(page, "Trend").get_by_text(re.compile(r"It is getting worse: waiting transactions went from \d+ to \d+")).is_visible()

    for page in overviews(shop.cluster, look):
        wait_until(lambda page=page: says_so(page), "the page tells the trend", 120)
        expect(page.get_by_role("img", name=re.compile(r"Waiting over 5 s, .*: first 0, highest [1-9]"))).to_be_visible()


# ----------------------------------------------------------------------------------------- the group


def test_who_leads(shop: Shop, look: Look) -> None:
    """Also after the leader's death, which does not empty the charts."""
    pages = overviews(shop.cluster, look)

    def names_the_leader(page: Page) -> bool:
        return f"Node {shop.cluster.wait_for_leader().number} is the leader." in part(page, "Cluster").inner_text()

    for page in pages:
        wait_until(lambda page=page: names_the_leader(page), "the page names the leader")
        expect(part(page, "Cluster")).to_contain_text("All 3 nodes work. 1 node may fail.")
    first = shop.cluster.wait_for_leader()
    first.kill()
    for node, page in zip(shop.cluster.nodes, pages, strict=True):
        if node is not first:
            wait_until(lambda page=page: names_the_leader(page), "the page names the next leader")
    wait_until(lambda: sum(point["aborted"] for point in call("GET", f"{shop.url}/v1/history").json["points"]) == 1, "the next leader has the history")


def test_is_a_node_gone_and_is_there_a_majority(shop: Shop, look: Look) -> None:
    """One node dies, then a second one, under open pages. The page of a dead node leads to the others."""
    one, two, three = shop.cluster.nodes
    first, second, third = overviews(shop.cluster, look)
    expect(part(first, "Cluster")).to_contain_text("All 3 nodes work")
    one.kill()
    for page in (second, third):
        expect(part(page, "Cluster")).to_contain_text("2 of 3 nodes work. If one more fails, nothing is decided. Start node 1.")
        expect(part(page, "Cluster")).to_contain_text(re.compile(rf"Node 1 has been unreachable for \d+ \w+, since {MOMENT}: .*Connection refused"))
    expect(part(first, "Cluster")).to_contain_text("The state of the cluster is not known: this node does not answer.")
    expect(part(first, "Cluster").get_by_role("link", name=three.url)).to_be_visible()
    expect(first.locator(".sentence.good")).to_have_count(0)

    two.kill()
    for page in (third, look(f"{three.url}/console/")):
        expect(part(page, "Cluster")).to_contain_text("This node sees no leader. It reaches 1 of 3 nodes, itself included. A majority needs 2.")
        expect(part(page, "Cluster")).to_contain_text("If not, nothing is decided. Start node 1 or 2.")
        expect(part(page, "Waiting")).to_contain_text("The leader does not answer")
        expect(page.locator("[data-key=group] .good.sentence, [data-key=waiting] .good")).to_have_count(0)
    third.evaluate("location.hash = '#/transactions/order-16'")
    expect(third.locator(".sentence")).to_contain_text(["This is the node's own state", "Committed at"])
    third.evaluate("location.hash = '#/'")

    shop.cluster.restart_the_dead()
    for page in (first, second, third):
        expect(part(page, "Cluster")).to_contain_text("All 3 nodes work")


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """The data directory of node 3."""
    needs.mounts()
    folder = tmp_path / "node-3"
    folder.mkdir()
    subprocess.run([*needs.ROOT, "mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", folder], check=True)
    yield folder
    subprocess.run([*needs.ROOT, "umount", "--lazy", folder], check=True)


@pytest.mark.parametrize("leader", [1, 3], ids=["of a follower", "of the leader"])
def test_is_a_disk_full(small_disk: Path, tmp_path: Path, look: Look, leader: int) -> None:
    """A leader with a full disk hands over. It cannot store the new term, and may therefore not answer the new leader."""
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(3, tmp_path, QUICK | {"log.segment_size": "64KiB"}))
        cluster.start()
        shop = Shop(cluster)
        stack.callback(shop.close)

        def leads() -> bool:
            now = cluster.wait_for_leader()
            if now.number != leader:
                call("POST", f"{now.url}/v1/cluster/transfer", {"to": leader, "reason": "test"})
            return now.number == leader

        wait_until(leads, f"node {leader} leads", explain=cluster.log_tails)
        with suppress(OSError):
            (small_disk / "ballast").write_bytes(bytes(8 << 20))
        pages = overviews(cluster, look)
        for page in pages:  # before the log needs a new segment; only an election would show the node that it is full
            expect(part(page, "Cluster")).to_contain_text(re.compile("The disk of node 3 (has 0 MiB left|is full)"))

        def is_noticed() -> bool:
            call("POST", f"{cluster.nodes[0].url}/v1/transactions", {"branches": [{"participant": "orders", "payload": "x" * 30_000}]})
            return "is full" in call("GET", f"{cluster.nodes[2].url}/readyz").text

        def is_known_to_last() -> bool:
            """The leader says this later than it would call a silent node unreachable."""
            return "takes no entries: the disk" in call("GET", f"{cluster.wait_for_leader().url}/v1/cluster").text

        wait_until(is_noticed, "the log needs a new segment", explain=cluster.log_tails)
        if leader == 3:
            wait_until(is_known_to_last, "the new leader knows why node 3 confirms nothing", explain=cluster.log_tails)
        for page in pages:
            expect(part(page, "Cluster")).to_contain_text("The disk of node 3 is full.")
            expect(part(page, "Cluster")).to_contain_text("2 of 3 nodes work. If one more fails, nothing is decided.")
        (small_disk / "ballast").unlink()
        for page in pages:
            expect(part(page, "Cluster")).to_contain_text("All 3 nodes work")
