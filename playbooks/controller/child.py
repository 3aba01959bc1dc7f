"""The child process that runs Ansible: reads a job from stdin, writes events to stdout, exits with its parent."""

from __future__ import annotations

import json
import os
import sys
from collections import deque
from collections.abc import Mapping
from pathlib import Path
from threading import Event as Flag
from threading import Thread
from typing import Any, TextIO

import ansible_runner

from playbooks.controller.events import Ear, RunEnded, line
from playbooks.controller.leftovers import clear

KEPT_LINES = 20
POLL_SECONDS = 1


def main() -> None:
    """Run the job and report its result.

    The job has a private in-memory `folder`, the paths `playbook`, `inventory` and `secrets`, and the hosts in `limit`.
    """
    told = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)  # keep anything that libraries print out of the event stream
    job = json.loads(sys.stdin.readline())
    stopped = Flag()
    Thread(target=_await_parent, args=(stopped,), daemon=True).start()
    ended = run(job, told, stopped)
    if stopped.is_set():
        # Ansible's workers outlive it, and a killed parent cannot clean them up.
        clear(Path(job["folder"]))
    told.write(line(ended))
    told.flush()


def run(job: Mapping[str, Any], told: TextIO, stopped: Flag) -> RunEnded:
    """Run Ansible through ansible-runner, streaming each event to the parent without writing it to disk."""
    beside: deque[str] = deque(maxlen=KEPT_LINES)
    ear = Ear()

    def hear(event: Mapping[str, Any]) -> bool:
        understood = ear.hear(event)
        if understood:
            told.write(line(understood))
            told.flush()
        elif event.get("event") in {"verbose", "error"}:
            beside.append(str(event.get("stdout") or ""))
        return False

    ended = ansible_runner.run(
        private_data_dir=job["folder"],
        playbook=job["playbook"],
        inventory=[job["inventory"]],
        limit=",".join(job["limit"]),
        cmdline=f"--forks {int(job['forks'])} -e @{job['secrets']}",
        settings={"pexpect_timeout": POLL_SECONDS, "suppress_ansible_output": True},
        event_handler=hear,
        cancel_callback=stopped.is_set,
        suppress_env_files=True,
        quiet=True,
    )
    return RunEnded(str(ended.status), int(ended.rc), "\n".join(part for part in beside if part))


def _await_parent(stopped: Flag) -> None:
    """Stop the run when the parent requests it or exits."""
    sys.stdin.readline()
    stopped.set()


if __name__ == "__main__":
    main()
