"""Hosts that are this machine: calls run as they do on a host, but without SSH."""

import os
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.probes.host_commands import run_probe_command
from operations.restore.service import RestoreService
from playbooks.controller.calls import build_call_command
from playbooks.controller.connections import HostConnections
from playbooks.host.calls import Call
from tests.playbooks.host.programs import write_programs

FROM_SOURCE = "from playbooks.host import calls; calls._require_revision = lambda: None"
"""The prelude for a host that imports the project's own files, among which there is no record of a deployment."""


def install_programs(folder: Path, replaced: Mapping[str, object] | None = None) -> Path:
    """Install the host package for `LocalHosts`, and compile it, because an unprivileged account could not."""
    write_programs(folder, {'Path("/usr/local/lib/govcloud")': f'Path("{folder}")', **(replaced or {})})
    subprocess.run(["/usr/bin/python3", "-m", "compileall", "-q", folder / "playbooks"], check=True, timeout=120)
    return folder


class LocalHosts(HostConnections):
    """Runs each call with the installed or importable host package, instead of sending that along.

    `enter` returns the command that starts a Python interpreter as on a host. It runs `prelude` before the call.
    """

    def __init__(self, enter: Callable[[], Sequence[str]], prelude: str = "") -> None:
        super().__init__({})
        self._enter, self._prelude = enter, prelude

    @classmethod
    def with_programs(cls, programs: Path, **environment: str) -> LocalHosts:
        """Return hosts that have the package of `install_programs`, and this process's environment besides."""

        def enter() -> list[str]:
            variables = {**os.environ, **environment, "PYTHONPATH": programs}
            return ["/usr/bin/env", *(f"{name}={value}" for name, value in variables.items()), "/usr/bin/python3"]

        return cls(enter)

    def run(self, host: str, argv: Sequence[str], seconds: float, stdin: str = "") -> str:
        done = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=600, check=False)
        if done.returncode:
            raise OutsideFailed(Text(done.stderr, done.stderr), code="host-command-failed", where=host)
        return done.stdout

    def _read_sources(self, call: Call[Any]) -> Mapping[str, str]:
        return {}

    def _build_call_command(self, call: Call[Any]) -> Sequence[str]:
        return [*self._enter(), "-P", "-c", f"{self._prelude}\n{build_call_command(call)[-1]}"]

    def _build_login(self, host: str, argv: Sequence[str]) -> Sequence[str]:
        return argv


def build_service(hosts: Any, name: str = "db", **members: Any) -> RestoreService:
    """Return a service of a cloud that has only these `hosts` and other `members`. Every host is at the loopback."""
    host = SimpleNamespace(name="primary", address="127.0.0.1", backup=SimpleNamespace(stanza=name))
    defaults = {
        "note": print,
        "operator": None,
        "fleet": SimpleNamespace(get_host=lambda _: host),
        "registry": SimpleNamespace(of_service=lambda _: [host], of_kind=lambda _: ()),
        "cloud": SimpleNamespace(services={name: SimpleNamespace(kind="postgresql")}),
    }
    return RestoreService(SimpleNamespace(hosts=hosts, **defaults | members), name)


def run_probe_here(argv: Sequence[str], stdin: str, seconds: float) -> str:
    return run_probe_command(LocalHosts(lambda: [sys.executable]), "host", argv, stdin, seconds)
