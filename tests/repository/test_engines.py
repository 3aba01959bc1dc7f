"""Every kind is in the registries that it needs, and mypy checks its modules against their protocols."""

import inspect
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from dr_drills.failover.engines import DRIVER_CLASSES
from dr_drills.failover.observe.engines import GROUP_OBSERVERS
from dr_drills.incidents.engines import RECORD_ENGINES
from dr_drills.workloads.engines import CLIENT_ENGINES
from health.probes.sql_steps.engines import SQL_STEP_ENGINES
from health.service_checks import ServiceChecks, load_service_checks
from inventories.settings.engines import CACHE_SETTINGS, DATABASE_SETTINGS
from inventories.settings.kinds import KIND_SETTINGS
from operations.isolated_failover.engines import ISOLATED_CACHES, ISOLATED_DATABASES
from operations.restore.engines import CACHE_FLUSHERS, CLUSTER_REBUILDERS, REBUILD_TIME_FINDERS, RESTORE_ENGINES
from tests.repository.rules import ENGINE_REGISTRIES
from tests.repository.sources import ROOT
from topology.derived.applications import SERVICE_KIND_BY_NEED_KEY
from topology.derived.service_kind import ServiceKindSpec, get_kind_spec
from topology.kind_names import SERVICE_KIND_NAMES
from topology.planning.shared_rules import GROUP_KINDS

DATABASE_KINDS = {name for name in SERVICE_KIND_NAMES if get_kind_spec(name).is_database}
CACHE_KINDS = {SERVICE_KIND_BY_NEED_KEY["cache"]}
REGISTRIES = {
    "KIND_SETTINGS": (KIND_SETTINGS, SERVICE_KIND_NAMES),
    "DATABASE_SETTINGS": (DATABASE_SETTINGS, DATABASE_KINDS),
    "SQL_STEP_ENGINES": (SQL_STEP_ENGINES, DATABASE_KINDS),
    "CLIENT_ENGINES": (CLIENT_ENGINES, DATABASE_KINDS),
    "DRIVER_CLASSES": (DRIVER_CLASSES, DATABASE_KINDS),
    "RECORD_ENGINES": (RECORD_ENGINES, DATABASE_KINDS),
    "RESTORE_ENGINES": (RESTORE_ENGINES, DATABASE_KINDS),
    "ISOLATED_DATABASES": (ISOLATED_DATABASES, DATABASE_KINDS),
    "GROUP_OBSERVERS": (GROUP_OBSERVERS, GROUP_KINDS),
    "CACHE_SETTINGS": (CACHE_SETTINGS, CACHE_KINDS),
    "CACHE_FLUSHERS": (CACHE_FLUSHERS, CACHE_KINDS),
    "ISOLATED_CACHES": (ISOLATED_CACHES, CACHE_KINDS),
}
REMOVED_FUNCTIONS = {
    "dr_drills/failover/mysql.py": "estimate_data_loss",
    "dr_drills/failover/observe/mysql.py": "build_group_state",
    "dr_drills/incidents/postgresql.py": "count_transactions",
    "dr_drills/workloads/mysql.py": "build_marker_insert",
    "health/probes/sql_steps/postgresql.py": "run_step",
    "inventories/settings/redis.py": "derive_cache_passwords",
    "inventories/settings/repository.py": "variables",
    "operations/isolated_failover/postgresql.py": "copy_databases",
    "operations/restore/mysql.py": "compare_databases",
}
CALLS, CALLER = "playbooks/host/faults.py", "dr_drills/faults/injector.py"
CHECKED = (*ENGINE_REGISTRIES, CALLS, CALLER)
REMOVED_FIELDS = {"rules": "SetFault", "dropped": "FaultEffect"}
"""A field of a request and one of a reply, each with its class in CALLS."""


@pytest.mark.parametrize("name", REGISTRIES)
def test_registry_has_the_own_module_of_every_kind_that_needs_it(name: str) -> None:
    """The type checker notices neither a missing entry, nor one that names another kind's module."""
    registry, kinds = REGISTRIES[name]
    modules = {kind: Path(inspect.getfile(engine)).stem for kind, engine in registry.items()}

    assert modules == {kind: kind.replace("-", "_") for kind in kinds}


def test_every_database_has_one_way_to_rebuild() -> None:
    """`restore --rebuild` must not fail on a look-up after all volumes are lost."""
    assert sorted([*CLUSTER_REBUILDERS, *REBUILD_TIME_FINDERS]) == sorted(DATABASE_KINDS)


def test_kinds_imported_by_name_have_the_declared_types() -> None:
    """The type checker sees each KIND being built, but not being looked up."""
    assert {type(get_kind_spec(name)) for name in SERVICE_KIND_NAMES} == {ServiceKindSpec}
    assert set(map(type, load_service_checks())) == {ServiceChecks}


def run_mypy(cache: Path, *options: str | Path) -> subprocess.CompletedProcess[str]:
    modules = (f"--module={path.removesuffix('.py').replace('/', '.')}" for path in CHECKED)
    command = [sys.executable, "-m", "mypy", "--cache-dir", cache, *options, *modules]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False, timeout=900)


@pytest.mark.slow
def test_mypy_fails_when_an_engine_lacks_a_function_or_a_call_a_field(tmp_path: Path) -> None:
    """One function is removed behind each registry, and every registry must report an error. So must a call's user.

    mypy misses the error in a registry that is declared as a Mapping instead of a dict.
    """
    cache, shadows = tmp_path / "cache", []
    if (ROOT / ".mypy_cache").is_dir():
        shutil.copytree(ROOT / ".mypy_cache", cache)
    for path, function in REMOVED_FUNCTIONS.items():
        shadow, text = tmp_path / f"{function}.py", (ROOT / path).read_text(encoding="utf-8")
        shadow.write_text(text.replace(f"def {function}(", f"def removed_{function}("), encoding="utf-8")
        shadows += ["--shadow-file", path, shadow]
    text = (ROOT / CALLS).read_text(encoding="utf-8")
    (tmp_path / "calls.py").write_text(re.sub(rf"(?m)^    ({'|'.join(REMOVED_FIELDS)}): .*\n", "", text), "utf-8")
    shadows += ["--shadow-file", CALLS, tmp_path / "calls.py"]

    control, broken = run_mypy(cache), run_mypy(cache, *shadows)

    assert control.returncode == 0, control.stdout + control.stderr
    assert broken.returncode == 1, broken.stdout + broken.stderr
    errors = re.findall(r"^(\S+):\d+: error: (.*)", broken.stdout, re.MULTILINE)
    assert {path for path, _ in errors} == set(CHECKED), broken.stdout
    for field, name in REMOVED_FIELDS.items():
        assert any(path == CALLER and f'"{field}"' in why and f'"{name}"' in why for path, why in errors), broken.stdout
