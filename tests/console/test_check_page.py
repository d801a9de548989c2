"""The console shows the result of `concordat check`."""

from checks import DATABASE, ReportingService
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
