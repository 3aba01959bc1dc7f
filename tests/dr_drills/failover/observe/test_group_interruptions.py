"""Every plan of a MySQL group, interrupted at every step and with each site lost, leaves a way to restore service.

The members follow their agents' real rules, and the planner sees them through the real observer.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace

import pytest

from dr_drills.failover.mysql import VERB_BY_RULE
from dr_drills.failover.observe.cluster_state import PollSnapshot
from dr_drills.failover.observe.evidence import OffProof, OffProofKind, StepEvidence, VerifiedWrite
from dr_drills.failover.observe.mysql import build_group_state
from govcloud.text import NOTHING
from health.probes.mysql import read_member
from health.probes.proxy import ProxyReading, read_proxy
from health.readings import Readings
from playbooks.host.mysql import group
from tests.dr_drills import city
from tests.dr_drills.failover.observe.copy_space import DR, FIRST, SECOND, SITES, Mysql
from tests.topology.planning.test_interruptions import passes_gate
from topology.planning.cluster_state import ClusterState
from topology.planning.plan import build_plan
from topology.planning.recovery import diagnose_service
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanStep, StepAction

CITY, ALL = (FIRST, SECOND), frozenset(SITES)
Sites = frozenset[str]


def name_group(epoch: int) -> str:
    return f"{epoch:08x}-0000-4000-8000-{epoch:012x}"


@dataclass(frozen=True)
class GroupModel:
    """Three members. `view` is the running group, `epochs` the last group that each was in, `views` its members."""

    primary: str = FIRST
    view: Sites = ALL
    away: Sites = frozenset()
    held: Sites = frozenset()
    fences: frozenset[tuple[str, str]] = frozenset()
    permits: tuple[str, ...] = ()
    epochs: dict[str, int] = field(default_factory=lambda: dict.fromkeys(SITES, 1))
    views: dict[str, Sites] = field(default_factory=lambda: dict.fromkeys(SITES, ALL))
    evidence: StepEvidence = field(default_factory=StepEvidence)

    def read(self, site: str) -> group.MemberStatus:
        gtids = ",".join(f"{name_group(epoch)}:1" for epoch in range(1, self.epochs[site] + 1))
        status = group.MemberStatus(site, site == DR, group.OFFLINE, executed=gtids, transactions=gtids)
        status = replace(status, last_view=sorted(self.views[site]), is_held=site in self.held, was_running=True)
        status = replace(status, permits=list(self.permits) if site == self.primary else [])
        if site not in self.view:
            return status
        members, name = dict.fromkeys(self.view, group.ONLINE), name_group(self.epochs[site])
        status = replace(status, state=group.ONLINE, group=name, members=members, primary=self.primary)
        status = replace(status, is_writable=site == self.primary)
        return replace(status, is_serving=group.may_serve(status))

    def is_linked(self, one: str, other: str) -> bool:
        return not ({one, other} & self.away or {(one, other), (other, one)} & self.fences)

    @property
    def is_served(self) -> bool:
        return self.primary not in self.away and self.read(self.primary).is_serving

    def observe(self) -> ClusterState:
        members = {site: city.SILENT if site in self.away else self.read(site) for site in SITES}
        proxies = {f"proxy-{site}": city.SILENT if site in self.away else ProxyReading({}) for site in SITES}
        fences = {site: {at: (at, site) in self.fences for at in ALL - self.away - {site}} for site in SITES}
        readings = Readings({read_member: members, read_proxy: proxies})
        snapshot = PollSnapshot(readings, fences=fences, evidence={"content": self.evidence})
        return build_group_state(Mysql.fleet, Mysql.hosts, snapshot)

    def regroup(self, primary: str, view: Sites, *, is_new: bool = False) -> GroupModel:
        epoch = max(self.epochs.values()) + 1 if is_new else self.epochs[primary]
        epochs, views = self.epochs | dict.fromkeys(view, epoch), self.views | dict.fromkeys(view, view)
        moved = replace(self, primary=primary, view=view, epochs=epochs, views=views)
        kept = group.list_current_permits(moved.read(primary)) if primary == self.primary else ()
        return replace(moved, permits=tuple(kept))

    def settle(self) -> GroupModel:
        """Let MySQL expel members and elect, and let the agents act, until nothing changes."""
        present = self.view - self.away - self.held
        left = frozenset(one for one in present if 2 * sum(self.is_linked(one, s) for s in present) > len(self.view))
        if left != self.view and len(self.view) > 1:
            elected = next((site for site in (self.primary, *SITES) if site in left), "")
            return (self.regroup(elected, left) if elected else replace(self, view=left)).settle()
        for site in (site for site in SITES if site not in self.away):
            peers = {other: self.read(other) for other in SITES if other != site and self.is_linked(site, other)}
            action, subject = group.decide(self.read(site), peers, list(SITES))
            if action in {group.Action.JOIN, group.Action.COPY}:
                return self.regroup(self.primary, self.view | {site}).settle()
            if action is group.Action.HAND_OVER:
                return self.regroup(subject, self.view).settle()
            if action is group.Action.START_GROUP:
                assert not self.view, "two groups"
                return self.regroup(site, frozenset({site}), is_new=True).settle()
            if action is group.Action.LEAVE:
                return replace(self, view=self.view - {site}).settle()
        return self

    def act(self, step: PlanStep) -> GroupModel:
        site, action, verb = step.target, step.rule.action, VERB_BY_RULE.get(step.rule.id)
        borders = {(at, site) for at in ALL - self.away - {site}}
        if action in {StepAction.FENCE, StepAction.UNFENCE}:
            return replace(self, fences=self.fences | borders if action is StepAction.FENCE else self.fences - borders)
        if action is StepAction.PROVE_OFF:
            proof = self.evidence.with_off_proof(site, OffProof(OffProofKind.POWER, site, NOTHING))
            return replace(self, held=self.held | {site} - self.away, view=self.view - {site}, evidence=proof)
        if action is StepAction.VERIFY_WRITE and self.is_served:
            write = VerifiedWrite(self.primary, self.epochs[self.primary])
            return replace(self, evidence=self.evidence.with_write(write))
        return self.run_command(site, verb) if verb and site not in self.away else self

    def run_command(self, site: str, verb: str) -> GroupModel:
        at_dr = (group.AT_DR,) * (site == DR)
        if verb == "release":
            return replace(self, held=self.held - {site}, evidence=self.evidence.with_started(site))
        if verb == "become-primary":
            return replace(self.regroup(site, self.view), permits=at_dr)
        assert self.view <= {site}, "two groups"
        alone = replace(self, held=self.held - {site}).regroup(site, frozenset({site}), is_new=True)
        return replace(alone, permits=(group.ALONE, *at_dr))


def follow(model: GroupModel, kind: PlanKind, context: PlanContext) -> Iterator[tuple[str, GroupModel]]:
    """Yield the state before a plan and after each step that has an effect."""
    name, before = "start", None
    while model != before:
        yield name, model
        before, plan = model, build_plan(kind, model.observe(), context)
        if isinstance(plan, Plan) and plan.steps:
            name, model = plan.steps[0].id, model.act(plan.steps[0]).settle()


def lose(model: GroupModel, *sites: str) -> GroupModel:
    """Return the state in which only these sites are away, as a new controller finds it."""
    return replace(model, away=frozenset(sites), evidence=StepEvidence()).settle()


def run_recover(model: GroupModel) -> GroupModel:
    for _ in range(5):
        if plan := diagnose_service(model.observe()).plan:
            assert passes_gate(plan, model.observe())
            *_, (_, model) = follow(model, plan.kind, plan.case)
    return model


HEALTHY = GroupModel()
CASES = {
    "switchover": (PlanKind.SWITCHOVER, PlanContext((), SECOND), HEALTHY),
    "city-switchover": (PlanKind.CITY_SWITCHOVER, PlanContext((), DR), HEALTHY),
    "planned-failback": (PlanKind.FAILBACK, PlanContext(CITY, FIRST), GroupModel(DR, permits=(group.AT_DR,))),
    "failover": (PlanKind.FAILOVER, PlanContext((FIRST,), SECOND), replace(HEALTHY, away=frozenset({FIRST}))),
    "takeover": (PlanKind.TAKEOVER, PlanContext((FIRST, DR), SECOND), lose(HEALTHY, FIRST, DR)),
    "take-back": (PlanKind.TAKE_BACK, PlanContext((FIRST, DR), SECOND), lose(run_recover(lose(HEALTHY, FIRST, DR)))),
    "city-failover": (PlanKind.CITY_FAILOVER, PlanContext(CITY, DR), lose(HEALTHY, *CITY)),
    "failback": (PlanKind.FAILBACK, PlanContext(CITY, FIRST), lose(run_recover(lose(HEALTHY, *CITY)))),
    "restart": (PlanKind.RESTART, PlanContext(SITES, FIRST), lose(replace(HEALTHY, held=frozenset(CITY)))),
    "reprotect": (
        PlanKind.REPROTECT,
        PlanContext((FIRST,), SECOND),
        lose(replace(HEALTHY, fences=frozenset({(SECOND, FIRST), (DR, FIRST)}))),
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_interrupted_plan_leaves_a_way_to_restore_service(name: str) -> None:
    """Service returns while the site is away, and the group is whole again once it is back."""
    kind, context, start = CASES[name]
    states, stranded = list(follow(start, kind, context)), []
    assert len(states) > 1
    assert states[-1][1].is_served
    for step, model in states:
        for site in SITES:
            after = run_recover(lose(model, site))
            healed = run_recover(lose(after))
            if not (after.is_served and healed.is_served and healed.view == ALL):
                situations = (diagnose_service(one.observe()).situation for one in (after, healed))
                stranded.append((step, site, after.is_served, *situations))

    assert stranded == []
