"""Tests of how plays and host results are displayed."""

import io

from commands.deploy.plays import PlayTerminal, configure_tables, plays_table
from govcloud.console import Console
from govcloud.errors import OutsideFailed
from govcloud.text import Text
from playbooks.controller.events import HostProgress, PlayStarted
from playbooks.controller.progress import PlayBoard, PlayProgress
from playbooks.controller.report import ConfigureReport, HostResult, HostVerdict


def report(*ends: HostResult) -> ConfigureReport:
    return ConfigureReport("city", ends, (PlayProgress("Base", 2, "done", ok=3, changed=1, failed=("b",)),), 61.0)


def printed(found: ConfigureReport, lang: str = "en") -> str:
    out = io.StringIO()
    console = Console(lang, out=out, err=io.StringIO())
    console.print_report(found, configure_tables)
    return out.getvalue()


FAILED = HostResult("b", "east", HostVerdict.FAILED, 1, OutsideFailed(Text("no room", "没有空间"), where="b"))
DONE = HostResult("a", "east", HostVerdict.CONFIGURED, 2)
SAME = HostResult("c", "west", HostVerdict.UNCHANGED)


def test_configure_tables_list_every_host_except_unchanged() -> None:
    """Unchanged hosts are only counted; every other host has a row."""
    text = printed(report(DONE, FAILED, SAME))

    assert "hosts: incomplete (1m01s)" in text
    rows = [line.split() for line in text.splitlines()]
    assert ["a", "east", "configured", "2"] in rows
    assert ["b", "east", "failed", "1"] in rows
    assert ["c", "west", "unchanged", "-"] not in rows
    assert ["1", "1", "1", "-", "3"] in rows


def test_configure_tables_with_nothing_changed_say_so() -> None:
    """The headline is printed in the user's language."""
    assert "hosts: nothing to configure" in printed(report(SAME))
    assert "主机：无需配置" in printed(report(SAME), "zh")


def test_configure_report_of_a_failure_exits_with_five() -> None:
    """The exit code is the highest among the hosts' errors."""
    assert report(DONE, FAILED).exit_code == 5
    assert report(DONE, SAME).exit_code == 0
    assert report(DONE, FAILED).document()["hosts"][1]["error"]["what"] == "no room"


def test_plays_table_shows_failed_hosts_by_name() -> None:
    """Each play has one row."""
    table = plays_table((PlayProgress("Base", 2, "running", "Install", 3, 1, ("b",)),))

    assert table.rows[0][0] == "Base"
    assert table.rows[0][-2:] == (("b", "b"), "Install")


def test_watch_plays_ends_with_its_block() -> None:
    """The display thread stops, and a run that ends at once prints nothing."""
    err = io.StringIO()
    board = PlayBoard([("Base", 1)], ["a"])

    with PlayTerminal(Console(err=err)).watch_plays(board):
        board.handle_event(PlayStarted("Base"))

    assert err.getvalue() == ""


def test_configure_report_merges_identical_host_errors() -> None:
    """Hosts with the same error share one message."""
    other = HostResult("d", "west", HostVerdict.FAILED, 0, OutsideFailed(Text("no room", "没有空间"), where="d"))
    third = HostResult("e", "west", HostVerdict.FAILED, 0, OutsideFailed(Text("too old", "过旧"), where="e"))

    assert [(m.where, m.what.en) for m in report(FAILED, other, third).messages] == [
        ("b, d", "no room"),
        ("e", "too old"),
    ]


def test_progress_of_many_hosts_stays_short() -> None:
    """One host's report is shown, with the number of the others."""
    reports = tuple(HostProgress(f"host-{number}", "unpacking " * 30) for number in range(20))
    (row,) = plays_table((PlayProgress("Applications", 20, "running", progress=reports),)).rows

    assert str(row[-1]).startswith("host-0 +19: unpacking")
    assert len(str(row[-1])) < 120


def test_running_hooks_are_shown_instead_of_the_hosts_that_wait() -> None:
    """The first host by name only waits, and a hook's line is not cut to the length of other reports."""
    migrating = f"running the migrate hook (10 s of at most 600 s): Applying {'core.' * 20}0002"
    installing = "running the install hook (0 s of at most 600 s): Compiling"
    reports = map(HostProgress, "abc", ("waiting for the migration on c (10 s)", installing, migrating), strict=True)

    (row,) = plays_table((PlayProgress("Applications", 3, "running", progress=tuple(reports)),)).rows

    assert row[-1] == f"c +1: {migrating}\nb: {installing}"
