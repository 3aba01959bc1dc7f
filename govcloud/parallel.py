"""Concurrent calls with a shared timeout."""

import time
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass
from functools import partial
from queue import Empty, SimpleQueue
from threading import Thread

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text


class NoAnswer(OutsideFailed):
    """A remote service did not respond, or its response could not be understood.

    `is_refused` is true if the host is up but refused the connection.
    """

    def __init__(self, what: Text, *, code: str = "", is_refused: bool = False) -> None:
        super().__init__(what, code=code)
        self.is_refused = is_refused


class NotReached(NoAnswer):
    """No connection was established, so the request was certainly not sent."""


@dataclass(frozen=True)
class Unknown:
    """The result of a probe that failed or timed out. It never counts as a pass.

    `is_refused` is true if the host is up but refused the connection.
    """

    reason: Text
    is_refused: bool = False


class BackgroundCalls[Key: Hashable, Value]:
    """Calls that run concurrently from the moment this object is created.

    The threads are daemons, so a call that hangs on an unreachable site does not keep the command from exiting.
    A call cannot be cancelled, so each needs a timeout of its own.
    """

    def __init__(self, calls: Mapping[Key, Callable[[], Value]]) -> None:
        self._results: SimpleQueue[tuple[Key, Value | Exception]] = SimpleQueue()
        self.pending = set(calls)
        """The keys whose results have not been taken yet."""
        for key, call in calls.items():
            Thread(target=self._run, args=(key, call), daemon=True).start()

    def take_next(self, timeout_s: float | None) -> tuple[Key, Value | Exception] | None:
        """Return the next finished call's key with its result or exception; None if none finishes in time."""
        if not self.pending:
            return None
        try:
            key, result = self._results.get(timeout=None if timeout_s is None else max(0.0, timeout_s))
        except Empty:
            return None
        self.pending.remove(key)
        return key, result

    def collect(self, timeout_s: float | None) -> dict[Key, Value | Exception]:
        """Return the result or exception of each pending call that finishes within the timeout."""
        deadline = None if timeout_s is None else time.monotonic() + timeout_s
        return dict(iter(lambda: self.take_next(None if deadline is None else deadline - time.monotonic()), None))

    def _run(self, key: Key, call: Callable[[], Value]) -> None:
        try:
            self._results.put((key, call()))
        except Exception as error:  # noqa: BLE001 - returned to the caller, which decides what it means
            self._results.put((key, error))


def call_parallel[Key: Hashable, Value](
    calls: Mapping[Key, Callable[[], Value]], timeout_s: float
) -> dict[Key, Value | Unknown]:
    """Run the calls concurrently and return each result, or Unknown for a call that fails or exceeds the timeout."""
    # Each value is wrapped in a tuple, so that an error which a call returns is not mistaken for one that it raised.
    results = BackgroundCalls({key: partial(_call_into_tuple, call) for key, call in calls.items()}).collect(timeout_s)
    timed_out = Unknown(Text(f"no response within {timeout_s:g} s", f"{timeout_s:g} 秒内没有应答"))
    outcomes: dict[Key, tuple[Value] | Unknown] = dict.fromkeys(calls, timed_out)
    for key, result in results.items():
        outcomes[key] = _describe_failure(result) if isinstance(result, Exception) else result
    return {key: outcome[0] if isinstance(outcome, tuple) else outcome for key, outcome in outcomes.items()}


def _call_into_tuple[Value](call: Callable[[], Value]) -> tuple[Value]:
    return (call(),)


def convert_failure[Value](result: Value | Exception) -> Value | Unknown:
    """Return a call's result unchanged, or Unknown with the reason if it is an exception."""
    return _describe_failure(result) if isinstance(result, Exception) else result


def _describe_failure(error: Exception) -> Unknown:
    return Unknown(describe_exception(error), isinstance(error, NoAnswer) and error.is_refused)


def describe_exception(error: Exception) -> Text:
    """Return the message of a GovcloudError, or the type and text of any other exception."""
    return error.what if isinstance(error, GovcloudError) else describe_unexpected(error)


def describe_unexpected(error: Exception) -> Text:
    """Describe an exception that a call was not prepared for, which usually comes from a malformed response."""
    detail = f"{type(error).__name__}: {error}"
    return Text(f"unreadable response: {detail}", f"应答无法解读：{detail}")
