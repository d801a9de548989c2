"""The console shows the result of `concordat check`."""

from checks import DATABASE, ReportingService
from fake_participant import answer
from playwright.sync_api import expect
from stack import Cluster, register_participant


def test_a_failure_shows_its_cause_as_text_until_it_is_mended(tmp_path, look):
    with Cluster(1, tmp_path) as group, ReportingService() as service:
        group.start()
        register_participant(group, "stock", service.url, database=DATABASE)
        service.facts["database"]["unsafe_tables"] = ["<img src=x>"]
        page = look(f"{group.urls[0]}/console/#/check")
        row = page.get_by_role("row").filter(has_text="Survives a crash")
        expect(row).to_contain_text("fails")
        expect(row).to_contain_text("stock: a crash empties its unlogged tables: <img src=x>")
        expect(row).to_contain_text("Remedy: ALTER TABLE NAME SET LOGGED")
        service.facts["database"]["unsafe_tables"] = []
        page.get_by_role("button", name="Check again").click()
        expect(row).to_contain_text("holds")
        service.facts["shares_pooler"] = True
        page.get_by_role("button", name="Check again").click()
        expect(page.get_by_role("heading", name="Advice")).to_be_visible()
        expect(page.get_by_text("shared-pooler")).to_be_visible()


def test_the_banner_is_green_only_while_orders_and_events_flow(shop, look):
    with ReportingService() as service:
        register_participant(shop.cluster, "stock", service.url, database=DATABASE)
        page = look(f"{shop.url}/console/")
        expect(page.locator(".verdict.good")).to_contain_text("All is well")  # without fsync or backups
        service.facts["database"]["outbox"]["oldest_seconds"] = 9
        page.reload()
        expect(page.locator(".verdict.warn")).to_contain_text("Problems with events at stock")
    shop.participants["inventory"].script("prepare", answer(200, vote="no", kind="conflict", reason="locked"))
    for number in range(3):
        shop.order(f"locked-{number}", "orders", "inventory")
    page.reload()
    expect(page.locator(".verdict.bad a")).to_contain_text(["Transactions abort at inventory", "No answer from stock"])
    page.get_by_role("link", name="Transactions abort").click()
    expect(page.get_by_role("row", name="Transactions commit")).to_contain_text("3 aborted by a lock conflict")


def test_failing_orders_show_beside_a_job_that_thrives(shop, look):
    for number in range(20):
        shop.order(f"job-{number}", "inventory")
    shop.participants["inventory"].script("prepare", answer(200, vote="no", kind="conflict", reason="locked"))
    for number in range(3):
        shop.order(f"locked-{number}", "orders", "inventory")
    page = look(f"{shop.url}/console/")
    expect(page.locator(".verdict.bad")).to_contain_text("Transactions abort at inventory")
    page.goto(f"{shop.url}/console/#/participants")
    expect(page.get_by_role("row", name="inventory, orders").locator("[data-label='Recent aborts']")).to_have_text("3")
