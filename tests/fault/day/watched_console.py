"""The web console of an installation, in a real browser."""

import contextlib
import shutil

from playwright.sync_api import sync_playwright


class WatchedConsole:
    """The browser ends with the installation."""

    def __init__(self, site):
        self._site, playwright = site, site.enter_context(sync_playwright())
        self._browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--no-sandbox"])

    @contextlib.contextmanager
    def banner(self):
        """Opens the overview, and gives a function that reads its banner."""
        with self._browser.new_context(ignore_https_errors=True, locale="en-US") as context:
            page = context.new_page()
            page.goto(f"https://{self._site.leader()}:8700/console/")
            page.get_by_label("Token").fill((self._site.files / "operator/token").read_text().strip())
            # Until the first check has ended, the banner knows nothing of databases and events.
            with page.expect_response(lambda answer: "/v1/check" in answer.url and answer.ok):
                page.keyboard.press("Enter")

            def read():
                page.wait_for_timeout(500)  # The browser's events are handled only during such calls.
                return " ".join(page.locator(".verdict").inner_text().split())

            yield read
