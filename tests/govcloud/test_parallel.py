"""Concurrent calls with a shared timeout."""

import time
from threading import Event

import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import BackgroundCalls, NoAnswer, Unknown, call_parallel
from govcloud.text import Text


@pytest.mark.slow
def test_hanging_call_does_not_hide_other_results() -> None:
    """The timeout applies to all calls together; an unfinished one is Unknown and names the timeout."""
    hold = Event()
    began = time.monotonic()
    answers = call_parallel({"quick": lambda: 1, "slow": lambda: hold.wait(20)}, 0.3)
    took = time.monotonic() - began
    hold.set()

    assert answers["quick"] == 1
    assert "0.3" in answers["slow"].reason.en
    assert took < 3


def test_failed_call_is_unknown_with_its_reason() -> None:
    """Neither an expected nor an unexpected exception hides the other results."""

    def refused() -> int:
        raise NoAnswer(Text("shut", "关闭"), is_refused=True)

    def failed() -> int:
        raise OutsideFailed(Text("gone", "不在"))

    def odd() -> int:
        raise KeyError("member")

    answers = call_parallel({"refused": refused, "failed": failed, "odd": odd, "well": lambda: 7}, 5)

    assert answers["refused"] == Unknown(Text("shut", "关闭"), is_refused=True)
    assert answers["failed"] == Unknown(Text("gone", "不在"))
    assert isinstance(answers["odd"], Unknown)
    assert "KeyError: 'member'" in answers["odd"].reason.en
    assert answers["well"] == 7


def test_no_calls_give_no_results() -> None:
    """An empty mapping returns at once."""
    assert call_parallel(dict[str, type[int]](), 5) == {}


@pytest.mark.slow
@pytest.mark.parametrize("count", [200])
def test_many_calls_take_as_long_as_one(count: int) -> None:
    """Calls run concurrently."""
    began = time.monotonic()
    answers = call_parallel({n: lambda: time.sleep(0.2) for n in range(count)}, 20)

    assert not [result for result in answers.values() if isinstance(result, Unknown)]
    assert time.monotonic() - began < count * 0.2 / 4


def test_late_result_can_be_collected_after_a_timeout() -> None:
    """Each result is returned once, and a call's exception is returned rather than raised."""
    release = Event()
    calls = BackgroundCalls({"late": lambda: release.wait(20), "failing": lambda: 1 // 0})

    key, error = calls.take_next(20)
    assert (key, type(error), calls.collect(0.01), calls.pending) == ("failing", ZeroDivisionError, {}, {"late"})
    release.set()
    assert (calls.collect(None), calls.take_next(None)) == ({"late": True}, None)


def test_error_that_a_call_returns_stays_a_result() -> None:
    """Only a raised error is Unknown. Callers return an error to report a definite failure."""
    error = OutsideFailed(Text("cannot stop", "无法停止"))

    assert call_parallel({"host": lambda: error}, 5) == {"host": error}
