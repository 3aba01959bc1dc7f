"""Measures the lag of the data flows during a drill, and compares their rows at its end."""

import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from threading import Event, Thread
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.failover.hosts.flow_actions import run_flow_action
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from health.status.data_flows import DataFlowView, list_flow_views
from inventories.components import Component
from inventories.fleet import Fleet
from topology.derived.data_flows import list_service_flows

SAMPLE_INTERVAL_S, SAMPLE_TIMEOUT_S, MAX_CATCH_UP_WAIT_S = 2.0, 3.0, 300.0


class FlowWatch:
    """Monitors the data flows whose source or target is in one of the database services that a drill tests."""

    def __init__(self, tools: FailoverTools, services: Collection[str]) -> None:
        cloud, self._tools = tools.deployed.cloud, tools
        flows = (flow for service in services for flow in list_service_flows(cloud, service))
        self._limits = {flow.name: flow.max_lag_s for flow in flows if flow.name in cloud.data_flows}
        self._current_at: dict[str, float] = {}
        self._peak_lag_s: dict[str, float] = {}

    @contextmanager
    def sample_lag(self) -> Iterator[None]:
        """Sample the lag during the block, and afterwards until the flows have caught up or stopped."""
        stop = Event()

        def sample_until_stopped() -> None:
            while not stop.wait(SAMPLE_INTERVAL_S):
                self._take_sample()

        self._take_sample()
        sampler = Thread(target=sample_until_stopped, daemon=True)
        sampler.start()
        try:
            yield
        finally:
            stop.set()
        sampler.join()
        ended = time.monotonic()
        while behind := [view.name for view in self._take_sample() if self._is_catching_up(view, ended)]:
            if time.monotonic() - ended > MAX_CATCH_UP_WAIT_S:
                for name in behind:
                    del self._peak_lag_s[name]  # it is still growing, so the peak is unknown
                break
            time.sleep(SAMPLE_INTERVAL_S)

    def measure(self) -> dict[str, Any]:
        """Compare each flow's rows, and return the entry `flows` of the drill's measurements."""
        fleet, ssh = self._tools.deployed.fleet, self._tools.ssh
        flows = [
            {"name": name, "peak_lag_s": self._peak_lag_s.get(name), "max_lag_s": limit}
            | (run_flow_action(fleet, ssh, name, "compare") if ssh else {"problem": "not-running"})
            for name, limit in self._limits.items()
        ]
        return {"flows": flows} if flows else {}

    def _is_catching_up(self, view: DataFlowView, since: float) -> bool:
        """Return whether a data flow still lacks commits from before `since`, but has not yet failed the drill."""
        is_behind = self._current_at.get(view.name, since) < since
        return is_behind and not view.reading.differing_rows and self._peak_lag_s[view.name] <= view.max_lag_s

    def _take_sample(self) -> list[DataFlowView]:
        """Update each flow's peak lag. It is an upper bound: the lag counts as growing until a host reports less."""
        fleet, began = Fleet(self._tools.deployed.fleet.running(Component.FLOW_AGENT)), time.monotonic()
        client = ProbeClient(self._tools.credentials, SAMPLE_TIMEOUT_S)
        readings = probe_fleet(fleet, client, SAMPLE_TIMEOUT_S, readers=(read_host,))
        views = [view for view in list_flow_views(fleet, readings) if view.name in self._limits]
        for view in views:
            known = [self._current_at[view.name]] if view.name in self._current_at else []
            known += [] if view.reading.lag_s is None else [began - view.reading.lag_s]
            if known:
                lag = round(time.monotonic() - known[0], 1)
                self._peak_lag_s[view.name] = max(lag, self._peak_lag_s.get(view.name, 0.0))
                self._current_at[view.name] = max(known)
        return views
