"""The console of a busy group: how long its pages take, whether an open one grows, and what open ones take of the leader's processor.

    ninja -C build/release concordatd concordat_load
    build/venv/bin/python tests/bench/console.py [--transactions 50000] [--waiting 100000] [--only aims]

The two aims come first: a first load within 250 ms, and 2 % of the leader's core for an overview beside 100,000 waiting sagas.

Then a real Chromium looks at the leader of three nodes, first while transactions go through as fast as they can, then while nothing
else happens. What open consoles cost is lost in the noise of a busy node. So their requests are counted, and the same ones are sent by
hundreds while nothing else happens; the events that an overview hears are measured with hundreds of readers.
"""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from statistics import median
from uuid import uuid4

from playwright.sync_api import Browser, Page, sync_playwright

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from stack import Cluster, Node, call, free_ports, program, register_participant, wait_until

# Each page, and what is on it once it says something.
PAGES = {"": ".verdict span", "transactions": "table", "participants": "table", "locks": "h1", "group": "table", "actions": "table"}
LOOKS = 9
SETTLED_MS = 1500  # a new window keeps Chromium busy for about a second
OPEN = 10
WATCHED = 20  # seconds that a page is open while its requests are counted
REPEATED = 500
PLACED = 5_000  # transactions, with and without readers of events
STREAMS = 400

# The moment at which the selector first finds something, in milliseconds since the page was asked for.
SHOWN = """selector => new Promise((resolve) => {
  const look = () => document.querySelector(`#main ${selector}`) ? resolve(performance.now()) : requestAnimationFrame(look);
  look();
})"""

# The same from a click on the link to a page, until the browser has drawn it.
CLICKED = """([path, selector]) => new Promise((resolve) => {
  const began = performance.now();
  const drawn = () => setTimeout(() => resolve(performance.now() - began));
  const look = () => document.querySelector(`#main ${selector}`) ? drawn() : requestAnimationFrame(look);
  addEventListener("hashchange", () => requestAnimationFrame(look), { once: true });
  document.querySelector(`#pages a[href="#/${path}"]`).click();
})"""


@contextmanager
def load(url: str, *options: str | float) -> Iterator[None]:
    command = [str(program("concordat_load")), "--url", url, "--warm-up", "0", *map(str, options)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as running:
        try:
            yield
        finally:
            running.terminate()


def heap_of(page: Page) -> float:
    tools = page.context.new_cdp_session(page)
    tools.send("HeapProfiler.collectGarbage")
    used: float = tools.send("Runtime.getHeapUsage")["usedSize"]
    return used / 1024


def first_look(browser: Browser, address: str, selector: str, pause_ms: int = SETTLED_MS) -> float:
    """Milliseconds until the page shows the selector, in a new window with nothing in its cache."""
    with browser.new_context() as context:
        page = context.new_page()
        page.add_init_script(f"window.shown = ({SHOWN})({json.dumps(selector)})")  # a later call may come after that moment
        page.wait_for_timeout(pause_ms)
        page.goto(address)
        return float(page.evaluate("window.shown"))


def report(name: str, times: Sequence[float]) -> None:
    print(f"  {name:14}{median(times):5.0f} ms, at most {max(times):.0f}", flush=True)


def first_looks(browser: Browser, url: str) -> None:
    for path, selector in PAGES.items():
        report(path or "overview", [first_look(browser, f"{url}/console/#/{path}", selector) for _ in range(LOOKS)])


class EmptyPage(BaseRequestHandler):
    """Answers with one word, without scripts or styles. Its time is what the browser needs for any page.

    It has the console's Cross-Origin-Opener-Policy, for which Chromium changes to another process.
    """

    def handle(self) -> None:
        if self.request.recv(65536):
            self.request.sendall(b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\nCross-Origin-Opener-Policy: same-origin\r\n\r\n"
                                 b"<!doctype html><main id=main><p>empty")


def overview_and_empty_page(browser: Browser, url: str) -> None:
    """Loads them in turns, so that both meet the same machine. "at once" does not wait until the window has opened."""
    with ThreadingTCPServer(("127.0.0.1", 0), EmptyPage) as server, ThreadPoolExecutor(1) as pool:
        pool.submit(server.serve_forever)
        pages = {"overview": (f"{url}/console/#/", PAGES[""]), "empty page": (f"http://127.0.0.1:{server.server_address[1]}/", "p")}
        pages["at once"] = (*pages["overview"], 0)
        try:
            rounds = [{name: first_look(browser, *page) for name, page in pages.items()} for _ in range(LOOKS)]
        finally:
            server.shutdown()
    for name in pages:
        report(name, [one[name] for one in rounds])


def clicks(browser: Browser, url: str) -> None:
    """From page to page of a console that is open."""
    page = browser.new_page()
    page.goto(f"{url}/console/#/actions")
    page.evaluate(SHOWN, PAGES["actions"])
    rounds = [{path: page.evaluate(CLICKED, [path, selector]) for path, selector in PAGES.items()} for _ in range(LOOKS)]
    for path in PAGES:
        times = [one[path] for one in rounds]
        print(f"  {path or 'overview':14}{median(times):5.0f} ms, at most {max(times):.0f}, after a click", flush=True)
    page.close()


def searches(url: str) -> None:
    """One that finds nothing reads every record."""
    times = []
    for _ in range(LOOKS):
        began = time.monotonic()
        page = call("GET", f"{url}/v1/transactions?order=newest&search=order=none").json
        times.append(1000 * (time.monotonic() - began))
    print(f"  {'search':14}{median(times):5.0f} ms, at most {max(times):.0f}, through {page['remembered']} transactions", flush=True)


def growth(browser: Browser, url: str) -> None:
    page = browser.new_page()
    page.goto(f"{url}/console/")
    page.wait_for_timeout(5_000)
    before = heap_of(page)
    page.wait_for_timeout(30_000)
    print(f"  an open overview: {before:.0f} KiB of scripts' memory, {heap_of(page):.0f} half a minute later", flush=True)
    page.close()


# ------------------------------------------------------------------------------- what open ones cost


def processor_seconds(node: Node, thread: str = "") -> float:
    """What the node has used, or its thread of this name."""
    tasks = [task for task in Path(f"/proc/{node.pid}/task").iterdir() if thread in ("", (task / "comm").read_text().strip())]
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9


def requests_of(browser: Browser, url: str, path: str) -> Counter[str]:
    """That an open page sends once it is there."""
    page = browser.new_page()
    page.goto(f"{url}/console/#/{path}")
    page.evaluate(SHOWN, PAGES[path])
    asked: Counter[str] = Counter()
    page.on("request", lambda request: asked.update([request.url.removeprefix(url)]))
    page.wait_for_timeout(WATCHED * 1000)
    page.close()
    return asked


def seconds_of_one(node: Node, path: str) -> float:
    """Of its processor, for one such request among many in a row, while nothing else happens."""
    host, port = node.url.removeprefix("http://").split(":")
    connection = HTTPConnection(host, int(port))
    before = processor_seconds(node)
    for _ in range(REPEATED):
        connection.request("GET", path)
        connection.getresponse().read()
    used = processor_seconds(node) - before
    connection.close()
    return used / REPEATED


def wait_for(node: Node, more: int) -> None:
    goal = decided(node.url) + more
    wait_until(lambda: decided(node.url) >= goal, f"{more} more transactions are decided", 600)


def seconds_of_a_stream(node: Node) -> float:
    """Of the thread that decides, for each transaction and reader who wants five events a second."""
    costs: dict[int, list[float]] = {0: [], STREAMS: []}
    for readers in list(costs) * 3:
        streams = [urllib.request.urlopen(f"{node.url}/v1/events?rate=5", timeout=60) for _ in range(readers)]
        with load(node.url, "--clients", 16, "--seconds", 3600):
            wait_for(node, 1)
            before, begun = processor_seconds(node, "core"), decided(node.url)
            wait_for(node, PLACED)
            costs[readers].append((processor_seconds(node, "core") - before) / (decided(node.url) - begun))
        for stream in streams:
            stream.close()
    return max(0.0, median(costs[STREAMS]) - median(costs[0])) / STREAMS


def cost(browser: Browser, node: Node, decisions: float) -> None:
    """Of ten open consoles, in percent of a core, when so many transactions are decided in a second."""
    seconds: dict[str, float] = {}
    for path in PAGES:
        asked = requests_of(browser, node.url, path)
        for one in asked.keys() - seconds.keys():
            seconds[one] = 0 if one.startswith("/v1/events") else seconds_of_one(node, one)
        used = sum(count * seconds[one] for one, count in asked.items()) / WATCHED
        print(f"  {path or 'overview':14}{OPEN * used:6.2%} for {60 * asked.total() / WATCHED:.0f} requests a minute", flush=True)
    events = seconds_of_a_stream(node) * decisions
    print(f"  {'events':14}{OPEN * events:6.2%} more for live decisions, at {decisions:.0f} transactions a second", flush=True)


def begin_sagas(url: str, count: int, **step: str) -> None:
    body = json.dumps({"protocol": "saga", "timeout": "12h", "steps": [{"name": "ship", "participant": "away", "payload": {}, "compensation": None, **step}]})

    def send(share: range) -> None:
        with closing(HTTPConnection(url.removeprefix("http://"))) as connection:
            for _ in share:
                connection.request("PUT", f"/v1/transactions/{uuid4()}", body.encode(), {"Content-Type": "application/json", "Prefer": "respond-async"})
                answer = connection.getresponse()
                text = answer.read()
                assert answer.status == 202, text

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(send, [range(first, count, 4) for first in range(4)]))


def share_of_a_core(node: Node, page: Page) -> float:
    before, began = processor_seconds(node), time.monotonic()
    page.wait_for_timeout(WATCHED * 1000)
    return (processor_seconds(node) - before) / (time.monotonic() - began)


def aims(browser: Browser, waiting: int) -> None:
    """A few sagas wait for a participant that is down, the others for a delay: more retries would drown what the page costs."""
    settings = {"transactions.max_in_flight": str(2 * waiting), "transactions.max_pending_size": "1GiB", "log.fsync": "false"}
    with tempfile.TemporaryDirectory() as folder, Cluster(1, Path(folder), settings) as cluster:
        cluster.start()
        leader = cluster.wait_for_leader()
        register_participant(cluster, "away", f"http://127.0.0.1:{free_ports(1)[0]}")
        stuck = waiting // 1000
        begin_sagas(leader.url, stuck)
        begin_sagas(leader.url, waiting - stuck, delay="6h")
        wait_until(lambda: sum(one["count"] for one in call("GET", f"{leader.url}/v1/summary").json["causes"]) == waiting, "all are counted", 60)
        print(f"a first load without a cache beside {waiting} waiting sagas (aim: 250 ms)", flush=True)
        overview_and_empty_page(browser, leader.url)
        page = browser.new_page()
        alone = share_of_a_core(leader, page)
        page.goto(f"{leader.url}/console/")
        page.get_by_text(f"{waiting - stuck:,}", exact=True).wait_for()
        print(f"the leader uses {share_of_a_core(leader, page):.2%} of a core with an open overview, {alone:.2%} without (aim: 2 % more)", flush=True)
        page.close()


def busy_group(browser: Browser, transactions: int) -> None:
    settings = {"transactions.finished_retained": str(transactions), "api.max_event_streams": str(STREAMS + 1)}
    with tempfile.TemporaryDirectory() as folder, Cluster(3, Path(folder), settings) as cluster:
        cluster.start()
        leader = cluster.wait_for_leader()
        with load(leader.url, "--clients", 64, "--seconds", 3600):
            began = time.monotonic()
            wait_until(lambda: decided(leader.url) >= transactions, "the transactions are there", 600)
            decisions = decided(leader.url) / (time.monotonic() - began)
            print(f"{transactions} transactions are there, and 64 clients place more", flush=True)
            first_looks(browser, leader.url)
            clicks(browser, leader.url)
            searches(leader.url)
            growth(browser, leader.url)
        print("the same while nothing else happens", flush=True)
        first_looks(browser, leader.url)
        clicks(browser, leader.url)
        searches(leader.url)
        print(f"what {OPEN} open consoles take of a core of the leader", flush=True)
        cost(browser, leader, decisions)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--transactions", type=int, default=50_000, help="that the busy group remembers when the browser comes")
    parser.add_argument("--waiting", type=int, default=100_000, help="sagas, for the aims")
    parser.add_argument("--only", choices=("aims", "busy"))
    chosen = parser.parse_args()
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--no-sandbox"])
        if chosen.only != "busy":
            aims(browser, chosen.waiting)
        if chosen.only != "aims":
            busy_group(browser, chosen.transactions)
        browser.close()


def decided(url: str) -> int:
    lines = call("GET", f"{url}/metrics").text.splitlines()
    return sum(int(float(line.split()[-1])) for line in lines if line.startswith("concordat_transactions_decided_total"))


if __name__ == "__main__":
    main()
