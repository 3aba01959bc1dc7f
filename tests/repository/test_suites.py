"""Every test belongs to exactly one of `make test`, `make acceptance`, a release group and the benchmarks."""

import re
import subprocess
from contextlib import chdir

import pytest

from tests.release.groups import LOAD_GROUPS, SOAK, build_groups, collect_suites
from tests.repository.sources import ROOT, listed
from tests.soak.__main__ import build_parser
from tests.suites import BENCHMARKS, LABS, RELEASE_GROUPS, SLOWEST, SLOWEST_PATHS, TEST, find_suite


@pytest.fixture(scope="module")
def suites() -> dict[str, list[str]]:
    with chdir(ROOT):
        return collect_suites()


def list_selected_suites(commands: str) -> list[str]:
    return re.findall(r"--suite=(\S+)", commands)


def read_ci_commands() -> str:
    targets = re.findall(r"\bmake (\w+)$", (ROOT / ".ci/run").read_text(encoding="utf-8"), re.MULTILINE)
    return subprocess.check_output(["make", "--dry-run", *targets], cwd=ROOT, text=True, timeout=60)


@pytest.mark.parametrize(
    ("markers", "suite"),
    [
        ("", TEST),
        ("slow", TEST),
        ("lab slow", LABS),
        ("pulumi_cli", LABS),
        ("lab extended", "new-feature"),
        ("slow extended", "new-feature"),
        ("lab city", "new-feature"),
        ("lab lab_internals", "lab-internals"),
        ("lab city bench", BENCHMARKS),
    ],
)
def test_new_file_gets_its_suite_from_its_markers(markers: str, suite: str) -> None:
    """No list has to name it."""
    assert find_suite("tests/lab/test_new_feature.py::test_case[a/b.c]", set(markers.split())) == suite


def test_ci_runs_the_linters_and_three_suites() -> None:
    """The quickest suite is first."""
    commands = read_ci_commands()

    assert list_selected_suites(commands) == [TEST, SLOWEST, LABS]
    assert all(tool in commands for tool in ("ruff check", "ruff format", "mypy"))


@pytest.mark.parametrize("group", LOAD_GROUPS)
def test_load_group_has_valid_options(group: str) -> None:
    """A renamed option would otherwise be noticed only at a release."""
    assert group.startswith(build_parser().parse_args(LOAD_GROUPS[group][len(SOAK) :]).command)


@pytest.mark.slow
def test_every_test_is_selected_by_exactly_one_command(suites) -> None:
    """Every test file is collected, every test is in one suite, and one command selects each suite."""
    release = " ".join(word for argv in build_groups(suites).values() for word in argv)
    selected = [*list_selected_suites(f"{read_ci_commands()} {release}"), BENCHMARKS]
    tests = [test for suite in selected for test in suites[suite]]
    files = {path for path in listed("tests") if re.search(r"/test_\w+\.py$", path)}

    assert sorted(selected) == sorted(suites)
    assert len(tests) == len(set(tests))
    assert not files - {test.partition("::")[0] for test in tests}
    assert not suites.keys() & LOAD_GROUPS


@pytest.mark.slow
def test_every_listed_prefix_selects_a_test(suites) -> None:
    """A renamed file or test would silently move to another suite."""
    for suite, prefixes in {SLOWEST: SLOWEST_PATHS, **RELEASE_GROUPS}.items():
        for prefix in prefixes:
            assert any(test.startswith(f"tests/{prefix}") for test in suites.get(suite, ())), prefix
