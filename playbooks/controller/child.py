"""The child process that runs Ansible: reads a job from stdin, writes events to stdout, exits with its parent."""

import json
import os
import sys
from collections import deque
from collections.abc import Mapping
from pathlib import Path
from threading import Event, Thread
from typing import Any, TextIO

import ansible_runner

from playbooks.controller.events import EventTranslator, RunFinished, encode_event
from playbooks.controller.leftovers import clean_up_run

KEPT_LINES = 20
POLL_SECONDS = 1


def main() -> None:
    """Read a job as JSON from stdin, run its playbook, and write the Ansible events and the result to stdout.

    The job has a private in-memory `folder`, the paths `playbook`, `inventory` and `secrets`, and the hosts in `limit`.
    """
    event_stream = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)  # keep anything that libraries print out of the event stream
    job = json.loads(sys.stdin.readline())
    stopped = Event()
    Thread(target=_await_parent, args=(stopped,), daemon=True).start()
    result = run_ansible(job, event_stream, stopped)
    if stopped.is_set():
        # Worker processes survive a canceled Ansible run, and a parent that was killed cannot clean them up.
        clean_up_run(Path(job["folder"]))
    event_stream.write(encode_event(result))
    event_stream.flush()


def run_ansible(job: Mapping[str, Any], event_stream: TextIO, stopped: Event) -> RunFinished:
    """Run Ansible through ansible-runner, streaming each event to the parent without writing it to disk."""
    other_output: deque[str] = deque(maxlen=KEPT_LINES)
    translator = EventTranslator()

    def forward_event(event: Mapping[str, Any]) -> bool:
        translated = translator.translate(event)
        if translated:
            event_stream.write(encode_event(translated))
            event_stream.flush()
        elif event.get("event") in {"verbose", "error"}:
            other_output.append(str(event.get("stdout") or ""))
        return False

    result = ansible_runner.run(
        private_data_dir=job["folder"],
        playbook=job["playbook"],
        inventory=[job["inventory"]],
        limit=",".join(job["limit"]),
        cmdline=f"--forks {int(job['forks'])} -e @{job['secrets']}",
        settings={"pexpect_timeout": POLL_SECONDS, "suppress_ansible_output": True},
        event_handler=forward_event,
        cancel_callback=stopped.is_set,
        suppress_env_files=True,
        quiet=True,
    )
    return RunFinished(str(result.status), int(result.rc), "\n".join(part for part in other_output if part))


def _await_parent(stopped: Event) -> None:
    """Set `stopped`, which cancels Ansible, when the parent process writes a line to stdin or exits."""
    sys.stdin.readline()
    stopped.set()


if __name__ == "__main__":
    main()
