"""Tests of the progress display during a run."""

import io
import time

import pytest

from commands.deploy.plays import PlayTerminal
from commands.terminal import ConsoleTerminal
from govcloud.console import Console
from playbooks.controller.events import PlayStarted, TaskStarted
from playbooks.controller.progress import PlayBoard
from stacks.rollout.progress import ProgressBoard
from tests.commands.drill_play import Terminal

TICK_S = 0.01


@pytest.fixture(autouse=True)
def fast_refresh(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the refresh intervals to a hundredth of a second."""
    for name in ("PLAIN_INTERVAL_S", "LIVE_INTERVAL_S"):
        monkeypatch.setattr(f"commands.terminal.{name}", TICK_S)


def wait_for_output(err: io.StringIO, expected: str) -> bool:
    """Wait until the text appears on the terminal."""
    until = time.monotonic() + 10
    while expected not in err.getvalue() and time.monotonic() < until:
        time.sleep(TICK_S)
    return expected in err.getvalue()


def test_watch_without_terminal_prints_a_line_per_site() -> None:
    """Lines are printed periodically until the block ends."""
    err = io.StringIO()
    with ConsoleTerminal(Console("en", err=err)).watch(ProgressBoard({"anxi": (3, 1), "donghai": (2, 1)})):
        assert wait_for_output(err, "donghai: 0/2 done")
    output = err.getvalue()
    time.sleep(5 * TICK_S)

    assert "anxi: 0/3 done" in output
    assert "\x1b" not in output
    assert err.getvalue() == output


def test_watch_on_terminal_redraws_a_table() -> None:
    """The table is updated in place as the sites progress."""
    err = Terminal()
    board = ProgressBoard({"anxi": (3, 1)})
    with ConsoleTerminal(Console("en", err=err)).watch(board):
        assert wait_for_output(err, "0/1")
        board.stack_done("anxi")
        assert wait_for_output(err, "1/1")

    assert "\x1b[" in err.getvalue()


def test_watch_plays_without_terminal_prints_only_changes() -> None:
    """An unchanged line is not repeated."""
    err = io.StringIO()
    board = PlayBoard([("Base", 1), ("Later", 1)], ["a"])
    with PlayTerminal(Console("en", err=err)).watch_plays(board):
        board.handle_event(PlayStarted("Base"))
        assert wait_for_output(err, "Base: 1 hosts")
        time.sleep(5 * TICK_S)
        board.handle_event(TaskStarted("Install"))
        assert wait_for_output(err, "Install")

    assert err.getvalue().count("Base: 1 hosts") == 2
    assert "Later" not in err.getvalue()


def test_watch_plays_on_a_terminal_draws_every_play() -> None:
    """Waiting plays are shown too."""
    err = Terminal()
    with PlayTerminal(Console("en", err=err)).watch_plays(PlayBoard([("Base", 1), ("Later", 1)], ["a"])):
        assert wait_for_output(err, "Later")
