"""Measures what clients experience during a failure, by running the drill's test clients without a drill."""

import time
from collections.abc import Collection
from dataclasses import dataclass
from typing import Self

from dr_drills.drills.workload import choose_client_rate
from dr_drills.workloads.attempts import ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.measure import MeasurementInput, compute_measurements
from dr_drills.workloads.workload_runner import WorkloadRunner
from tests.lab.serve.deployed_city import DeployedCity

HOLD_S = 3.0


@dataclass(frozen=True)
class ClientImpact:
    """The impact on clients. `seconds` adds up all interruptions, each until all clients were served steadily again."""

    seconds: float
    rows: int
    lost: int


class BackgroundClients:
    """Test clients that run for the duration of a `with` block, starting before any fault."""

    def __init__(self, town: DeployedCity, name: str, kinds: Collection[ClientKind] = tuple(ClientKind)) -> None:
        self._clients = [one for one in build_test_clients(town.fleet, town.credentials, name) if one.kind in kinds]
        self._markers = MarkerTables(town.fleet, town.credentials, name)
        self._record = town.folder / f"{name}.attempts"
        self._record.unlink(missing_ok=True)  # The rows of an earlier test are deleted, and would count as lost.
        self._watch = WorkloadRunner(self._clients, choose_client_rate(len(self._clients)), self._record)

    def __enter__(self) -> Self:
        self._markers.prepare()
        self._watch.__enter__()
        time.sleep(HOLD_S)
        self._began_s = time.monotonic()
        return self

    def __exit__(self, *error: object) -> None:
        time.sleep(2 * HOLD_S)
        self._watch.__exit__(*error)

    def measure_impact(self) -> ClientImpact:
        """Return the impact on all clients, and delete their marker rows."""
        present = self._markers.read_markers()
        counted = MeasurementInput(self._record, None, self._began_s, HOLD_S, None, 0.0, present, None)
        found = compute_measurements(self._clients, counted)
        self._markers.delete_markers()
        whole, ledger = found["whole"], found["ledger"]
        assert whole["held"], whole
        seconds = sum((span["back_s"] or whole["seen_s"]) - span["began_s"] for span in whole["spans"])
        return ClientImpact(seconds, ledger["acknowledged"], ledger["lost"])
