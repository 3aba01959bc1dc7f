"""The groups of `make release`, each with the command that runs it."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.suites import NON_RELEASE_SUITES

PYTEST = (sys.executable, "-m", "pytest")
SOAK = (sys.executable, "-u", "-m", "tests.soak")
# The default load of `make soak` saturates a machine with two cores.
LIGHT_SOAK = (*SOAK, "soak", "--scale=5", "--rate=10")
LOAD_GROUPS = {
    **{f"soak-{seed}": (*LIGHT_SOAK, f"--seed={seed}", "--recovery-timeout=600") for seed in (1, 2, 3)},
    **{f"soak-mysql-{seed}": (*LIGHT_SOAK, f"--seed={seed}", "--mysql") for seed in (1, 2)},
    "stability": (*SOAK, "stability", "--scale=5"),
}
IGNORED_VARIABLES = ("PYTEST_ADDOPTS", "GOVCLOUD_TEST_TOPOLOGY", "GOVCLOUD_TEST_SMALL_CITY")
"""These could deselect tests, or point them at a lab that another commit deployed."""


def build_environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name not in IGNORED_VARIABLES}


def collect_suites() -> dict[str, list[str]]:
    """Return the test IDs of every suite in the current directory."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "suites.json")
        argv = [*PYTEST, "--collect-only", "-qqq", "--fail-on-skip", f"--write-suites={path}"]
        done = subprocess.run(argv, env=build_environment(), capture_output=True, text=True, timeout=600, check=False)
        if done.returncode:
            sys.exit(f"{done.stdout}{done.stderr}pytest could not collect the tests.")
        return json.loads(path.read_text(encoding="utf-8"))


def build_groups(suites: dict[str, list[str]]) -> dict[str, tuple[str, ...]]:
    """Return each group's command, in running order."""
    groups = dict(LOAD_GROUPS)
    for name in suites.keys() - NON_RELEASE_SUITES:
        files = sorted({test_id.partition("::")[0] for test_id in suites[name]})
        # -rA shows what passed tests printed, which is the source of the benchmarks page's figures.
        groups[name] = (*PYTEST, "-v", "-rA", "--durations=12", "--fail-on-skip", f"--suite={name}", *files)
    # The stock site keeps running after its tests, and would slow down later labs.
    return {name: groups[name] for name in sorted(groups, key=lambda name: (name == "stock", name))}
