"""Lists the command lines in a topology: hooks, jobs, probe steps and power control."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import PurePosixPath

from topology.derived.applications import DeclaredApplication, list_applications
from topology.diagnostics.rules import Path
from topology.model import Cloud
from topology.model.applications import ProbeStep

_SHELL_OPERATOR = re.compile(r"\|\|?|&&?|[12]?>>?(?:&[12]|/\S+)?|<")


@dataclass(frozen=True)
class Command:
    """A command line from the topology, such as a hook or a power-off command, with its topology path."""

    path: Path
    argv: tuple[str, ...]

    @cached_property
    def text(self) -> str:
        return " ".join(self.argv)

    @property
    def is_constant(self) -> bool:
        """Whether the program is a POSIX utility whose result depends on nothing but its arguments."""
        return PurePosixPath(self.argv[0]).name in {"true", "false", "echo", "printf"}

    @property
    def needs_shell(self) -> bool:
        """Whether the command would work only in a shell: it has operators such as `|`, or unsplit arguments."""
        return " " in self.argv[0] or any(map(_SHELL_OPERATOR.fullmatch, self.argv))


def list_power_commands(cloud: Cloud) -> Iterator[Command]:
    """Yield the `command` and the `query` of each site's `power_off`."""
    for name, site in cloud.sites.items():
        if site.power_off:
            yield Command(("sites", name, "power_off", "command"), site.power_off.command)
            yield Command(("sites", name, "power_off", "query"), site.power_off.query)


def list_probe_steps(cloud: Cloud) -> Iterator[tuple[Path, ProbeStep]]:
    """Yield each step of every application's probe with its topology path, which ends in the phase and the index."""
    for application in list_applications(cloud):
        for phase in ("login", "write", "read", "cleanup") if application.spec.probe else ():
            for index, step in enumerate(getattr(application.spec.probe, phase)):
                yield (*application.path, "probe", phase, index), step


def list_program_commands(application: DeclaredApplication) -> Iterator[Command]:
    """Yield the commands of an application's hooks and jobs."""
    if program := application.spec.program:
        hooks = {("hooks", "install"): program.hooks.install, ("hooks", "migrate"): program.hooks.migrate}
        for keys, hook in (*hooks.items(), *((("jobs", name), job) for name, job in program.jobs.items())):
            if hook and hook.command:  # without one, the container runs its own
                yield Command((*application.path, "program", *keys, "command"), hook.command)


def list_host_commands(cloud: Cloud) -> Iterator[Command]:
    """Yield the commands that run on the applications' hosts: hooks, jobs and probe steps."""
    for application in list_applications(cloud):
        yield from list_program_commands(application)
    yield from (Command((*path, "command"), step.command) for path, step in list_probe_steps(cloud) if step.command)
