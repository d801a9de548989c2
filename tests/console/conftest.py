"""A group with three participants, and a real Chromium that looks at it."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, BrowserContext, Page, expect, sync_playwright

SOURCE = Path(os.environ["CONCORDAT_SOURCE_DIR"])

from fake_participant import FakeParticipant, answer
from stack import QUICK, STEADY, Cluster, call, free_ports, register_participant, wait_until

SCRIPTS = SOURCE / "coordinator/console"
PICTURES = SOURCE / "build/results/console"
# For each new context, even a headless Chromium renders the pop-ups of its address bar, which costs a second of processor time.
# This list replaces Playwright's own, so its second line repeats the features that disturb tests or use the network.
UNUSED_FEATURES = ("WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess,"
                   "DestroyProfileOnBrowserClose,DialMediaRouteProvider,HttpsUpgrades,MediaRouter,OptimizationHints,PaintHolding,Translate")
CHROMIUM_OPTIONS = ["--no-sandbox", "--disable-gpu", f"--disable-features={UNUSED_FEATURES}"]
expect.set_options(timeout=30_000)  # the coordinator pauses for longer each time before it asks a participant again


class Shop:
    """Orders of which one was refused and one waits for a participant that does not confirm."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.participants = {name: FakeParticipant() for name in ("orders", "inventory", "payments")}
        for name, participant in self.participants.items():
            participant.__enter__()
            register_participant(cluster, name, participant.url)
        self.order("order-16", "orders", "inventory", order="16", customer="ada")
        self.participants["payments"].script("prepare", answer(200, vote="no", reason="card declined"))
        self.order("order-17", "orders", "payments", order="17")

    @property
    def url(self) -> str:
        return self.cluster.wait_for_leader().url

    def order(self, xid: str, *names: str, **metadata: str):
        return call("PUT", f"{self.url}/v1/transactions/{xid}", {"branches": [{"participant": name, "payload": {}} for name in names], "metadata": metadata, "wait_for": "decision"})

    def put(self, xid: str, body: dict, headers: dict | None = None) -> None:
        """Repeats the request, which has the same effect each time, until a leader takes it."""
        wait_until(lambda: call("PUT", f"{self.cluster.urls[0]}/v1/transactions/{xid}", body, headers=headers).status in (200, 202), f"{xid} has begun")

    def begin(self, xid: str, *names: str, **metadata: str) -> None:
        """An order that may stay undecided for long."""
        self.put(xid, {"branches": [{"participant": name, "payload": {}} for name in names], "metadata": metadata, "timeout": "1h"}, {"Prefer": "respond-async"})

    def join(self, xid: str, *parts: tuple[list[str], str, str]) -> None:
        """Commits a joined transaction. A part has its callers, its participant and its endpoint."""
        path = f"{self.url}/v1/transactions/{xid}"
        assert call("PUT", path, {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "10m"}).status == 201
        names = [f"c0ffee{number}" for number in range(len(parts))]
        for name, (callers, participant, endpoint) in zip(names, parts, strict=True):
            assert call("POST", f"{path}/steps", {"name": name, "participant": participant, "joined": {"callers": callers, "endpoint": endpoint}}).status == 200
        assert call("POST", f"{path}/commit", {"steps": names, "wait_for": "completion"}).member("outcome") == "committed"

    def lose(self, name: str) -> None:
        """Registers a participant at a port at which nothing listens."""
        register_participant(self.cluster, name, f"http://127.0.0.1:{free_ports(1)[0]}")

    def close(self) -> None:
        for participant in self.participants.values():
            participant.__exit__(None, None, None)


class Night(Shop):
    """One participant is down, one answers with errors, and one refuses an undo. Tests only look at it."""

    BULK = 210  # more than a page of the API

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.participants["hotels"] = hotels = FakeParticipant()
        register_participant(cluster, "hotels", hotels.url)
        self.lose("shipping")
        single = [{"participant": "orders", "payload": {}}]
        self.put("zz-9001", {"branches": single, "metadata": {"order": "9001"}})
        for number in range(self.BULK):
            self.put(f"{number:04}", {"branches": single, "metadata": {"=1+1": '"订单",2', "batch": "bulk"}})
        self.participants["inventory"].script("commit", answer(500, {"Content-Type": "application/problem+json"}, detail="the database is read-only"))
        self.begin("order-30", "orders", "inventory", order="30", customer="ada")
        self.begin("order-31", "orders", "shipping", order="31", customer="bo")
        self.begin("order-32", "orders", "shipping", order="32", customer="cy")
        hotels.script("commit-one-phase", answer(200, outcome="committed"), answer(200, outcome="aborted", reason="the booking is closed"))
        self.participants["payments"].script("commit-one-phase", answer(200, outcome="aborted", reason="card declined"))
        self.put("trip-7", {"protocol": "saga", "steps": [
            {"name": step, "participant": name, "payload": {}, "compensation": {}} for step, name in (("hotel", "hotels"), ("pay", "payments"))]})
        self.put("reminder-1", {"protocol": "saga", "timeout": "12h", "steps": [
            {"name": "remind", "participant": "orders", "payload": {}, "compensation": None, "delay": "6h"}]}, {"Prefer": "respond-async"})
        self.participants["payments"].script("prepare", answer(200, vote="yes"))
        self.check_out("checkout-1")
        self.contended = 0

    def check_out(self, xid: str) -> None:
        """The outermost caller has no branch."""
        self.join(xid, (["shop", "orders"], "payments", "POST /debit"), (["shop"], "orders", "POST /carts"))

    def contend(self) -> None:
        """Two owners wait for one of two held locks. A lease lasts a minute at most, so a test asks for this when it needs it."""
        self.contended += 1
        for session in call("GET", f"{self.url}/v1/sessions").json["sessions"]:
            call("DELETE", f"{self.url}/v1/sessions/{session['session']}")
        for owner, lock in (("billing-2", "invoices"), ("billing-1", "invoices"), ("billing-3", "invoices"), ("nightly", "reports")):
            claim = {"owner": owner, "claim": f"claim-{self.contended}-{owner}", "ttl": "60s", "locks": [{"name": lock}]}
            assert call("POST", f"{self.url}/v1/locks", claim, headers={"Prefer": "wait=0"}).status in (200, 202)


@pytest.fixture(scope="session")
def night(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Night]:
    with Cluster(3, tmp_path_factory.mktemp("night"), {**STEADY, "transactions.attention_after": "1h"}) as cluster:
        cluster.start()
        opened = Night(cluster)
        yield opened
        opened.close()


def open_shop(folder: Path, settings: dict[str, str]) -> Iterator[Shop]:
    with Cluster(3, folder, {"log.fsync": "false", **settings}) as cluster:
        cluster.start()
        opened = Shop(cluster)
        yield opened
        opened.close()


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    yield from open_shop(tmp_path, QUICK)


@pytest.fixture(scope="module")
def calm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    """For tests that break nothing."""
    yield from open_shop(tmp_path_factory.mktemp("calm"), STEADY)


def open_causes(page: Page) -> None:
    """Opens all rows of what waits in a Night."""
    expect(page.locator(".cause .count")).to_contain_text(["1", "1", "2", "1"])
    page.locator(".cause details").evaluate_all("all => all.forEach((one) => { one.open = true; })")


def violations(page: Page) -> list:
    """The rules of axe-core that the page breaks. Its script must be loaded."""
    return page.evaluate("axe.run({ resultTypes: ['violations'] }).then((found) => found.violations.map((one) => [one.id, one.nodes.map((node) => node.html)]))")


def wait_for_content(page: Page, place: str) -> None:
    for selector in ("main table",) if place else (".cause", ".chart", ".chips a"):
        expect(page.locator(selector).first).to_be_visible()


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        program = shutil.which("chromium")
        assert program, "scripts/setup installs chromium"
        opened = playwright.chromium.launch(executable_path=program, args=CHROMIUM_OPTIONS)
        yield opened
        opened.close()


def of_somebody_who(browser: Browser, font_size: int, options: dict) -> BrowserContext:
    """The size of text is a setting of the whole browser."""
    folder = Path(tempfile.mkdtemp(prefix="browser-"))
    (folder / "Default").mkdir()
    (folder / "Default/Preferences").write_text(json.dumps({"webkit": {"webprefs": {"default_font_size": font_size}}}), encoding="utf-8")
    context = browser.browser_type.launch_persistent_context(folder, executable_path=shutil.which("chromium"), args=CHROMIUM_OPTIONS, **options)
    context.on("close", lambda _: shutil.rmtree(folder, ignore_errors=True))
    return context


@pytest.fixture
def look(browser: Browser) -> Iterator[Callable[..., Page]]:
    """look(url, …): a blank browser there; `prepare(page)` comes before, and `font_size` is what somebody has set for all pages.

    Whatever it complains about, or asks elsewhere for, fails the test.
    """
    faults: list[str] = []
    contexts = []

    def start(url: str, prepare: Callable[[Page], None] = lambda _: None, font_size: int = 0, **options) -> Page:
        options = {"viewport": {"width": 1280, "height": 800}, "locale": "en-US", "timezone_id": "UTC", **options}
        context = of_somebody_who(browser, font_size, options) if font_size else browser.new_context(**options)
        contexts.append(context)
        page = context.new_page()
        page.set_default_timeout(60_000)
        origin = url.split("/", 3)[:3]
        page.on("pageerror", lambda error: faults.append(f"error: {error}"))
        # A request that fails is told as an error, too, and may be what the test is about.
        page.on("console", lambda said: said.type == "error" and "Failed to load" not in said.text and faults.append(said.text))
        page.on("request", lambda request: request.url.split("/", 3)[:3] != origin and faults.append(f"asks {request.url}"))
        prepare(page)
        page.goto(url)
        return page

    yield start
    for context in contexts:
        context.close()
    assert faults == []


@pytest.fixture(scope="session")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the console's scripts and what checks them."""
    folder = tmp_path_factory.mktemp("packages")
    for file in ("package.json", "eslint.config.js", "sentence.test.mjs", "findings.test.mjs", "pictures.test.mjs"):
        shutil.copy(Path(__file__).parent / file, folder)
    shutil.copytree(SCRIPTS, folder / "console")
    environment = {"NODE_EXTRA_CA_CERTS": "/etc/ssl/certs/ca-certificates.crt", **os.environ}
    subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"], cwd=folder, check=True, env=environment, capture_output=True)
    return folder
