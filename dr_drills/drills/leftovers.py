"""Deletes a run's test rows, objects and application records, and keeps track of the runs that left some behind."""

import shlex
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from dr_drills.drills.application_selection import select_applications, select_no_applications
from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.runs import RecordedRun, read_run_scenario
from dr_drills.drills.workload import CloudWorkload, Workload
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from govcloud.errors import GovcloudError
from govcloud.text import Text

CLEANED_FILE = "cleaned"
"""Exists in a run's directory once its test rows and objects are deleted. The receipts track application records."""


class RunLeftovers(NamedTuple):
    """What a run may still have in the cloud. `records` has the marks of its test records, by application."""

    run: str
    rows_or_objects: bool
    records: dict[str, list[str]]


def has_leftovers(folder: Path) -> bool:
    """Return whether test data of the run in `folder` may remain. Reads only local files."""
    try:
        return _may_have_rows(folder) or bool(select_no_applications(folder).workload.list_remaining())
    except GovcloudError:
        return True


def describe_clean_command(topology: Path, run: str) -> Text:
    command = shlex.join(["govcloud", "drill", "clean", str(topology), run])
    return Text(f"test data may remain; delete it with: {command}", f"可能留有测试数据；删除命令：{command}")


def delete_rows_and_objects(workload: Workload, folder: Path, note: Callable[[Text], None]) -> None:
    """Delete a run's test rows and objects, and warn about any that could not be deleted."""
    problems = []
    try:
        workload.delete_markers()
    except GovcloudError as error:
        en, zh = error.say("en"), error.say("zh")
        problems.append(Text(f"the drill's test rows could not be deleted: {en}", f"测试标记未能清除：{zh}"))
    if workload.objects and (remaining := workload.objects.delete_objects()):
        problems.append(Text(f"{remaining} test objects could not be deleted", f"{remaining} 个测试对象未能删除"))
    for problem in problems:
        note(problem)
    with suppress(OSError):  # Without the file, the deletion is merely repeated.
        if problems:
            (folder / CLEANED_FILE).unlink(missing_ok=True)
        else:
            (folder / CLEANED_FILE).touch(0o600)


def clean_run(tools: FailoverTools, run: RecordedRun) -> RunLeftovers:
    """Delete the test data of a run that has ended, with the topology's current probes. Return what remains.

    It takes no drill lock, because that would block a real recovery.
    """
    note = tools.deployed.note
    if _may_have_rows(run.folder):
        delete_rows_and_objects(CloudWorkload(tools, run.name, read_run_scenario(run).services), run.folder, note)
    workload = select_applications(tools, tools.deployed.cloud.services, run.folder, note).workload
    workload.delete_leftovers()
    return RunLeftovers(run.name, _may_have_rows(run.folder), workload.list_remaining())


def _may_have_rows(folder: Path) -> bool:
    return (folder / ATTEMPTS_FILE).exists() and not (folder / CLEANED_FILE).exists()
