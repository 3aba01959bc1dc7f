"""Settings for every test: what the machine or the calling shell is like must not decide a result."""

from __future__ import annotations

import gc
import os
import shutil
import signal
import sys
from collections.abc import Generator
from pathlib import Path

import pytest
from hypothesis import settings

# No deadline each: a busy machine is not a fault.
settings.register_profile("steady", deadline=None)
settings.load_profile("steady")

# A shell starts what runs in its background with Ctrl-C ignored, programs hand that on, and govcloud keeps it
# so. The tests interrupt what they start, and have to be able to from there too.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# A command without a path must not reach the developer's own cloud.
os.environ.pop("GOVCLOUD_TOPOLOGY", None)

# What tests/tools.sh has unpacked.
os.environ["PATH"] += os.pathsep + str(Path(sys.prefix, "tools"))

ALLOWED_SKIPS = {
    "tests/lab/test_pulumi_cli.py": "Pulumi's OpenStack plug-in is in no package registry",
}
"""The prefixes of the tests that CI may skip, each with its reason."""


def pytest_collection_finish() -> None:
    """Exempt all imported code from garbage collection, whose full rounds would pause any test for most of a second."""
    gc.collect()
    gc.freeze()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """In CI, fail a test that is skipped without being listed: a skip would let untested changes pass."""
    report = yield
    is_ci = os.environ.get("CI", "").lower() in {"true", "1"}
    if is_ci and report.skipped and not item.nodeid.startswith(tuple(ALLOWED_SKIPS)):
        report.outcome, report.longrepr = "failed", f"skipped, but not listed in ALLOWED_SKIPS: {report.longrepr}"
    return report


@pytest.fixture(scope="session")
def etcd_program() -> str:
    return shutil.which("etcd") or pytest.skip("needs etcd: make tools")
