"""Stops a drill when one of its test clients has been unable to use a service for too long."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from dr_drills.drills.run_errors import build_monitoring_lost_error, build_stop_limit_error
from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.waiting import RunningClients, find_last_acknowledged_time
from govcloud.errors import GovcloudError
from govcloud.text import Text, abbreviate_names

MAX_CLIENT_SILENCE_S = 15.0
"""After this long without any result, a test client counts as broken. A database client has one every second."""


class ClientOutageLimit:
    """A stop condition that is met when a client has had no successful request for too long.

    `map_limits` returns the longest allowed outage in seconds, by client name; other clients are ignored. Outages are
    measured from the creation of this object at the earliest.
    """

    def __init__(
        self,
        clients: RunningClients,
        map_limits: Callable[[], Mapping[str, float]],
        seconds: Callable[[], float],
        max_silence_s: float = MAX_CLIENT_SILENCE_S,
    ) -> None:
        self._clients, self._map_limits, self._seconds = clients, map_limits, seconds
        self._max_silence_s, self._began_s = max_silence_s, seconds()

    def __call__(self) -> GovcloudError | None:
        now_s, limits = self._seconds(), self._map_limits()
        attempts = {name: self._clients.attempts(name) for name in limits}
        if names := [name for name, of in attempts.items() if self._is_silent(of[-1] if of else None, now_s)]:
            silent = abbreviate_names(names)
            return build_monitoring_lost_error(
                Text(f"these test clients report no results: {silent.en}", f"以下测试客户端没有任何结果：{silent.zh}")
            )
        served = {name: max(self._began_s, find_last_acknowledged_time(of) or 0.0) for name, of in attempts.items()}
        down = {name: limits[name] for name, served_s in served.items() if now_s - served_s > limits[name]}
        return build_stop_limit_error(down) if down else None

    def _is_silent(self, last: Attempt | None, now_s: float) -> bool:
        return now_s - max(self._began_s, last.ended_s if last else 0.0) > self._max_silence_s
