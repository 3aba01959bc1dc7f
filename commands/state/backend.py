"""Confirmation and output for `govcloud state sync`, `state adopt` and `state move`."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from commands.terminal import create_terminal
from govcloud.console import Console, Table
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory, get_state_directory
from govcloud.text import Text

if TYPE_CHECKING:
    from stacks.store.repair import BackendReport


def find_state_directory(path: Path) -> StateDirectory:
    from topology.load import load_cloud

    return get_state_directory(load_cloud(path).name, os.environ)


def create_confirmation(console: Console, *, yes: bool) -> Callable[[Text], None]:
    """Return a function that shows what is about to happen and raises GateRefused unless the operator agrees."""

    def confirm(summary: Text) -> None:
        console.note(summary)
        if not yes and not create_terminal(console).confirm(
            Text("Type yes to continue:", "请输入 yes 以继续："), "yes"
        ):
            raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何更改"), code="not-confirmed")

    return confirm


def backend_tables(report: BackendReport) -> Iterator[Table]:
    yield Table(
        (Text("backend replica in use", "使用中的状态后端副本"),), tuple((address,) for address in report.replicas)
    )
    for title, paths in (
        (Text("changed on this machine", "本机已改变的文件"), report.changed_files),
        (Text("changed on both sides", "双方均有改动的文件"), report.conflicts),
        (Text("replaced files are saved in", "被替换的文件保存在"), (str(report.backup),) if report.backup else ()),
    ):
        if paths:
            yield Table((title,), tuple((path,) for path in paths))
