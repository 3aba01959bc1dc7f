"""Lists the command lines in a topology, and finds the programs that they run behind wrappers such as sudo."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import PurePosixPath

from topology.derived.applications import list_applications
from topology.diagnostics.rules import Path
from topology.model import Cloud
from topology.model.applications import ProbeStep

_SHELLS = frozenset({"sh", "bash", "dash", "ash", "zsh", "ksh"})
_OPTIONS_WITH_VALUE = {
    "env": ("-C", "-u"), "sudo": ("-u", "-g"), "runuser": ("-u", "-g"), "timeout": ("-k", "-s"), "nice": ("-n",),
    "nohup": (), "busybox": (), "exec": (),
}  # fmt: skip
"""Wrapper programs that only start another program, each with those of its options that take a value."""
_WRAPPER_ARGUMENT = re.compile(r"-.*|\w+=.*|[\d.]+[smh]?")
_NO_EFFECT = frozenset({"true", "false", ":", "exit", "echo", "printf", "sleep", "yes", "date", "id", "pwd", "whoami"})
_TRIAL_OPTIONS = frozenset({"--help", "--version", "--dry-run", "--dryrun", "--noop"})
_SHELL_OPERATOR = re.compile(r"\|\|?|&&?|[12]?>>?(?:&[12]|/\S+)?|<|\$\(.*\)|`.*`")
_IGNORED_FAILURE = re.compile(r"(?:\|\||;)\s*(?:(?:/usr)?(?:/bin/)?true|:|exit 0)\s*;?\s*$")


@dataclass(frozen=True)
class Command:
    """A command line from the topology, such as a hook or a power-off command, with its topology path."""

    path: Path
    argv: tuple[str, ...]

    @cached_property
    def text(self) -> str:
        return " ".join(self.argv)

    @cached_property
    def script(self) -> str | None:
        """The shell script if the command has the form `sh -c SCRIPT`; otherwise None."""
        program, *arguments = _unwrap(self.argv)
        options = (index for index, one in enumerate(arguments[:-1], 1) if re.fullmatch(r"-[a-z]*c", one))
        index = next(options, None) if program in _SHELLS else None
        return None if index is None else arguments[index]

    @cached_property
    def calls(self) -> tuple[tuple[str, ...], ...]:
        """The name and arguments of each program that the command runs, without wrappers such as `sudo` and `sh -c`."""
        if self.script is None:
            return (_unwrap(self.argv),)
        parts = (_split_words(part) for part in re.split(r"[;|&]+", self.script))
        return tuple(_unwrap(words) for words in parts if words)

    @property
    def has_no_effect(self) -> bool:
        if self.script is not None and re.search(r">|\$\(|`", self.script):
            return False
        return all(call[0] in _NO_EFFECT or not _TRIAL_OPTIONS.isdisjoint(call) for call in self.calls)

    @property
    def ignores_failure(self) -> bool:
        return bool(_IGNORED_FAILURE.search(self.script or ""))

    @property
    def needs_shell(self) -> bool:
        """Whether the command would work only in a shell: it has operators such as `|`, or unsplit arguments."""
        return self.script is None and (" " in self.argv[0] or any(map(_SHELL_OPERATOR.fullmatch, self.argv)))


def _split_words(text: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError:
        return text.split()


def _unwrap(argv: Sequence[str]) -> tuple[str, ...]:
    program, *rest = argv
    while (name := PurePosixPath(program).name) in _OPTIONS_WITH_VALUE:
        while rest and _WRAPPER_ARGUMENT.fullmatch(rest[0]):
            rest = rest[2:] if rest[0] in _OPTIONS_WITH_VALUE[name] else rest[1:]
        if not rest:
            break
        program, *rest = rest
    return (name, *rest)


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


def list_host_commands(cloud: Cloud) -> Iterator[Command]:
    """Yield the commands that run on the applications' hosts: hooks, jobs and probe steps."""
    for application in list_applications(cloud):
        if program := application.spec.program:
            hooks = {("hooks", "install"): program.hooks.install, ("hooks", "migrate"): program.hooks.migrate}
            for keys, hook in (*hooks.items(), *((("jobs", name), job) for name, job in program.jobs.items())):
                if hook:
                    yield Command((*application.path, "program", *keys, "command"), hook.command)
    yield from (Command((*path, "command"), step.command) for path, step in list_probe_steps(cloud) if step.command)
