"""Terminal interaction during a deployment: show the plan, ask for confirmation and display progress."""

import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from threading import Event, Thread
from typing import TYPE_CHECKING

from commands.tables import confirm_tables
from govcloud.console import Console, Table
from govcloud.durations import format_duration
from govcloud.errors import GateRefused
from govcloud.text import Text

if TYPE_CHECKING:
    from stacks.rollout.plan import PlanReport
    from stacks.rollout.progress import ProgressBoard, SiteProgress

PLAIN_INTERVAL_S = 5.0
LIVE_INTERVAL_S = 0.25
_COLUMNS = (
    Text("site", "数据中心"),
    Text("done", "完成"),
    Text("running", "进行中"),
    Text("failed", "失败"),
    Text("per second", "每秒"),
    Text("time left", "剩余时间"),
    Text("stacks", "堆栈"),
)


class ConsoleTerminal:
    """Shows a deployment's plan and progress on the console and asks for confirmation. Implements `Terminal`."""

    def __init__(self, console: Console) -> None:
        self._console = console

    def note(self, text: Text) -> None:
        self._console.note(text)

    def show(self, plan: PlanReport) -> None:
        self._print_progress_tables(confirm_tables(plan))

    def _print_progress_tables(self, tables: Iterable[Table]) -> None:
        """Print tables on stderr with the progress output; stdout is reserved for the final result."""
        for table in tables:
            self._console.print_table(table, self._console.err)

    def confirm(self, question: Text, expect: str) -> bool:
        if not sys.stdin.isatty():
            what = Text("confirmation is required, but stdin is not a terminal", "需要确认，但标准输入不是终端")
            raise GateRefused(
                what,
                code="confirmation-needs-terminal",
                fix=Text("review the plan, then add --yes", "请核对计划后加上 --yes"),
            )
        return self._console.confirm(question, expect=expect)

    def watch(self, board: ProgressBoard) -> AbstractContextManager[None]:
        """Display the progress of each site until the block ends."""

        def lines() -> Iterator[Text]:
            for site, progress in board.snapshot().items():
                yield _progress_line(site, progress, board.seconds)

        return self._display_progress(lambda: progress_table(board.snapshot(), board.seconds), lines)

    @contextmanager
    def _display_progress(self, table: Callable[[], Table], lines: Callable[[], Iterable[Text]]) -> Iterator[None]:
        """Display progress until the block ends: a live table on a terminal, otherwise periodic plain lines."""
        ended = Event()
        live = self._console.err.isatty()
        show = (
            partial(self._update_live_table, table, ended) if live else partial(self._print_periodically, lines, ended)
        )
        watcher = Thread(target=show, daemon=True)
        watcher.start()
        try:
            yield
        finally:
            ended.set()
            watcher.join()

    def _print_periodically(self, lines: Callable[[], Iterable[Text]], ended: Event) -> None:
        while not ended.wait(PLAIN_INTERVAL_S):
            for line in lines():
                self._console.note(line)

    def _update_live_table(self, table: Callable[[], Table], ended: Event) -> None:
        from rich.live import Live

        with Live(
            console=self._console.create_rich_console(self._console.err), auto_refresh=False, transient=True
        ) as live:
            while not ended.wait(LIVE_INTERVAL_S):
                live.update(self._console.build_rich_table(table()), refresh=True)


def create_terminal(console: Console) -> ConsoleTerminal:
    """Return the object that shows a deployment's plan and progress on `console` and asks for confirmation."""
    return ConsoleTerminal(console)


def progress_table(progress_by_site: dict[str, SiteProgress], seconds: float) -> Table:
    """Return a table of each site's deployment progress, given the seconds since the deployment started."""
    return Table(_COLUMNS, tuple(_progress_row(site, progress, seconds) for site, progress in progress_by_site.items()))


def _progress_row(site: str, progress: SiteProgress, seconds: float) -> tuple[str, ...]:
    # The resources that a replacement cascades to are not known in advance, so the total may grow.
    total = f"/{max(progress.total, progress.done + progress.failed)}" if progress.total else ""
    left = progress.time_left(seconds)
    return (
        site,
        f"{progress.done}{total}",
        str(progress.running),
        str(progress.failed),
        f"{progress.rate(seconds):.1f}",
        "-" if left is None else format_duration(left),
        f"{progress.stacks}/{progress.all_stacks}",
    )


def _progress_line(site: str, progress: SiteProgress, seconds: float) -> Text:
    _, done, running, failed, rate, left, stacks = _progress_row(site, progress, seconds)
    return Text(
        f"{site}: {done} done, {running} running, {failed} failed, {rate}/s, {left} left, stacks {stacks}",
        f"{site}：完成 {done}，进行中 {running}，失败 {failed}，每秒 {rate}，剩余 {left}，堆栈 {stacks}",
    )
