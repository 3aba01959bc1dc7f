"""The lab fixtures: when each lab is up."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CONFTEST = """
from contextlib import contextmanager
import tests.lab.conftest
from tests.lab.conftest import demo_city, pytest_collection_modifyitems, pytest_runtest_teardown, small_city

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
@pytest.mark.first
def test_own_first(own): print("\\nevent first")
def test_demo(demo_city): print("\\nevent demo_city")
def test_small(small_city): print("\\nevent small_city")
"""
MIXED_MODULE = """
import pytest
pytestmark = pytest.mark.lab
@pytest.fixture(scope="module")
def tenant(demo_city):
    yield
    print("\\nevent cleanup")
def test_with_lab(tenant): pass
def test_without_lab(): pass
"""


def list_events(folder: Path, *modules: str) -> list[str]:
    """Run test modules with the lab fixtures, and return what they announce."""
    (folder / "conftest.py").write_text(CONFTEST)
    for number, module in enumerate(modules):
        (folder / f"test_{number}.py").write_text(module)
    argv = [sys.executable, "-m", "pytest", "-qs", "-p", "no:cacheprovider", f"--rootdir={folder}", str(folder)]
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=120, check=True)
    return [line.split()[1] for line in done.stdout.splitlines() if line.startswith("event")]


@pytest.mark.slow
def test_each_lab_is_raised_once_and_is_down_before_the_next(tmp_path: Path) -> None:
    """Three modules in random order share two cities, and each has one of its own."""
    shared = [event for lab in ("small_city", "demo_city") for event in ("up", lab, lab, lab, "down")]

    assert list_events(tmp_path, *[MODULE] * 3) == [*shared, *["up", "first", "own", "last", "down"] * 3]


@pytest.mark.slow
def test_lab_outlives_the_fixtures_that_use_it(tmp_path: Path) -> None:
    """The module's last test needs no lab, and its fixture cleans up only after that test."""
    assert list_events(tmp_path, MIXED_MODULE) == ["up", "cleanup", "down"]
