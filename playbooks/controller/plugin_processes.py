"""Runs govcloud from Ansible's plugins, and finds the lock that a plain `ansible-playbook` run holds.

Ansible may be installed apart from govcloud, so this needs only the standard library. It runs each task in a process of
its own, so all state is in `folder`: a temporary folder that Ansible creates for the run.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from inventories.process_dirs import read_process_start_time
from inventories.runtime import write_private

ROOT = Path(__file__).resolve().parents[2]
LOCK_LINK = "govcloud-lock"
"""A link to the lock process's folder in memory. That folder has the next three files, and ends with the process."""
VARIABLES_FILE, GUARDS_FILE, RELEASE_FILE = "variables.json", "guards.json", "release.json"
POLL_SECONDS = 0.1
ShowLine = Callable[[str], None]


def build_python_command(module: str) -> list[str]:
    """Return the command that runs a module of the installation that these playbooks belong to."""
    folders = (ROOT / ".venv/bin", ROOT.parent.parent.parent / "bin")  # a checkout, or a virtual environment
    pythons = (one / "python" for one in folders if (one / "govcloud").exists() and (one / "python").exists())
    program = f"import runpy, sys; sys.path.insert(0, {str(ROOT)!r}); runpy.run_module({module!r}, run_name='__main__')"
    return [str(next(pythons, sys.executable)), "-P", "-c", program]


@dataclass(frozen=True)
class PluginProcess:
    """A govcloud process that may outlive the task that starts it. `stem` is the path of its files, without suffix."""

    stem: Path

    def start(self, module: str, arguments: Sequence[str], request: object = None, *, detach: bool = False) -> None:
        """Start a module with `request` on stdin. Unless it is detached, Ansible passes Ctrl-C on to it."""
        with self.stem.with_suffix(".json").open("w") as output, self.stem.with_suffix(".log").open("w") as log:
            argv = [*build_python_command(module), *arguments]
            process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=output, stderr=log, start_new_session=detach)
        self.stem.with_suffix(".shown").write_text("0")
        write_private(self.stem.with_suffix(".pid"), f"{process.pid} {read_process_start_time(process.pid)}")
        assert process.stdin
        with suppress(BrokenPipeError), process.stdin:  # its log says why it has ended
            process.stdin.write(json.dumps(request, default=lambda _: None, skipkeys=True).encode())

    def find_pid(self) -> int | None:
        """Return the process ID while the process runs."""
        if not (record := self.stem.with_suffix(".pid")).exists():
            return None
        pid, _, started = record.read_text().partition(" ")
        return int(pid) if started and read_process_start_time(int(pid)) == started else None

    def follow(self, show: ShowLine, until: Callable[[], bool] = lambda: False) -> None:
        """Show the process's new messages until it has ended, or until the condition holds."""
        shown, is_done = self.stem.with_suffix(".shown"), False
        while not is_done:
            time.sleep(POLL_SECONDS)
            is_done = until() or not self.find_pid()
            *lines, _ = self.stem.with_suffix(".log").read_text(errors="replace").split("\n")
            if new := lines[int(shown.read_text()) :]:
                write_private(shown, str(len(lines)))
                show("\n".join(new))

    def read_document(self) -> dict[str, Any]:
        """Return the JSON document that the process printed; it is empty if the process died before that."""
        try:
            return dict(json.loads(self.stem.with_suffix(".json").read_bytes()))
        except ValueError:
            return {}


def read_guards(folder: Path) -> dict[str, Any]:
    """Return the `secrets` to hide and the `refusals` by host, or nothing unless the run holds the cloud's lock."""
    try:
        return dict(json.loads((folder / LOCK_LINK / GUARDS_FILE).read_bytes()))
    except FileNotFoundError:
        return {}


def release_lock(folder: Path, show: ShowLine, completed: Sequence[str] = ()) -> dict[str, Any]:
    """End the lock process, which first records the `completed` hosts. Return its document, if it was running."""
    process = PluginProcess(folder / LOCK_LINK)
    if not (pid := process.find_pid()):
        return {}
    with suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
        if process.stem.exists():
            write_private(process.stem / RELEASE_FILE, json.dumps(list(completed)))
        else:
            os.kill(pid, signal.SIGTERM)
    process.follow(show)
    process.stem.unlink(missing_ok=True)
    return process.read_document()


def end_processes(folder: Path, show: ShowLine) -> None:
    """Release the lock, and wait until an interrupted drill has healed its faults. It does so even if this ends."""
    with suppress(KeyboardInterrupt):
        release_lock(folder, show)
        for record in folder.glob("govcloud-*.pid"):
            PluginProcess(record.with_suffix("")).follow(show)
