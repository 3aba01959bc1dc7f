"""The schema of a scenario file: which faults to inject, how the cloud recovers, and the expected outcome."""

from enum import StrEnum
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator
from pydantic_core import PydanticCustomError

from dr_drills.drills.scenarios.faults import FAULTS_BY_ID
from topology.model.values import Duration, Name, Strict, Title
from topology.planning.steps import PlanKind


class SymbolicTarget(StrEnum):
    """A symbolic target of a fault or plan. Before a run, it is resolved from the topology and the observed state."""

    SITE = "site"
    OTHER_SITE = "other-site"
    ACTIVE_SITES = "active-sites"
    DR_SITE = "dr-site"
    LINK = "link"
    DIRECT_LINKS = "direct-links"
    DR_LINKS = "dr-links"
    CARRIER = "carrier"
    FEED = "feed"
    HOST = "host"
    PRIMARY_HOST = "primary-host"
    SYNC_HOST = "sync-host"


KIND_BY_TARGET = {
    SymbolicTarget.SITE: "site",
    SymbolicTarget.OTHER_SITE: "site",
    SymbolicTarget.ACTIVE_SITES: "site",
    SymbolicTarget.DR_SITE: "site",
    SymbolicTarget.LINK: "link",
    SymbolicTarget.DIRECT_LINKS: "link",
    SymbolicTarget.DR_LINKS: "link",
    SymbolicTarget.CARRIER: "carrier",
    SymbolicTarget.FEED: "feed",
    SymbolicTarget.HOST: "host",
    SymbolicTarget.PRIMARY_HOST: "host",
    SymbolicTarget.SYNC_HOST: "host",
}
SITE_TARGETS = frozenset(aim for aim, kind in KIND_BY_TARGET.items() if kind == "site")
DrillLevel = Literal["tabletop", "functional", "full"]
TargetOption = Literal["site", "link", "carrier", "feed", "host", "service"]


class BilingualTitle(Strict):
    """A title in Chinese and English; both are required."""

    zh: Title
    en: Title


class BilingualParagraph(Strict):
    """A paragraph in Chinese and English; both are required."""

    zh: Annotated[str, StringConstraints(min_length=1, max_length=600)]
    en: Annotated[str, StringConstraints(min_length=1, max_length=600)]


class FaultInjection(Strict):
    """One fault, injected `after` seconds into the drill. It is healed after `lasts`, or else in the heal phase."""

    fault: Annotated[str, StringConstraints(pattern=r"^[a-z0-9-]{1,30}$")]
    target: SymbolicTarget
    after: Duration = 0
    lasts: Duration | None = None

    @model_validator(mode="after")
    def _validate_fault(self) -> Self:
        row = FAULTS_BY_ID.get(self.fault)
        if row is None:
            raise PydanticCustomError(
                "fault", "unknown fault; choose one of: {known}", {"known": ", ".join(FAULTS_BY_ID)}
            )
        kind = KIND_BY_TARGET[self.target]
        if kind not in row.kinds:
            raise PydanticCustomError(
                "target", "{fault} cannot be applied to a {kind}", {"fault": self.fault, "kind": kind}
            )
        return self


class ScenarioPlan(Strict):
    """A plan that a scenario executes: `lost` are the sites treated as lost, and `to` is the new primary's site."""

    plan: PlanKind
    lost: tuple[SymbolicTarget, ...] = ()
    to: SymbolicTarget = SymbolicTarget.OTHER_SITE

    @model_validator(mode="after")
    def _validate_sites(self) -> Self:
        wrong = [aim for aim in (*self.lost, self.to) if aim not in SITE_TARGETS]
        if wrong:
            raise PydanticCustomError("sites", "{aim} is not a site", {"aim": str(wrong[0])})
        return self


class ScenarioRecovery(Strict):
    """How a scenario recovers from its faults.

    `by` is `none` (the cloud is left to itself), `agent` (the same, but it must have failover agents), `lease` (the
    agents are held back, and the drill watches the election), `plan` (the drill executes plans instead of the agents)
    or `tier` (`none` in a cloud with fast failover, and otherwise `lease`).

    The plans in `courses` run in order while the faults are active, and those in `afterwards` once they are healed.
    With `decided: person`, a fast failover does not wait for observers to confirm that the site is lost.
    """

    by: Literal["none", "agent", "lease", "tier", "plan"]
    decided: Literal["observers", "person"] = "observers"
    courses: tuple[ScenarioPlan, ...] = ()
    afterwards: tuple[ScenarioPlan, ...] = ()

    @model_validator(mode="after")
    def _validate_courses(self) -> Self:
        if (self.by in {"none", "agent"}) == bool(self.courses):
            raise PydanticCustomError(
                "recovery", "`courses` is required with `by: lease`, `tier` or `plan`, and not allowed otherwise"
            )
        if self.by != "plan" and any(course.plan is not PlanKind.FAILOVER_BY_LEASE for course in self.courses):
            raise PydanticCustomError("recovery", "`by: {by}` allows only the plan failover-by-lease", {"by": self.by})
        return self

    @property
    def is_unattended(self) -> bool:
        """Whether the failover agents and the stall watch act as they do outside a drill."""
        return self.by in {"none", "agent"}


class ScenarioExpectation(Strict):
    """The outcome that a drill must achieve to pass.

    `outage` is `none` (clients notice nothing), `tier` (they recover within the tier's RTO) or `healed` (within the RTO
    after the faults are healed). `rows` is `none` (no data loss) or `tier` (loss within the tier's RPO).
    """

    outage: Literal["none", "tier", "healed"]
    rows: Literal["none", "tier"] = "none"


class Scenario(Strict):
    """A drill scenario, as written in its YAML file.

    `needs` lists the required target options. `hold` is how long the service must stay healthy to count as recovered.
    `mends` marks a real operation, such as a recovery: it injects no faults and may start on an unhealthy cloud.
    """

    scenario: Name
    title: BilingualTitle
    meaning: BilingualParagraph
    needs: tuple[TargetOption, ...] = ()
    levels: Annotated[tuple[DrillLevel, ...], Field(min_length=1)] = ("tabletop", "functional", "full")
    faults: tuple[FaultInjection, ...] = ()
    recovery: ScenarioRecovery
    expect: ScenarioExpectation
    hold: Duration = 10
    mends: bool = False

    def adapt_to_failover(self, *, is_fast: bool) -> Scenario:
        """Return the scenario with `by: tier` replaced by the kind of failover that the cloud has."""
        if self.recovery.by != "tier":
            return self
        recovery = ScenarioRecovery(by="none") if is_fast else self.recovery.model_copy(update={"by": "lease"})
        return self.model_copy(update={"recovery": recovery})

    def adapt_to_one_site(self) -> Scenario:
        """Return the scenario for a cloud with one active site, where a host's failure needs no plan between sites."""
        if self.recovery.by == "lease" and all(KIND_BY_TARGET[fault.target] == "host" for fault in self.faults):
            return self.model_copy(update={"recovery": ScenarioRecovery(by="none")})
        return self

    @property
    def tests_stall_watch(self) -> bool:
        """Whether the unattended failover is up to the stall watch, which needs no `failover: fast`."""
        faults = {one.fault for one in self.faults}
        return self.recovery.by == "agent" and bool(faults) and faults <= {"disk-stall", "disk-fail"}

    @property
    def is_recovery(self) -> bool:
        """Whether the scenario is a real recovery or switchover instead of a drill (`mends: true` in its file)."""
        return self.mends

    @model_validator(mode="after")
    def _validate_mends(self) -> Self:
        if self.mends and (self.faults or self.recovery.by != "plan"):
            raise PydanticCustomError("mends", "a scenario with `mends: true` needs `recovery.by: plan` and no faults")
        return self
