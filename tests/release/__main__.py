"""Runs the release groups that have not passed on this commit, and prints the state of all groups."""

import argparse
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from tests.release.groups import build_environment, build_groups, collect_suites

HISTORY = Path(".release/history.json")
PASSED, FAILED, INTERRUPTED, TREE_CHANGED = "passed", "failed", "interrupted", "tree changed"
EXIT_INTERRUPTED = 130


class GroupRun(NamedTuple):
    group: str
    commit: str
    outcome: str
    seconds: int


def run_git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], text=True, timeout=60).strip()


def is_tree_at(commit: str) -> bool:
    """Return whether the working tree is exactly this commit. Untracked files count, because pytest collects them."""
    return run_git("rev-parse", "HEAD") == commit and not run_git("status", "--porcelain", "--untracked-files=normal")


def read_history() -> list[GroupRun]:
    return [GroupRun(**run) for run in json.loads(HISTORY.read_bytes())] if HISTORY.exists() else []


def record_run(run: GroupRun) -> None:
    HISTORY.parent.mkdir(exist_ok=True)
    temporary = HISTORY.with_suffix(".tmp")
    temporary.write_text(json.dumps([one._asdict() for one in (*read_history(), run)], indent=1), encoding="utf-8")
    temporary.replace(HISTORY)


def list_outcomes(group: str, commit: str) -> list[str]:
    return [run.outcome for run in read_history() if (run.group, run.commit) == (group, commit)]


def has_passed(group: str, commit: str) -> bool:
    return list_outcomes(group, commit)[-1:] == [PASSED]


def run_command(argv: Sequence[str]) -> str:
    """Run a group's command and return its outcome. After a signal, wait for it to take its lab down."""
    is_interrupted = False

    def interrupt_command(*_: object) -> None:
        nonlocal is_interrupted
        is_interrupted = True
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGINT)

    # Outside the terminal's process group, the command gets Ctrl-C only once. A second one would abort its clean-up.
    with subprocess.Popen(argv, env=build_environment(), start_new_session=True) as process, ExitStack() as handlers:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(number) is not signal.SIG_IGN:  # as under nohup
                handlers.callback(signal.signal, number, signal.signal(number, interrupt_command))
        outcome = FAILED if process.wait() else PASSED
    return INTERRUPTED if is_interrupted else outcome


def run_groups(groups: Mapping[str, Sequence[str]], commit: str) -> None:
    """Run and record each group. A failure does not stop the others, but an interrupt or a changed tree does."""
    for name, argv in groups.items():
        if not is_tree_at(commit):
            return
        print(f"Running group {name} on {commit:.8}", flush=True)
        started = time.monotonic()
        outcome = run_command(argv)
        seconds = round(time.monotonic() - started)
        record_run(GroupRun(name, commit, outcome if is_tree_at(commit) else TREE_CHANGED, seconds))
        if outcome == INTERRUPTED:
            raise KeyboardInterrupt


def print_status(groups: Collection[str], commit: str) -> None:
    """Print every outcome on this commit, so that a later pass does not hide a failure."""
    passes = {run.group: run for run in read_history() if run.outcome == PASSED}
    print(f"{'Group':30} {'Last pass':20} Runs on {commit:.8}")
    for name in groups:
        last = f"{run.commit:.8} ({run.seconds / 60:.0f} min)" if (run := passes.get(name)) else "never"
        print(f"{name:30} {last:20} {', '.join(list_outcomes(name, commit)) or 'not run'}")
    print(f"{sum(has_passed(name, commit) for name in groups)} of {len(groups)} groups have passed on {commit:.8}.")
    if not is_tree_at(commit):
        print("The working tree differs from that commit, so no group can run. Commit or stash the changes.")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.release", description=__doc__)
    parser.add_argument("groups", nargs="*", metavar="GROUP", help="run only these, even if they have passed")
    parser.add_argument("--status", action="store_true", help="run nothing")
    options = parser.parse_args()
    commit, groups = run_git("rev-parse", "HEAD"), build_groups(collect_suites())
    if unknown := [name for name in options.groups if name not in groups]:
        parser.error(f"unknown group {', '.join(unknown)}; choose from {', '.join(groups)}")
    selected = options.groups or [name for name in groups if not has_passed(name, commit)]
    try:
        if not options.status:
            run_groups({name: groups[name] for name in selected}, commit)
    finally:
        print_status(groups, commit)
    return 0 if is_tree_at(commit) and all(has_passed(name, commit) for name in selected) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
