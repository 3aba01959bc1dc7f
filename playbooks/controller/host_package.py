"""Builds the host package from `playbooks/host`: its modules, a launcher for each program, and its version.

Ansible's action plugins import this module, so it needs no library but the standard one.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import cache
from graphlib import TopologicalSorter
from hashlib import sha256
from pathlib import Path

from playbooks.host.calls import REVISION
from playbooks.host.paths import OBJECT_STORE_PYTHON, PATRONI_VENV

PACKAGE = "playbooks.host"
ROOT = Path(__file__).resolve().parents[2]
SYSTEM, PATRONI, SWIFT = "/usr/bin/python3", f"{PATRONI_VENV}/bin/python", OBJECT_STORE_PYTHON
PROGRAMS = {
    "alert_relay.py": (SYSTEM, "monitoring.alert_relay"),
    "archive_sender.py": (SYSTEM, "backup.archive_sender"),
    "audit_mysql.py": (SYSTEM, "audit.mysql"),
    "audit_postgresql.py": (SYSTEM, "audit.postgresql"),
    "audit_store.py": (SYSTEM, "monitoring.audit_store"),
    "backup_budget.py": (SYSTEM, "backup.backup_budget"),
    "backup_report.py": (SYSTEM, "backup.backup_report"),
    "backup_run.py": (SYSTEM, "backup.backup_run"),
    "data_disk.py": (SYSTEM, "setup.data_disk"),
    "drill_schedules.py": (SYSTEM, "monitoring.drill_schedules"),
    "etcd_filter.py": (SYSTEM, "quorum.etcd_filter"),
    "etcd_member.py": (SYSTEM, "quorum.etcd_member"),
    "etcd_watch.py": (SYSTEM, "quorum.etcd_watch"),
    "failover_agent.py": (SYSTEM, "failover.agent"),
    "failover_stalls.py": (PATRONI, "failover.stalls"),
    "flow_agent.py": (PATRONI, "flows.agent"),
    "gather_bundle.py": (SYSTEM, "setup.gather"),
    "govcloud-application": (f"{SYSTEM} -I", "applications.command"),
    "govcloud-mysql": (f"{SYSTEM} -I", "mysql.command"),
    "govcloud-patch": (SYSTEM, "setup.patch"),
    "govcloud-redis": (f"{SYSTEM} -I", "redis.command"),
    "govcloud-venv": (SYSTEM, "setup.virtual_environment"),
    "lease_agent.py": (SYSTEM, "failover.lease_agent"),
    "log_upkeep.py": (SYSTEM, "monitoring.log_upkeep"),
    "mysql_agent.py": (SYSTEM, "mysql.agent"),
    "object_server.py": (SWIFT, "object_store.server"),
    "object_volume_watch.py": (SYSTEM, "object_store.volume_watch"),
    "patroni_boot.py": (SYSTEM, "database.patroni_boot"),
    "patroni_catchup.py": (SYSTEM, "database.patroni_catchup"),
    "patroni_databases.py": (PATRONI, "database.patroni_databases"),
    "patroni_feedback.py": (PATRONI, "database.patroni_feedback"),
    "patroni_fetch.py": (SYSTEM, "database.patroni_fetch"),
    "patroni_guard.py": (PATRONI, "database.patroni_guard"),
    "patroni_limits.py": (PATRONI, "database.patroni_limits"),
    "patroni_node.py": (SYSTEM, "database.patroni_node"),
    "patroni_rewind.py": (SYSTEM, "database.patroni_rewind"),
    "patroni_trial.py": (SYSTEM, "database.patroni_trial"),
    "redis_agent.py": (SYSTEM, "redis.agent"),
    "restore_check.py": (SYSTEM, "backup.restore_check"),
    "restore_scratch.py": (SYSTEM, "backup.restore_scratch"),
    "tenant_watch.py": (PATRONI, "database.tenant_watch"),
}
"""The interpreter and module of each program. Keep the names: units, runbooks and recovery use them."""
LAUNCHER = """\
#!{interpreter}
# The code is in {path}. This digest covers it and all that it imports: {digest}
import os
import runpy
import sys

if __name__ == "__main__":
    sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
    runpy.run_module("{module}", run_name="__main__")
"""
LOADER = """\
import json, sys, types
for name, source in {sources!r}:
    module = sys.modules[name] = types.ModuleType(name)
    module.__file__ = "/usr/local/lib/govcloud/" + name.replace(".", "/") + ".py"
    exec(compile(source, name, "exec"), module.__dict__)
"""
_IMPORT = re.compile(rf"^ *from ({re.escape(PACKAGE)}[\w.]*) import (\([^)]*\)|[^#\n]*)", re.MULTILINE)


@cache
def build_host_package() -> Mapping[str, str]:
    """Return the text of each file of the package by its relative path. Shell scripts become programs as they are."""
    folder = ROOT.joinpath(*PACKAGE.split("."))
    files = {"playbooks/__init__.py": "", "REVISION": f"{REVISION}\n"}
    # Only movers run the calls in `disks`, and they have nothing installed.
    modules = sorted(path for path in folder.rglob("*.py") if path.parent != folder / "disks")
    files |= {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8") for path in modules}
    files |= {path.stem: path.read_text(encoding="utf-8") for path in sorted(folder.rglob("*.sh"))}
    for name, (interpreter, short_name) in PROGRAMS.items():
        module = f"{PACKAGE}.{short_name}"
        digest = _hash_texts(files[_locate_module(one)] for one in list_needed_modules(module))
        files[name] = LAUNCHER.format(
            interpreter=interpreter, path=_locate_module(module), digest=digest, module=module
        )
    return files | {"VERSION": _hash_texts(f"{name}\0{text}" for name, text in files.items()) + "\n"}


def read_host_package_version() -> str:
    """Return the version that this controller installs. It is a digest, so any change of the code changes it."""
    return build_host_package()["VERSION"].strip()


def build_standalone_program(short_name: str) -> str:
    """Return Python source that loads a module and all that it imports, as `module`, on a host of any version."""
    return LOADER.format(sources=list(read_needed_sources(f"{PACKAGE}.{short_name}").items()))


@cache
def read_needed_sources(module: str) -> Mapping[str, str]:
    """Return the source of each of `list_needed_modules`."""
    return {name: _read_module(name) for name in list_needed_modules(module)}


def list_needed_modules(module: str) -> list[str]:
    """Return a module and the package's modules that it imports, even inside functions, each after its own imports."""
    graph, waiting = dict[str, list[str]](), [module]
    while waiting:
        if (name := waiting.pop()) not in graph:
            graph[name] = _list_imports(name)
            waiting += graph[name]
    return list(TopologicalSorter(graph).static_order())


@cache
def _list_imports(module: str) -> list[str]:
    found = _IMPORT.findall(_read_module(module))
    names = {one for source, words in found for one in (source, *(f"{source}.{w}" for w in re.findall(r"\w+", words)))}
    return sorted(name for name in names if (ROOT / _locate_module(name)).is_file())


def _locate_module(module: str) -> str:
    return f"{module.replace('.', '/')}.py"


def _read_module(module: str) -> str:
    return (ROOT / _locate_module(module)).read_text(encoding="utf-8")


def _hash_texts(texts: Iterable[str]) -> str:
    return sha256("\0".join(texts).encode()).hexdigest()[:12]
