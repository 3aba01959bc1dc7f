"""Runs smoke tests in parallel, retrying each until it passes or the timeout expires."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.verdicts import CheckResult, Verdict

RETRY_INTERVAL_S = 1.0
GRACE_S = 5.0
"""Extra seconds for an attempt that is still running when the timeout expires."""


class SmokeTestFailed(Exception):
    """Raised when a smoke test gets a wrong response. The test is retried, as the service may still be settling."""

    def __init__(self, en: str, zh: str) -> None:
        super().__init__(en)
        self.message = Text(en, zh)


class NotInstalled(Exception):
    """Raised when a self-managed application is not running. The test is skipped, without a retry.

    A department can install its application only after a deployment has created the servers.
    """

    def __init__(self, reason: Text) -> None:
        super().__init__(reason.en)
        self.message = Text(
            f"not verified, because the department's application is not running yet: {reason.en}",
            f"未验证，部门的应用尚未运行：{reason.zh}",
        )


@dataclass(frozen=True)
class SmokeTest:
    """One smoke test. `run` returns a success message, or raises SmokeTestFailed.

    A refused connection also fails the test; any other error makes its result unknown.
    """

    rule: str
    subject: str
    where: str
    run: Callable[[], Text]
    timeout_factor: float = 1.0
    warm_up_s: float = 0.0
    """Up to this much of the slowest attempt does not count towards the timeout."""


def run_smoke_tests(tests: tuple[SmokeTest, ...], seconds: float) -> tuple[CheckResult, ...]:
    """Run all smoke tests in parallel, retrying each until it passes, for `seconds` times its `timeout_factor`."""
    began, limits = time.monotonic(), [seconds * test.timeout_factor for test in tests]
    calls = {number: partial(_retry_until_pass, test, began + limits[number]) for number, test in enumerate(tests)}
    limits = [limit + test.warm_up_s for limit, test in zip(limits, tests, strict=True)]
    results = call_parallel(calls, max(limits, default=0.0) + GRACE_S)
    return tuple(
        _build_result(test, Verdict.UNKNOWN, result.reason, limits[number])
        if isinstance(result := results[number], Unknown)
        else result
        for number, test in enumerate(tests)
    )


def _retry_until_pass(test: SmokeTest, deadline: float) -> CheckResult:
    started, extra_s = time.monotonic(), 0.0
    while True:
        began = time.monotonic()
        verdict, message = _run_once(test)
        extra_s = min(max(extra_s, time.monotonic() - began), test.warm_up_s)
        if verdict in {Verdict.PASS, Verdict.SKIPPED} or time.monotonic() + RETRY_INTERVAL_S > deadline + extra_s:
            return _build_result(test, verdict, message, time.monotonic() - started)
        time.sleep(RETRY_INTERVAL_S)


def _run_once(test: SmokeTest) -> tuple[Verdict, Text]:
    try:
        return Verdict.PASS, test.run()
    except SmokeTestFailed as error:
        return Verdict.FAIL, error.message
    except NotInstalled as error:
        return Verdict.SKIPPED, error.message
    except NoAnswer as error:
        return Verdict.FAIL if error.is_refused else Verdict.UNKNOWN, error.what
    except GovcloudError as error:
        return Verdict.UNKNOWN, error.what


def _build_result(test: SmokeTest, verdict: Verdict, message: Text, seconds: float) -> CheckResult:
    return CheckResult(test.rule, verdict, test.subject, test.where, message, seconds)
