"""A kind of service has its files, under its own name; what is missing of one is named."""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

from playbooks.controller.plays import read_plays
from tests.repository.rules import POSTGRESQL_DECLARATIONS, POSTGRESQL_MODULES, find_leaked_kinds
from tests.repository.sources import ROOT, Source
from topology.derived.service_kind import get_kind_spec
from topology.kind_names import SERVICE_KIND_NAMES
from topology.planning.plan import select_rules
from topology.planning.steps import PlanKind


def roles_of(settings: Path) -> tuple[str, ...]:
    """Return the roles that a module of settings names, without loading it."""
    found = (
        ast.literal_eval(node.value)
        for node in ast.parse(settings.read_text(encoding="utf-8")).body
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "ROLES"
    )
    return next(found, ())


def missing(kind: str) -> Iterator[str]:
    """Yield what a kind lacks, each as the file that is to be written."""
    module = kind.replace("-", "_")
    settings = ROOT / "inventories" / "settings" / f"{module}.py"
    paths = (ROOT / f"topology/kinds/{module}.py", settings, ROOT / f"health/kinds/{module}.py")
    yield from (str(path.relative_to(ROOT)) for path in paths if not path.exists())
    played = {group for play in read_plays() for group in play.groups}
    for role in roles_of(settings) if settings.exists() else (module,):
        files = (f"playbooks/roles/{role}/{name}" for name in ("tasks/main.yml", "packages.yml"))
        yield from (file for file in files if not (ROOT / file).exists())
        if f"runs_{role}" not in played:
            yield f"playbooks/site.yml: a play for runs_{role}"


@pytest.mark.parametrize("kind", SERVICE_KIND_NAMES)
def test_kind_of_service_has_all_its_files(kind: str) -> None:
    """What the language offers can be configured."""
    assert list(missing(kind)) == []


def test_kind_without_files_is_told_each_of_them() -> None:
    """Whoever adds a kind reads here what is left to write."""
    assert list(missing("message-queue")) == [
        "topology/kinds/message_queue.py",
        "inventories/settings/message_queue.py",
        "health/kinds/message_queue.py",
        "playbooks/roles/message_queue/tasks/main.yml",
        "playbooks/roles/message_queue/packages.yml",
        "playbooks/site.yml: a play for runs_message_queue",
    ]


@pytest.mark.parametrize("kind", [name for name in SERVICE_KIND_NAMES if get_kind_spec(name).is_database])
def test_database_kind_has_every_plan(kind: str) -> None:
    """Otherwise a drill or a recovery of a cloud with that kind would fail. A group never needs to finish a failback."""
    unused = {PlanKind.FINISH_FAILBACK} if get_kind_spec(kind).elects_in_group else set()

    assert all(select_rules(plan, kind) for plan in set(PlanKind) - unused)


@pytest.mark.parametrize(
    ("path", "text", "is_leak"),
    [
        ("health/readings.py", "import pymysql", True),
        ("health/readings.py", "from topology.model.mysql_packages import PACKAGES", True),
        ("health/readings.py", 'cloud.of_kind("redis")', True),
        ("health/readings.py", 'HELP = "a mysql service"', False),
        ("health/readings.py", 'cloud.of_kind("postgresql")', True),
        ("health/probes/patroni.py", 'cloud.of_kind("postgresql")', False),
        ("health/stalls.py", 'UNITS = {"postgresql": ""}', False),
        ("health/stalls.py", 'UNITS = {"mysql": ""}', True),
        ("health/stalls.py", 'def check(kind): return kind == "postgresql"', True),
        ("health/kinds/mysql.py", "from health.probes import mysql", False),
        ("health/kinds/redis.py", "from health.probes import mysql", True),
        ("topology/model/workloads.py", 'KEYS = ("mysql",)', False),
        ("topology/model/workloads.py", 'def check(kind): return kind == "mysql"', True),
    ],
)
def test_kind_is_named_only_by_its_modules_and_registries(path: str, text: str, *, is_leak: bool) -> None:
    """Prose may name it anywhere, and a registry may not hold logic about it."""
    assert any(find_leaked_kinds(Source(path, text))) is is_leak


def test_every_exemption_for_postgresql_is_needed() -> None:
    """An entry that is left behind would let the name return unnoticed."""
    for path in POSTGRESQL_MODULES | POSTGRESQL_DECLARATIONS:
        assert any(find_leaked_kinds(Source("unlisted.py", (ROOT / path).read_text(encoding="utf-8")))), path
