"""Smoke tests are retried until they pass or time out."""

import time
from threading import Event

import pytest

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.smoke_tests import runner
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed, run_smoke_tests
from health.verdicts import CheckResult, Verdict

MESSAGE = Text("so it is", "如此")


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runner, "RETRY_INTERVAL_S", 0.05)
    monkeypatch.setattr(runner, "GRACE_S", 0.2)


class PassesLater:
    """A smoke test that raises `error` until attempt number `holds_at`, and then passes."""

    def __init__(self, holds_at: int, error: Exception) -> None:
        self.tries, self.holds_at, self.error = 0, holds_at, error

    def __call__(self) -> Text:
        self.tries += 1
        if self.tries < self.holds_at:
            raise self.error
        return MESSAGE


def run_single(run: PassesLater, seconds: float) -> CheckResult:
    (result,) = run_smoke_tests((SmokeTest("V99", "service", "here", run),), seconds)
    return result


@pytest.mark.parametrize("error", [SmokeTestFailed(*MESSAGE), NoAnswer(MESSAGE)])
def test_smoke_test_that_recovers_in_time_passes(error: Exception) -> None:
    """It is not run again after it has passed."""
    run = PassesLater(3, error)

    assert run_single(run, 5).verdict is Verdict.PASS
    assert run.tries == 3


@pytest.mark.parametrize(
    ("error", "verdict"), [(SmokeTestFailed(*MESSAGE), Verdict.FAIL), (NoAnswer(MESSAGE), Verdict.UNKNOWN)]
)
def test_smoke_test_that_never_passes_reports_its_last_error(error: Exception, verdict: Verdict) -> None:
    """SmokeTestFailed gives the verdict `fail`, and NoAnswer gives `unknown`."""
    result = run_single(PassesLater(10**9, error), 0.3)

    assert (result.verdict, result.message, result.subject, result.where) == (verdict, MESSAGE, "service", "here")


@pytest.mark.slow
def test_hanging_smoke_test_is_unknown_and_blocks_no_other() -> None:
    """The run still ends in time."""
    hold = Event()

    def hang() -> Text:
        hold.wait(20)
        return MESSAGE

    started = time.monotonic()
    results = run_smoke_tests((SmokeTest("V1", "a", "", hang), SmokeTest("V2", "b", "", lambda: MESSAGE)), 0.5)
    hold.set()

    assert [result.verdict for result in results] == [Verdict.UNKNOWN, Verdict.PASS]
    assert time.monotonic() - started < 5


def test_timeout_factor_extends_only_its_own_test() -> None:
    """Both tests would pass at their tenth attempt."""
    runs = {factor: PassesLater(10, SmokeTestFailed("not yet", "尚未")) for factor in (1, 100)}

    results = run_smoke_tests(tuple(SmokeTest("V99", "db", "here", run, factor) for factor, run in runs.items()), 0.2)

    assert [result.verdict for result in results] == [Verdict.FAIL, Verdict.PASS]


def test_warm_up_does_not_use_up_the_time_for_retries() -> None:
    """The first attempt outlasts the timeout and fails, and the second would pass."""

    def build_test(warm_up_s: float) -> SmokeTest:
        delays, run = [1.1], PassesLater(2, SmokeTestFailed("not yet", "尚未"))

        def run_slowly() -> Text:
            time.sleep(delays.pop() if delays else 0)
            return run()

        return SmokeTest("V99", "db", "here", run_slowly, warm_up_s=warm_up_s)

    assert [one.verdict for one in run_smoke_tests((build_test(0), build_test(60)), 1)] == [Verdict.FAIL, Verdict.PASS]
