"""An operator answers for the calls of a plain service in the console."""

from plain_service import PlainService
from playwright.sync_api import expect
from stack import Cluster, call, register_participant


def test_an_operator_says_what_became_of_a_call(tmp_path, look):
    with Cluster(1, tmp_path) as group, PlainService() as mail:
        group.start()
        url = group.urls[0]
        register_participant(group, "mail", mail.url, plain={"do": {"path": "/do"}})
        mail.script("silent")
        call("PUT", f"{url}/v1/transactions/letter-1",
             {"protocol": "saga", "timeout": "10m", "steps": [{"name": "send", "participant": "mail", "payload": {}, "pivot": True}]},
             headers={"Prefer": "respond-async"})
        page = look(f"{url}/console/")
        expect(page.locator(".cause", has_text="letter-1")).to_contain_text("An operator must say whether send (mail) happened.")
        page.get_by_role("link", name="Resolve").click()
        expect(page.get_by_role("button", name="Mark send")).to_have_text(["Mark send as done…", "Mark send as not done…"])
        expect(page.locator(".legend")).to_contain_text("waits for an operator")
        expect(page.locator(".legend")).not_to_contain_text("retrying")
        page.get_by_role("button", name="Mark send as done").click()
        expect(page.get_by_role("dialog")).to_contain_text("letter-1")
        page.go_back()
        expect(page.get_by_role("dialog")).to_have_count(0)
        page.go_forward()
        page.get_by_role("button", name="Mark send as done").click()
        result = '{"id":1541815603606036481,"price":1.50}'
        expect(page.get_by_role("textbox", name="Result")).to_be_empty()
        page.get_by_role("textbox", name="Result").fill(result[:-1])
        expect(page.locator("[name=result]:invalid")).to_have_count(1)
        page.get_by_role("textbox", name="Result").fill(result)
        page.get_by_role("textbox").last.fill("in the outbox")
        page.keyboard.press("Enter")
        expect(page.locator(".sentence")).to_contain_text("Committed")
        assert result in call("GET", f"{url}/v1/transactions/letter-1").text
        assert len(mail.calls) == 1
        page.get_by_text("Results", exact=True).click()
        expect(page.get_by_text(result)).to_be_visible()
        page.goto(f"{url}/console/#/transactions")
        with page.expect_download() as saved:
            page.get_by_role("button", name="JSON").click()
        assert "1541815603606036481" in saved.value.path().read_text()
