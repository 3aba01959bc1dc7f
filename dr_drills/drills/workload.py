"""The test traffic of a drill: clients that use the services and write marker rows, and the verdict based on them."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any, Protocol

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.report.assemble import compute_final_verdict
from dr_drills.evidence.report.files import read_run_attempts
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.measure import MeasurementInput, compute_measurements
from dr_drills.workloads.objects import ObjectWorkload
from dr_drills.workloads.waiting import RunningClients
from dr_drills.workloads.workload_runner import WorkloadRunner

MAX_CLIENT_HZ, MIN_CLIENT_HZ, TOTAL_HZ = 10.0, 4.0, 60.0
"""The range of one client's request rate, and the rate that all clients share within that range.

The clients run in one process. If it cannot keep up, its own delays count as a possible outage and no drill passes.
"""


def choose_client_rate(client_count: int) -> float:
    """Return the requests per second of each test client."""
    return max(MIN_CLIENT_HZ, min(MAX_CLIENT_HZ, TOTAL_HZ / max(1, client_count)))


class Workload(Protocol):
    """The test traffic with which a drill measures outages and data loss. The implementation is `CloudWorkload`."""

    @property
    def objects(self) -> ObjectWorkload | None:
        """The test clients that upload objects during the drill, or None if the cloud has no object store."""

    def prepare(self) -> None:
        """Create the database tables into which the test clients write their marker rows."""

    def run_clients(self, attempt_log: Path) -> AbstractContextManager[RunningClients]:
        """Run the clients for the duration of the `with` block, and log their attempts to a file."""

    def read_markers(self) -> frozenset[str]:
        """Return the test clients' marker rows that the databases now hold, to find which writes were lost."""

    def delete_markers(self) -> None:
        """Delete the marker rows that this drill's test clients wrote to the databases."""

    def measure(self, inputs: MeasurementInput) -> Mapping[str, Any]:
        """Compute the outage and data loss that the test clients saw, as data for the journal's `measured` event."""

    def compute_verdict(self, events: Sequence[Event]) -> tuple[str, Sequence[Mapping[str, str]]]:
        """Return the drill's verdict (such as `pass`) and the reasons for it."""


class CloudWorkload:
    """Runs the test clients of one drill against a deployed cloud. Implements `Workload`."""

    def __init__(self, tools: FailoverTools, run: str, services: Collection[str]) -> None:
        self._tools, fleet = tools, tools.deployed.fleet
        self._clients = build_test_clients(fleet, tools.credentials, run, services)
        self._markers = MarkerTables(fleet, tools.credentials, run, services)
        self._folder = get_drills_directory(tools.deployed.home) / run
        objects = ObjectWorkload(fleet, tools.credentials, self._folder)
        self.objects = objects if objects.clients else None

    def prepare(self) -> None:
        self._markers.prepare()

    @contextmanager
    def run_clients(self, attempt_log: Path) -> Iterator[WorkloadRunner]:
        with WorkloadRunner(self._clients, choose_client_rate(len(self._clients)), attempt_log) as runner:
            self._tools.workload_runner = runner
            try:
                yield runner
            finally:
                self._tools.workload_runner = None

    def read_markers(self) -> frozenset[str]:
        return self._markers.read_markers()

    def delete_markers(self) -> None:
        self._markers.delete_markers()

    def measure(self, inputs: MeasurementInput) -> Mapping[str, Any]:
        return compute_measurements(self._clients, inputs)

    def compute_verdict(self, events: Sequence[Event]) -> tuple[str, Sequence[Mapping[str, str]]]:
        return compute_final_verdict(events, read_run_attempts(self._folder))
