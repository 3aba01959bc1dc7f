"""The host package is complete in itself, and a program's launcher changes with all of that program's code."""

import ast
import re
import shutil
import subprocess
import sys

import pytest

from playbooks.controller import host_package
from playbooks.controller.host_package import (
    PACKAGE,
    PROGRAMS,
    SYSTEM,
    build_host_package,
    build_standalone_program,
    list_needed_modules,
)
from tests.repository.rules import KNOWN
from tests.repository.sources import ROOT, tracked
from tests.repository.test_imports import imported

DEBIAN_LIBRARIES = {"applications": ("jinja2", "psycopg", "pymysql"), "mysql": ("pymysql",), "redis": ("redis",)}


@pytest.fixture
def copy(tmp_path, monkeypatch):
    """Build the package from a copy of its source, which the test may edit."""
    shutil.copytree(ROOT / "playbooks/host", tmp_path / "playbooks/host", ignore=shutil.ignore_patterns("*.pyc"))
    monkeypatch.setattr(host_package, "ROOT", tmp_path)
    return tmp_path / "playbooks/host"


def list_imports(text):
    return set(imported(ast.parse(text), with_types=True))


def test_change_of_an_imported_module_changes_only_its_programs(copy):
    """The roles restart a unit when its launcher has changed."""
    before = build_host_package.__wrapped__()
    with (copy / "backup/backup_archive.py").open("a") as file:
        file.write("# changed\n")
    after = build_host_package.__wrapped__()

    changed = {name for name in after if after[name] != before[name]}
    assert {"archive_sender.py", "VERSION"} <= changed
    assert not {"patroni_guard.py", "failover_agent.py", "lease_agent.py", "govcloud-application"} & changed


def test_change_of_the_movers_code_changes_no_host(copy):
    before = build_host_package.__wrapped__()
    with (copy / "disks/scan.py").open("a") as file:
        file.write("# changed\n")

    assert build_host_package.__wrapped__() == before


def test_needed_modules_include_every_import_that_python_sees():
    """They are found by a pattern, because Ansible must not parse the whole package in each run."""
    modules = {name[:-3].replace("/", "."): text for name, text in build_host_package().items() if "/" in name}
    for module, text in modules.items():
        if not module.endswith("__init__"):
            assert list_imports(text) & modules.keys() <= set(list_needed_modules(module)), module


def test_package_imports_nothing_else_of_the_project():
    """The hosts have no other part of it."""
    names = {one for name, text in build_host_package().items() if "/" in name for one in list_imports(text)}

    assert [name for name in names if name.split(".")[0] in KNOWN and not name.startswith(PACKAGE)] == []


def test_programs_of_the_system_interpreter_need_no_library():
    """Only the agents of applications, MySQL and Redis have libraries from Debian; the others have environments."""
    files = build_host_package()
    for name, (interpreter, module) in PROGRAMS.items():
        texts = (files[one.replace(".", "/") + ".py"] for one in list_needed_modules(f"{PACKAGE}.{module}"))
        libraries = {one.split(".")[0] for text in texts for one in list_imports(text)} - sys.stdlib_module_names
        allowed = {"playbooks", *DEBIAN_LIBRARIES.get(module.removeprefix("audit.").split(".")[0], ())}
        assert not interpreter.startswith(SYSTEM) or libraries <= allowed, name


def test_every_program_that_is_named_by_its_path_exists():
    """Units, roles, runbooks and the controller name them."""
    pattern = re.compile(
        r"""(?:/usr/local/lib/govcloud/|patroni_tools }}/|TOOLS_DIR}/|locate_program\(")([\w.-]*\w)(?![\w/{])"""
    )
    named = {name for source in tracked() if source.package != "tests" for name in pattern.findall(source.text)}

    assert "etcd_member.py" in named
    assert named - build_host_package().keys() == set()


@pytest.mark.parametrize("name", ["database.patroni_prediction", "mysql.install", "quorum.etcd_member"])
def test_prediction_loads_without_the_package(name):
    """A check run sends it, because the host may have an older version. Only MySQL's needs a library."""
    program = f"{build_standalone_program(name)}assert module.predict_actions and 'playbooks' not in sys.modules"

    subprocess.run([sys.executable, "-I", "-"], input=program, text=True, timeout=60, check=True)


def test_standalone_program_runs_without_the_package():
    """The first task on a new host runs this way."""
    program = build_standalone_program("setup.desired_state") + "print(module.list_missing_packages([]))"

    done = subprocess.run([SYSTEM, "-IS", "-"], input=program, capture_output=True, text=True, timeout=60, check=False)

    assert done.stdout == "[]\n", done.stderr
