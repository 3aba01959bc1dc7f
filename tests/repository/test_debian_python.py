"""The controller needs a newer Python than Debian 12 has, but some modules must also run on Debian's."""

import subprocess
import tomllib
from collections.abc import Collection

from tests.repository.sources import ROOT, Source, modules
from tests.repository.test_imports import dotted, imports_among

ENTRY_POINTS = (
    "lab/openstack/inside/",
    "operations/isolated_failover/on_hosts/",
    "playbooks/action_plugins/",
    "playbooks/controller/call_loader.py",
    "playbooks/controller/remote.py",
    "playbooks/host/",
    "playbooks/inventory.py",
    "playbooks/library/",
    "playbooks/lookup_plugins/",
    "playbooks/vars_plugins/",
)


def list_needed_files(sources: Collection[Source]) -> set[str]:
    """Return the entry points, and all that they import."""
    imports, paths = imports_among(sources), {dotted(source): source.path for source in sources}
    needed, waiting = set(), {dotted(source) for source in sources if source.path.startswith(ENTRY_POINTS)}
    while waiting:
        needed |= waiting
        waiting = {other for name in waiting for other in imports[name]} - needed
    return {paths[name] for name in needed}


def list_files_linted_for_debian() -> set[str]:
    patterns = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["ruff"]["per-file-target-version"]
    script = f"shopt -s globstar nullglob; printf '%s\\n' {' '.join(patterns)}"
    return set(subprocess.check_output(["bash", "-c", script], cwd=ROOT, text=True, timeout=30).splitlines())


def test_all_that_runs_on_debians_python_is_linted_for_it() -> None:
    assert list_needed_files(modules()) - list_files_linted_for_debian() == set()


def test_an_import_of_a_controller_module_is_found() -> None:
    plugin = Source("playbooks/action_plugins/new.py", "from govcloud import parallel")

    assert "govcloud/parallel.py" in list_needed_files([*modules(), plugin]) - list_files_linted_for_debian()
