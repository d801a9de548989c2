"""What the console shows at a glance: one screen, waterfalls and the map."""

from __future__ import annotations

import re
from collections.abc import Callable

from conftest import SCRIPTS, Night, wait_for_content
from playwright.sync_api import Page, Route, expect
from stack import call

Look = Callable[..., Page]


def test_the_overview_fits_one_screen(night: Night, look: Look) -> None:
    """Also with many causes. A delay is no alarm, and a count is not that of the listed transactions."""
    page = look(f"{night.url}/console/", viewport={"width": 1440, "height": 900})
    expect(page.locator(".verdict")).to_contain_text("4 transactions wait")
    expect(page.locator(".cause.busy").first).to_contain_text("Waiting as planned")
    summary = page.request.get(f"{night.url}/v1/summary").json()
    summary["causes"] += [{**summary["causes"][1], "participant": f"p{n}", "count": 100_000} for n in range(20)]

    def with_many(route: Route) -> None:
        route.fulfill(json=summary)

    page.route("**/v1/summary", with_many)
    expect(page.get_by_text("more causes")).to_be_visible()
    wait_for_content(page, "")
    assert page.evaluate("document.documentElement.scrollHeight") <= 900
    page.get_by_text("p0 has not").click()
    expect(page.locator("main")).to_contain_text("The oldest 1 of 100,000.")


def test_the_focus_stays_when_rows_change_places(night: Night, look: Look) -> None:
    """The row with the focus becomes the oldest, and moves up."""
    summary = call("GET", f"{night.url}/v1/summary").json
    summary["causes"] = [
        {"cause": "participant", "participant": f"p{n}", "count": 1, "oldest": [], "since": f"202{n}-01-01T00:00:00Z"}
        for n in (1, 2)
    ]
    page = look(
        f"{night.url}/console/", lambda page: page.route("**/v1/summary", lambda route: route.fulfill(json=summary))
    )
    row = page.locator(".cause summary", has_text="p2")
    row.focus()
    summary["causes"][1]["since"] = "2020-01-01T00:00:00Z"
    expect(page.locator(".cause")).to_contain_text(["p2", "p1"])
    expect(row).to_be_focused()


def test_the_axis_stays_in_view_above_a_long_timeline(night: Night, look: Look) -> None:
    page = look(f"{night.url}/console/#/transactions/checkout-1", viewport={"width": 1280, "height": 200})
    page.locator(".lane").last.evaluate("lane => lane.scrollIntoView()")
    expect(page.locator(".ruler")).to_be_in_viewport()


def test_the_page_loads_only_its_own_files_and_each_once(night: Night, look: Look) -> None:
    page = look(f"{night.url}/console/#/actions")
    wait_for_content(page, "actions")
    names = page.evaluate("performance.getEntriesByType('resource').map(({ name }) => name)")
    loaded = [name.rpartition("/")[2] for name in names if "/v1/" not in name and not name.endswith("icon.svg")]
    assert sorted(loaded) == sorted(["console.css", *(script.name for script in SCRIPTS.glob("*.js"))])


def test_a_joined_transaction_shows_who_called_whom(night: Night, look: Look) -> None:
    night.check_out("checkout-2")  # the map forgets after ten minutes
    page = look(f"{night.url}/console/#/transactions/checkout-2")
    expect(page.locator(".who")).to_have_text(
        ["Transaction", "shop no branch of its own", "orders POST /carts", "payments POST /debit"]
    )
    expect(page.locator(".track .bar.commit")).to_have_count(2)
    page.get_by_text("Timeline as a table").click()
    expect(page.get_by_role("row", name=re.compile("^payments commit "))).to_be_visible()
    page.get_by_text("events as a list").click()
    expect(page.get_by_role("row", name="voted_yes payments")).to_be_visible()
    expect(page.locator(".title")).to_contain_text("joined")
    expect(page.locator("main")).not_to_contain_text(re.compile("saga|c0ffee", re.IGNORECASE))

    page.get_by_role("link", name="Participants").click()
    expect(page.locator(".service[data-key=shipping]")).to_contain_text("no answer · 2 waiting")
    expect(page.locator("tr[data-key=hotels] .badge.bad")).to_have_text("needs an operator")  # it refuses an undo
    expect(page.locator(".map .link.calls")).to_have_count(2)
    page.get_by_text("Links as a table").click()
    for link in ("shop calls orders", "orders calls payments", "orders commits with shipping"):
        expect(page.get_by_role("cell", name=link)).to_be_visible()


def test_a_late_answer_hides_no_other_part_of_the_overview(night: Night, look: Look) -> None:
    held: list[Route] = []

    def prepare(page: Page) -> None:
        page.add_init_script("AbortSignal.timeout = () => new AbortController().signal")  # no read gives up
        page.route("**/v1/history*", lambda route: held.append(route))

    page = look(f"{night.url}/console/", prepare)
    expect(page.locator(".verdict")).to_contain_text("needs an operator")
    held[0].continue_()
    expect(page.locator(".chart")).to_have_count(4)
