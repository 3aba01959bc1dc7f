"""Settings for every test: what the machine or the calling shell is like must not decide a result."""

import gc
import json
import os
import shutil
import signal
import sys
from collections.abc import Callable, Generator, Iterator
from functools import cache
from itertools import count
from pathlib import Path
from secrets import token_urlsafe
from types import SimpleNamespace

import pytest
import typer.main
from hypothesis import settings

from govcloud import home
from stacks.engine import secrets
from tests.suites import SLOWEST, SLOWEST_PATHS, find_suite

# No deadline each: a busy machine is not a fault.
settings.register_profile("steady", deadline=None)
settings.load_profile("steady")

# A shell starts what runs in its background with Ctrl-C ignored, programs hand that on, and govcloud keeps it
# so. The tests interrupt what they start, and have to be able to from there too.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# A command without a path must not reach the developer's own cloud.
os.environ.pop("GOVCLOUD_TOPOLOGY", None)
# A deployment to mock sites must not install a timer on this machine.
os.environ["GOVCLOUD_RENEWAL_TIMER"] = "off"
# The findings of a topology must not change when its software reaches its end of life.
os.environ["GOVCLOUD_SUPPORT_DATE"] = "2026-01-01"

# What tests/tools.sh has unpacked.
os.environ["PATH"] += os.pathsep + str(Path(sys.prefix, "tools"))

# Typer inspects the signatures of all commands for every command line, which takes longer than most commands.
typer.main.get_params_from_function = cache(typer.main.get_params_from_function)

ALLOWED_SKIPS = {
    "tests/lab/test_pulumi_cli.py": "Pulumi's OpenStack plug-in is in no package registry",
}
"""The prefixes of the tests that CI may skip, each with its reason."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", help="run only this suite of tests/suites.py")
    parser.addoption("--write-suites", type=Path, metavar="FILE", help="write the test IDs of every suite as JSON")
    parser.addoption("--fail-on-skip", action="store_true", help="fail every skipped test or module")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker the import of all test files when the suite lists its own."""
    if config.getoption("suite") == SLOWEST and collection_path.match("test_*.py"):
        return not collection_path.relative_to(Path(__file__).parent).as_posix().startswith(SLOWEST_PATHS) or None
    return None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    suites: dict[str, list[pytest.Item]] = {}
    for item in items:
        suites.setdefault(find_suite(item.nodeid, {mark.name for mark in item.iter_markers()}), []).append(item)
    if path := config.getoption("write_suites"):
        path.write_text(json.dumps({name: [item.nodeid for item in suite] for name, suite in suites.items()}))
    if selected := config.getoption("suite"):
        items[:] = suites.pop(selected, [])
        config.hook.pytest_deselected(items=[item for suite in suites.values() for item in suite])


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Exempt all imported code from garbage collection, whose full rounds would pause any test for most of a second."""
    gc.disable()  # imports create many objects and little garbage
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


def fail_forbidden_skip(report: pytest.TestReport | pytest.CollectReport, config: pytest.Config) -> None:
    """Fail a skip in a release group, and an unlisted one in CI: it would let untested changes pass."""
    is_ci = os.environ.get("CI", "").lower() in {"true", "1"}
    if report.skipped and config.getoption("fail_on_skip"):
        report.outcome, report.longrepr = "failed", f"skipped, which --fail-on-skip forbids: {report.longrepr}"
    elif report.skipped and is_ci and not report.nodeid.startswith(tuple(ALLOWED_SKIPS)):
        report.outcome, report.longrepr = "failed", f"skipped, but not listed in ALLOWED_SKIPS: {report.longrepr}"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    fail_forbidden_skip(report, item.config)
    terminal = item.config.pluginmanager.get_plugin("terminalreporter")
    if report.failed and terminal and item.get_closest_marker("lab"):
        # The summary can be an hour away, and by then the lab is gone.
        terminal.write_line(f"\n{report.longreprtext}")
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    report = yield
    fail_forbidden_skip(report, collector.config)
    return report


@cache
def draw_once(generate: Callable[[int], str | bytes], size: int, position: int) -> str | bytes:
    return generate(size)


@pytest.fixture(autouse=True)
def reuse_derived_keys() -> Iterator[None]:
    """Give each test the same sequence of salts and generated passphrases, so that their keys are already cached.

    A derivation takes a third of a second. Unlike fewer rounds, this keeps the state readable for subprocesses.
    """
    salts, passphrases, rounds = count(), count(), secrets._ROUNDS

    def generate_bytes(size: int) -> str | bytes:
        # A test that lowers the rounds must not leave its keys in the cache under a shared salt.
        is_shared = (size, rounds) == (secrets._SALT_BYTES, secrets._ROUNDS)
        return draw_once(os.urandom, size, next(salts)) if is_shared else os.urandom(size)

    def generate_passphrase(size: int) -> str | bytes:
        return draw_once(token_urlsafe, size, next(passphrases))

    # Requesting `monkeypatch` here would keep every test's patches active while its other fixtures clean up.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(secrets, "os", SimpleNamespace(urandom=generate_bytes))
        patch.setattr(home, "secrets", SimpleNamespace(token_urlsafe=generate_passphrase))
        yield


@pytest.fixture(scope="session")
def etcd_program() -> str:
    return shutil.which("etcd") or pytest.skip("needs etcd: make tools")
