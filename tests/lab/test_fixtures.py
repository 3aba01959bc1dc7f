"""The lab fixtures: when the shared city is up, and what happens on a machine that cannot run a lab."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CONFTEST = """
from contextlib import contextmanager
import tests.lab.conftest
from tests.lab.conftest import pytest_collection_modifyitems, pytest_runtest_teardown, stage

@contextmanager
def announce(city, edit):
    print("\\nevent up")
    yield city
    print("\\nevent down")

tests.lab.conftest.deployed = announce
"""
MODULE = """
import pytest
pytestmark = pytest.mark.lab
def test_other(): print("\\nevent other")
def test_shared(stage): print("\\nevent shared")
"""


@pytest.mark.slow
def test_stage_is_raised_once_and_is_down_before_other_tests(tmp_path: Path) -> None:
    """Three modules in random order share one city."""
    (tmp_path / "conftest.py").write_text(CONFTEST)
    for name in "abc":
        (tmp_path / f"test_{name}.py").write_text(MODULE)

    argv = [sys.executable, "-m", "pytest", "-qs", "-p", "no:cacheprovider", f"--rootdir={tmp_path}", str(tmp_path)]
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=120, check=True)

    events = [line.split()[1] for line in done.stdout.splitlines() if line.startswith("event")]
    assert events == ["up", *["shared"] * 3, "down", *["other"] * 3]
