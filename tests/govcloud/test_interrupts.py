"""Signals that end a command: what they interrupt, what they do not, and when they are heeded then."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from govcloud.errors import Interrupted
from govcloud.interrupts import SIGNALS, act_or_undo, allow_interrupts, install_signal_handlers
from stacks.rollout.stop import graceful_stop


@pytest.fixture(autouse=True)
def heard() -> Iterator[None]:
    """Listen as the command line does, whatever whoever runs the tests ignores."""
    before: dict[signal.Signals, Any] = {number: signal.signal(number, signal.SIG_DFL) for number in SIGNALS}
    install_signal_handlers()
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


def ended(work: Callable[[], None]) -> int:
    """Return how a process ends that does the work."""
    child = os.fork()
    if not child:
        try:
            work()
        except KeyboardInterrupt:
            os._exit(Interrupted.exit_code)
        finally:
            os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


@pytest.mark.parametrize("number", SIGNALS, ids=lambda number: number.name)
def test_signal_that_ends_a_process_interrupts_it_as_ctrl_c_does(number: signal.Signals) -> None:
    """What has to be cleared away is; without listening it would not be."""
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(number)


def test_signal_that_is_ignored_when_a_command_begins_stays_ignored() -> None:
    """Who was started by nohup goes on without a terminal."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    install_signal_handlers()
    with graceful_stop(lambda _: None) as asked:
        signal.raise_signal(signal.SIGHUP)

    assert not asked.is_set()


def test_signal_amid_what_must_be_whole_interrupts_after_it() -> None:
    """Nothing is lost: neither the rest of the block nor the wish to stop."""
    done = []

    def work() -> None:
        with allow_interrupts(0):
            signal.raise_signal(signal.SIGTERM)
            done.append("rest")

    with pytest.raises(KeyboardInterrupt):
        work()
    assert done == ["rest"]
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGTERM)


def test_signals_while_an_act_is_undone_do_not_interrupt_that() -> None:
    """The first one interrupts the act, whatever comes then waits."""
    done = []

    def act() -> None:
        done.append("act")
        signal.raise_signal(signal.SIGHUP)
        done.append("never")

    def undo(error: BaseException) -> None:
        for number in SIGNALS:
            signal.raise_signal(number)
        done.append(type(error).__name__)

    with pytest.raises(KeyboardInterrupt):
        act_or_undo(act, undo)
    assert done == ["act", "KeyboardInterrupt"]


@pytest.mark.parametrize(
    ("numbers", "code"),
    [
        ((signal.SIGHUP, signal.SIGHUP), 0),
        ((signal.SIGTERM, signal.SIGTERM), 130),
        ((signal.SIGHUP, signal.SIGINT), 130),
    ],
)
def test_deployment_told_to_stop_twice_ends_at_once_unless_its_terminal_went(
    numbers: tuple[signal.Signals, ...], code: int
) -> None:
    """Kernel and shell both tell of a lost terminal: what runs is finished all the same."""

    def work() -> None:
        with graceful_stop(lambda _: None) as asked:
            for number in numbers:
                signal.raise_signal(number)
            assert asked.is_set()

    assert ended(work) == code
