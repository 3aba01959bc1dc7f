"""Displays the progress and results of the Ansible plays that configure hosts."""

import re
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from commands.tables import run_tables
from commands.terminal import ConsoleTerminal
from govcloud.console import Cell, Console, Table
from govcloud.durations import format_duration
from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from playbooks.controller.progress import PlayBoard, PlayProgress
    from playbooks.controller.report import ConfigureReport
    from stacks.rollout.report import RunReport

_PLAY_COLUMNS = (
    Text("play", "步骤"),
    Text("hosts", "主机"),
    Text("state", "状态"),
    Text("tasks ok", "正常任务"),
    Text("changed", "变更"),
    Text("failed hosts", "失败主机"),
    Text("current task", "当前任务"),
)
_HOST_COLUMNS = (Text("host", "主机"), Text("site", "数据中心"), Text("result", "结果"), Text("changed", "变更"))
_STATES = {
    "waiting": Text("waiting", "等待"),
    "running": Text("running", "进行中"),
    "done": Text("done", "完成"),
}
_VERDICTS = {
    "configured": Text("configured", "已配置"),
    "unchanged": Text("unchanged", "未变更"),
    "failed": Text("failed", "失败"),
    "not tried": Text("skipped", "已跳过"),
}
MAX_REPORT_LENGTH = 100
MAX_TASK_NAME_LENGTH = 48
MAX_SHOWN_HOOKS = 5
_HOOK_REPORT = re.compile(r"running the \w+ hook ")


class PlayTerminal(ConsoleTerminal):
    """Shows a deployment's build results and Ansible progress on the console. Implements `DeployTerminal`."""

    def show_build_result(self, report: RunReport) -> None:
        """Print on stderr the result of the build phase, which creates the OpenStack resources."""
        self._print_progress_tables(run_tables(report))

    def watch_plays(self, board: PlayBoard) -> AbstractContextManager[None]:
        """Display play progress until the block ends. Without a terminal, print a line only when it changes."""
        started, last_lines = time.monotonic(), dict[str, str]()

        def changed_lines() -> Iterator[Text]:
            for play in board.plays():
                line = _progress_line(play)
                if play.state == "running" and line.en != last_lines.get(play.name):
                    last_lines[play.name], seconds = line.en, format_duration(time.monotonic() - started)
                    yield Text(f"{seconds} {line.en}", f"{seconds} {line.zh}")

        return self._display_progress(lambda: plays_table(board.plays()), changed_lines)


def create_play_terminal(console: Console) -> PlayTerminal:
    """Return the object that shows progress and asks for confirmation in commands that run Ansible plays."""
    return PlayTerminal(console)


def plays_table(plays: tuple[PlayProgress, ...]) -> Table:
    """Return a table with one row per play."""
    return Table(_PLAY_COLUMNS, tuple(_play_row(play) for play in plays))


def configure_tables(report: ConfigureReport) -> Iterator[Table]:
    """Yield three tables of an Ansible run: the plays, the configured, failed or skipped hosts, and the totals."""
    yield plays_table(report.plays)
    rows = tuple(
        (result.host, result.site, _VERDICTS[result.verdict], str(result.changed or "-"))
        for result in report.hosts
        if result.verdict != "unchanged"
    )
    yield Table(_HOST_COLUMNS, rows)
    counts = tuple(str(sum(result.verdict == verdict for result in report.hosts) or "-") for verdict in _VERDICTS)
    headings = (*_VERDICTS.values(), Text("tasks changed", "变更任务"))
    yield Table(headings, ((*counts, str(report.changed or "-")),) if report.hosts else (), title=_headline(report))


def _headline(report: ConfigureReport) -> Text:
    duration = format_duration(report.seconds)
    if all(result.verdict == "unchanged" for result in report.hosts):
        return Text(f"hosts: nothing to configure ({duration})", f"主机：无需配置（{duration}）")
    outcome = Text("configured", "已配置") if report.exit_code == 0 else Text("incomplete", "未全部完成")
    return Text(f"hosts: {outcome.en} ({duration})", f"主机：{outcome.zh}（{duration}）")


def _play_row(play: PlayProgress) -> tuple[Cell, ...]:
    return (
        play.name,
        str(play.hosts),
        _STATES[play.state],
        str(play.ok or "-"),
        str(play.changed or "-"),
        abbreviate_names(play.failed or ["-"]),
        _describe_progress(play) or play.now[:MAX_TASK_NAME_LENGTH],
    )


def _describe_progress(play: PlayProgress) -> str:
    """Return a line for each running hook, or else the first host's message. Other reporting hosts are only counted."""
    if not play.progress:
        return ""
    if hooks := [report for report in play.progress if _HOOK_REPORT.match(report.text)]:
        # A migration comes first, because other hosts wait for it.
        shown = sorted(hooks, key=lambda report: "migrate" not in report.text.split()[:3])[:MAX_SHOWN_HOOKS]
        rest = len(play.progress) - len(shown)
        labels = [f"{shown[0].host}{f' +{rest}' if rest else ''}", *(report.host for report in shown[1:])]
        return "\n".join(f"{label}: {report.text}" for label, report in zip(labels, shown, strict=True))
    first, *others = play.progress
    return f"{first.host}{f' +{len(others)}' if others else ''}: {first.text[:MAX_REPORT_LENGTH]}"


def _progress_line(play: PlayProgress) -> Text:
    now = f"{play.now} ({_describe_progress(play)})" if play.progress else play.now
    failed = abbreviate_names(play.failed or ["0"])
    return Text(
        f"{play.name}: {play.hosts} hosts, {play.ok} ok, {play.changed} changed, failed {failed.en}: {now}",
        f"{play.name}：主机 {play.hosts}，正常 {play.ok}，变更 {play.changed}，失败 {failed.zh}：{now}",
    )
