"""The lab fixtures: when each lab is up."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CONFTEST = """
from contextlib import contextmanager
import tests.lab.conftest
from tests.lab.conftest import hall, pytest_collection_modifyitems, pytest_runtest_teardown, stage

@contextmanager
def announce(city, edit=None):
    print("\\nevent up")
    yield city
    print("\\nevent down")

tests.lab.conftest.deployed = announce
"""
MODULE = """
import pytest
import tests.lab.conftest
pytestmark = pytest.mark.lab
@pytest.fixture(scope="module")
def own():
    with tests.lab.conftest.deployed(None):
        yield
@pytest.mark.last
def test_own_last(own): print("\\nevent last")
def test_own(own): print("\\nevent own")
def test_hall(hall): print("\\nevent hall")
def test_stage(stage): print("\\nevent stage")
"""


@pytest.mark.slow
def test_each_lab_is_raised_once_and_is_down_before_the_next(tmp_path: Path) -> None:
    """Three modules in random order share two cities, and each has one of its own."""
    (tmp_path / "conftest.py").write_text(CONFTEST)
    for name in "abc":
        (tmp_path / f"test_{name}.py").write_text(MODULE)

    argv = [sys.executable, "-m", "pytest", "-qs", "-p", "no:cacheprovider", f"--rootdir={tmp_path}", str(tmp_path)]
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=120, check=True)

    events = [line.split()[1] for line in done.stdout.splitlines() if line.startswith("event")]
    shared = [event for lab in ("stage", "hall") for event in ("up", lab, lab, lab, "down")]
    assert events == [*shared, *["up", "own", "last", "down"] * 3]
