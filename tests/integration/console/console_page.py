"""Operates the console as a user does: by roles, labels and visible text."""

from pathlib import Path

from console_cluster import PASSWORD
from playwright.sync_api import expect

PATIENCE_MS = 60_000


class Console:
    def __init__(self, browser, url):
        self.url, self.problems = url, []
        context = browser.new_context(
            viewport={"width": 1440, "height": 900}, timezone_id="Asia/Kolkata"
        )
        self.page = context.new_page()
        self.page.set_default_timeout(PATIENCE_MS)
        self.page.on("pageerror", lambda error: self.problems.append(error.stack))
        self.page.on("console", self._on_message)
        self.page.on("request", self._on_request)
        self.main, self.dialog = self.page.locator("main"), self.page.locator("dialog")
        self.rows = self.main.locator("tbody tr")

    def _on_message(self, message):
        if message.type == "error" and "Failed to load resource" not in message.text:
            self.problems.append(message.text)

    def _on_request(self, request):
        if not request.url.removeprefix("blob:").startswith(self.url):
            self.problems.append(f"outside request: {request.url}")

    def log_in(self, user):
        credentials = {"username": user, "password": PASSWORD}
        assert self.page.request.post(f"{self.url}/v1/session", data=credentials).ok

    def open(self, path):
        self.page.goto(f"{self.url}/#/{path}")

    def button(self, name, within=None):
        return (within or self.main).get_by_role("button", name=name, exact=True).first

    def click(self, name, within=None):
        self.button(name, within).click()

    def field(self, label):
        return self.dialog.get_by_label(label, exact=True)

    def fill(self, fields):
        for label, text in fields.items():
            self.field(label).fill(text)

    def submit(self):
        """Submits the dialog. Returns its error message, or None after it has closed."""
        self.dialog.locator("[type=submit]").click()
        self.page.locator("body:not(:has(dialog)), dialog [role=alert]").wait_for()
        return self.dialog.get_by_role("alert").inner_text() if self.dialog.count() else None

    def confirm(self):
        error = self.submit()
        assert error is None, error

    def shows(self, text):
        expect(self.main).to_contain_text(text)

    def row(self, text):
        return self.rows.filter(has=self.page.get_by_text(text, exact=True))

    def cell(self, row, column):
        expect(self.row(row)).to_be_visible()
        return (
            self.row(row)
            .locator("td")
            .nth(self.main.locator("th").all_text_contents().index(column))
        )

    def stat(self, label):
        return self.main.locator(f".stats dt:text-is('{label}') + dd > span")

    def region(self, name):
        return self.main.get_by_role("region", name=name, exact=True)

    def search(self, text):
        self.main.get_by_role("searchbox").fill(text)
        self.page.keyboard.press("Enter")

    def downloaded(self, action):
        with self.page.expect_download() as download:
            action()
        return Path(download.value.path()).read_bytes()
