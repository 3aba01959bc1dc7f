"""Chooses the timeout of each probe step, and names the setting when a step exceeds it."""

import time
from collections.abc import Callable, Hashable

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import RequestTimeouts
from health.probes.step_values import StepResponse

WARM_UP_S = 60.0
"""The timeout of a step's first run on an instance, for which a JVM loads classes. Drills do not allow it."""


class StepTimeouts:
    """Allows each step `timeout_s`, or `warm_up_s` if that is longer and the instance has not yet served the step."""

    def __init__(self, timeout_s: float, warm_up_s: float) -> None:
        self._timeout_s, self._first_s = timeout_s, max(timeout_s, warm_up_s)
        self._warm: set[Hashable] = set()

    def run_step(
        self, key: Hashable, connect_s: float, send: Callable[[RequestTimeouts], StepResponse]
    ) -> StepResponse:
        """Call `send` with its timeouts. `key` identifies the instance and the step. Raises NoAnswer."""
        limit_s, began = self._timeout_s if key in self._warm else self._first_s, time.monotonic()
        try:
            response = send(RequestTimeouts(connect_s, limit_s))
        except NoAnswer as error:
            if time.monotonic() - began < limit_s:
                raise
            self._warm.add(key)
            what = Text(
                f"{error.what.en} (the limit was {limit_s:g} s; see `probe.timeout`)",
                f"{error.what.zh}（时限为 {limit_s:g} 秒，见 `probe.timeout`）",
            )
            raise type(error)(what, code=error.code, is_refused=error.is_refused) from None
        if response.status < 400:
            self._warm.add(key)
        return response
