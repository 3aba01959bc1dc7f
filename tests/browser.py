"""Runs `govcloud dashboard` as a user would, and opens it in Chromium."""

import re
import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Page, sync_playwright

from tests.lab.command import Govcloud, RunningCommand

BROWSERS = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", "chrome")


def find_browser() -> str:
    return next(filter(None, map(shutil.which, BROWSERS)), None) or pytest.skip("needs Chromium: make tools")


@contextmanager
def run_dashboard(govcloud: Govcloud, *words: str | Path) -> Iterator[tuple[str, RunningCommand]]:
    """Yield the dashboard's URL and process. Ctrl-C must end it without an error."""
    running = govcloud.start("dashboard", *words, "--port", "0")
    try:
        url = re.search(r"http\S+/", running.process.stdout.readline())
        assert url, running.process.stderr.read()
        yield url[0], running
    finally:
        running.signal(signal.SIGCONT)
        running.signal(signal.SIGINT)
        ended = running.wait(60)
    assert (ended.code, ended.err) == (0, "")


def list_overflowing(page: Page) -> list[str]:
    """Return the first elements beyond the right edge if the whole page scrolls sideways, and otherwise nothing."""
    return page.evaluate("""() => {
      const {scrollWidth, clientWidth} = document.documentElement;
      const wide = [...document.querySelectorAll('*')].filter(one => one.getBoundingClientRect().right > clientWidth);
      return scrollWidth > clientWidth ? ['html', ...wide.slice(0, 5).map(one => one.outerHTML.slice(0, 80))] : [];
    }""")


@contextmanager
def open_page(url: str) -> Iterator[Page]:
    """Yield the page, which must raise no script error and load nothing from elsewhere."""
    errors, requests = [], []
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=find_browser()).new_page()
        page.set_default_timeout(120_000)
        page.on("pageerror", lambda error: errors.append(error.message))
        page.on("request", lambda request: requests.append(request.url))
        page.goto(url)
        yield page
    assert (errors, [one for one in requests if not one.startswith(url)]) == ([], [])
