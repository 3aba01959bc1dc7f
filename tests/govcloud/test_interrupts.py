"""Termination signals: when they interrupt a command and when they are deferred."""

import os
import signal
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from govcloud.errors import Interrupted
from govcloud.interrupts import SIGNALS, act_or_undo, allow_interrupts, install_signal_handlers
from stacks.rollout.stop import graceful_stop


@pytest.fixture(autouse=True)
def signal_handlers() -> Iterator[None]:
    """Install the handlers of the command line, even if the test runner ignores these signals."""
    before: dict[signal.Signals, Any] = {number: signal.signal(number, signal.SIG_DFL) for number in SIGNALS}
    install_signal_handlers()
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


def run_in_child(work: Callable[[], None]) -> int:
    """Run `work` in a child process and return its exit code."""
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
    """KeyboardInterrupt lets clean-up code run, which the default action would skip."""
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(number)


def test_signal_that_is_ignored_when_a_command_begins_stays_ignored() -> None:
    """A command started with nohup continues after its terminal closes."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    install_signal_handlers()
    with graceful_stop(lambda _: None) as asked:
        signal.raise_signal(signal.SIGHUP)

    assert not asked.is_set()


def test_deferred_signal_interrupts_after_the_block() -> None:
    """The block finishes, and the signal is not lost."""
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
    """The first signal interrupts the action; later ones are deferred."""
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
def test_deployment_second_signal_aborts_unless_it_is_a_hangup(numbers: tuple[signal.Signals, ...], code: int) -> None:
    """A closed terminal sends SIGHUP twice, from the kernel and the shell, so running work still finishes."""

    def work() -> None:
        with graceful_stop(lambda _: None) as asked:
            for number in numbers:
                signal.raise_signal(number)
            assert asked.is_set()

    assert run_in_child(work) == code
