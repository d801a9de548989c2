"""Every item can be reached, and a search or an export acts on what the screen shows."""

import json
import re

from playwright.sync_api import expect
from stack import Cluster, call, wait_until


def search(page, text):
    page.locator("#wanted").fill(text)
    page.locator("#wanted").press("Enter")


def test_sessions_of_one_owner_are_told_apart(calm, look):
    sessions = {}
    for host in "cd":
        opened = call("POST", f"{calm.url}/v1/sessions", {"owner": "mail", "ttl": "60s", "metadata": {"host": host}})
        sessions[host] = opened.json["session"]
    page = look(f"{calm.url}/console/#/locks")
    expect(page.get_by_role("row", name="mail")).to_have_count(2)
    for host, session in sessions.items():
        expect(page.get_by_role("row", name=f"host={host}")).to_contain_text(session[-6:])


def test_each_lock_is_reached_and_its_session_ended(calm, look):
    sessions = [
        call("POST", f"{calm.url}/v1/sessions", {"owner": "billing", "ttl": "60s", "metadata": {"host": host}}).json[
            "session"
        ]
        for host in "ab"
    ]
    for number in range(210):
        claim = {
            "session": sessions[number == 209],
            "claim": f"claim-of-lock-{number}",
            "locks": [{"name": f"lock-{number:03}"}],
        }
        assert call("POST", f"{calm.url}/v1/locks", claim).status == 200
    page = look(f"{calm.url}/console/#/locks")
    locks = page.get_by_role("table", name="Locks").locator("tbody tr")
    for shown in (100, 200):
        expect(locks).to_have_count(shown)
        page.get_by_role("button", name="More").click()
    expect(locks).to_have_count(210)
    page.get_by_label("Name begins with").fill("lock-209")
    page.keyboard.press("Enter")
    expect(locks).to_have_count(1)
    row = page.get_by_role("row", name="host=b")
    expect(row).to_contain_text("lock-209")
    row.get_by_role("button").click()
    expect(page.get_by_role("dialog")).to_contain_text(sessions[1][-6:])
    page.get_by_label("Reason").fill("its host is gone")
    page.keyboard.press("Enter")
    expect(page.locator("main")).to_contain_text("Nothing matches.")
    assert call("GET", f"{calm.url}/v1/audit").json["actions"][0]["reason"] == "its host is gone"


def test_a_long_audit_trail_still_gets_new_entries(calm, look):
    call("PUT", f"{calm.url}/v1/transactions/open-1", {"mode": "interactive", "timeout": "5m"})

    def retry(reason):
        call("POST", f"{calm.url}/v1/transactions/open-1/retry", {"reason": reason})

    for number in range(51):
        retry(f"attempt {number}.")
    page = look(f"{calm.url}/console/#/actions")
    page.get_by_role("button", name="More").click()
    expect(page.get_by_text("attempt 0.")).to_be_visible()
    retry("the newest")
    expect(page.get_by_text("the newest")).to_be_visible()
    expect(page.get_by_text("attempt 0.")).to_be_visible()


def test_the_same_search_is_run_again(calm, look):
    page = look(f"{calm.url}/console/#/transactions")
    search(page, "cart-")
    expect(page.locator("main")).to_contain_text("No transaction matches.")
    calm.order("cart-1", "orders")
    search(page, "cart-")
    expect(page.get_by_role("link", name="cart-1")).to_be_visible()


def test_the_last_second_of_a_filter_counts(calm, look):
    second = call("GET", f"{calm.url}/v1/transactions/order-17").json["decided_at"][:19].removesuffix(":00")
    page = look(f"{calm.url}/console/#/transactions")
    page.locator("[name=outcome]").select_option("aborted")
    page.locator("[name=until]").fill(second)
    page.locator("[name=until]").press("Enter")
    expect(page).to_have_url(re.compile("aborted"))
    expect(page.locator("tbody a")).to_have_text(["order-17"])
    expect(page.locator("[name=until]")).to_have_value(second)


def test_no_filter_has_another_meaning_of_in_doubt(calm, look):
    page = look(f"{calm.url}/console/#/transactions")
    expect(page.locator("[name=outcome]")).to_be_visible()
    expect(page.get_by_role("option", name="in doubt")).to_have_count(0)


def test_an_export_follows_the_form(calm, look):
    page = look(f"{calm.url}/console/#/transactions")
    page.locator("[name=outcome]").select_option("aborted")
    with page.expect_download() as saved:
        page.get_by_role("button", name="JSON").click()
    assert [one["xid"] for one in json.loads(saved.value.path().read_text())] == ["order-17"]
    expect(page.locator("tbody a")).to_have_text(["order-17"])


def test_shortened_metadata_ends_with_a_whole_character(calm, look):
    for xid, start in (("smile-1", ""), ("smile-2", "x")):  # one of them is cut inside a character
        calm.order(xid, "orders", note=start + "😀" * 40)
    briefs = look(f"{calm.url}/console/#/transactions?search=smile").get_by_text("note=")
    expect(briefs).to_have_text([re.compile("😀…$")] * 2)


def test_list_search_and_page_agree_on_an_expired_transaction(tmp_path, look):
    with Cluster(1, tmp_path, {"transactions.finished_retained": "1"}) as group:
        group.start()
        url = group.urls[0]
        for xid in ("old", "new", "newer"):
            call("PUT", f"{url}/v1/transactions/{xid}", {"mode": "interactive"})
            call("POST", f"{url}/v1/transactions/{xid}/commit", {"wait_for": "completion"})
        wait_until(
            lambda: call("GET", f"{url}/v1/transactions/old").member("details_expired"), "its details have expired"
        )
        for place in ("transactions?search=old", "search?q=old"):
            expect(look(f"{url}/console/#/{place}").locator("main")).to_contain_text(
                re.compile("committed. Its details have expired")
            )
