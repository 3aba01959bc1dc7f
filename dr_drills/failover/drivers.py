"""The interface between failover plans and database engines, and the choice of a driver for each service."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from dr_drills.failover.observe.loss import DataLossEstimate, combine_estimates
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.failover.step import StepResult
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep


class DatabaseDriver(Protocol):
    """The interface through which failover plans observe and change databases, independent of the database engine.

    Each kind of database has one implementation, such as `PatroniDriver`, which handles all services of that kind.
    """

    def observe_services(self) -> Mapping[str, ClusterState]:
        """Return the current state of every database service, by name."""

    def check_requirements(self, service: str, steps: Iterable[PlanStep]) -> None:
        """Raise GateRefused if any of the steps lacks the access or the components that it needs."""

    def run_step(self, service: str, step: PlanStep, context: PlanContext) -> StepResult:
        """Run one plan step for a service. The result's `answer` is YES only if the step's effect was observed."""

    def watch_step(self, service: str, step: PlanStep) -> ProgressWatch:
        """Return a tracker that detects progress on the database servers that a plan step is waiting for."""

    def watch_services(self) -> Sequence[ProgressWatch]:
        """Return one progress tracker for each database service; each detects progress on any of its servers."""

    def estimate_data_loss(self, services: Sequence[str], site: str) -> DataLossEstimate | None:
        """Estimate what these services lose if their replicas at `site` are promoted; None if that is unknown."""


@dataclass(frozen=True)
class ServiceDrivers:
    """The `DatabaseDriver` for a whole cloud. It passes each call to the driver of the service's kind.

    `drivers` has the driver of each kind, and `kinds` the kind of each service.
    """

    drivers: Mapping[str, DatabaseDriver]
    kinds: Mapping[str, str]

    def observe_services(self) -> Mapping[str, ClusterState]:
        return {name: state for driver in self.drivers.values() for name, state in driver.observe_services().items()}

    def check_requirements(self, service: str, steps: Iterable[PlanStep]) -> None:
        self.drivers[self.kinds[service]].check_requirements(service, steps)

    def run_step(self, service: str, step: PlanStep, context: PlanContext) -> StepResult:
        return self.drivers[self.kinds[service]].run_step(service, step, context)

    def watch_step(self, service: str, step: PlanStep) -> ProgressWatch:
        return self.drivers[self.kinds[service]].watch_step(service, step)

    def watch_services(self) -> Sequence[ProgressWatch]:
        return [watch for driver in self.drivers.values() for watch in driver.watch_services()]

    def estimate_data_loss(self, services: Sequence[str], site: str) -> DataLossEstimate | None:
        by_kind = {kind: [name for name in services if self.kinds[name] == kind] for kind in self.drivers}
        return combine_estimates(
            [self.drivers[kind].estimate_data_loss(names, site) for kind, names in by_kind.items() if names]
        )
