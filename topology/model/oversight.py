"""The topology model of a cloud's governance: separation of duties, safety rules, drills and accepted warnings."""

from collections.abc import Mapping
from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from topology.model.applications import ApplicationName
from topology.model.values import Day, Duration, EvidenceUrl, Name, PublicKey, Schedule, Strict, Titles

TargetName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9-]{0,139}$")]
"""The derived name of a server or link, which may be longer than a declared name."""


class Party(Strict):
    """An organisation that supervises, operates or uses the cloud."""

    title: Titles = Titles()


class Supervisor(Party):
    """An organisation that oversees the cloud with read-only access, but does not operate it.

    The list of people who may approve data loss is valid if one of the SSH `keys` signed it. `evidence` is the URL that
    receives the hash of each drill journal's last event, so that later changes to the journal can be detected.
    """

    keys: Annotated[tuple[PublicKey, ...], Field(max_length=8)] = ()
    evidence: EvidenceUrl | None = None


class Duties(Strict):
    """The separation of duties (管运用): the organisations that supervise, operate and use the cloud."""

    supervise: Mapping[Name, Supervisor] = {}
    operate: Mapping[Name, Party] = {}
    use: Mapping[Name, Party] = {}


class Rules(Strict):
    """The cloud's safety limits for every plan: the minimum number of active sites and the maximum of primaries."""

    min_active_sites: Annotated[int, Field(ge=1, le=10, strict=True)] = 1
    max_primaries: Annotated[int, Field(ge=1, le=1, strict=True)] = 1


class Drill(Strict):
    """A declared failure drill. `schedule` is a systemd calendar expression.

    `applications` and `source` apply only to the scenario `test-failover`.
    """

    scenario: Name
    site: Name | None = None
    carrier: Name | None = None
    service: Name | None = None
    host: TargetName | None = None
    link: TargetName | None = None
    applications: Annotated[tuple[ApplicationName, ...], Field(max_length=100)] = ()
    source: Literal["replica", "backup"] = "replica"
    schedule: Schedule | None = None
    window: Duration = 7200
    level: Literal["tabletop", "functional", "full"] = "functional"


class Accepted(Strict):
    """A `govcloud validate` warning that is suppressed until a date. `at` is the warning's topology path."""

    finding: Annotated[str, StringConstraints(pattern=r"^T[0-9]{3}$")]
    at: Annotated[str, StringConstraints(pattern=r"^[a-z0-9_.-]{1,200}$")]
    reason: Titles
    until: Day


class AcceptedDrift(Strict):
    """An undeclared resource reported by `govcloud drift` that is tolerated until a date."""

    id: Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9/:._-]{1,250}$")]
    reason: Titles
    until: Day
