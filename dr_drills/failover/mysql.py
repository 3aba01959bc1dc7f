"""The MySQL failover driver. The members elect and rejoin by themselves; a step holds, releases or chooses one."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from typing import Any

from dr_drills.failover.actions import fence, servers
from dr_drills.failover.actions.errors import NeedsOperator
from dr_drills.failover.hosts.interfaces import CommandRunner, PowerControl, SiteFencer
from dr_drills.failover.observe.evidence import OffProof, StepEvidence, VerifiedWrite
from dr_drills.failover.observe.loss import DataLossEstimate, combine_estimates
from dr_drills.failover.observe.observer import ClusterObserver
from dr_drills.failover.observe.progress import RESPONSE_TIMEOUT_S, ProgressSample, ProgressWatch
from dr_drills.failover.step import DONE_TEXT, BoundAction, StepResult, run_step
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer, call_parallel
from govcloud.polling import poll
from govcloud.text import Text, make_printable
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.mysql import make_test_write, read_member
from health.probes.step_sql import list_proxy_logins
from inventories.components import Component
from inventories.fleet import Fleet, Host
from playbooks.host.database.patroni_activity import Activity
from playbooks.host.mysql.group import ONLINE, MemberStatus, find_handover_obstacle
from playbooks.host.mysql.gtids import count_gtids, find_epoch
from topology.planning import group_rules
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep, StepAction

COMMAND = "/usr/local/sbin/govcloud-mysql"
COMMAND_TIMEOUT_S, WRITE_TIMEOUT_S = 90.0, 5.0
HANDOVER_WAIT_S = 30.0
HELD_TEXT = Text("MySQL is kept out of every group", "MySQL 已被禁止加入任何组")
VERB_BY_RULE = {
    **dict.fromkeys((group_rules.SWITCH.id, group_rules.SWITCH_TO_DR.id, group_rules.SWITCH_BACK.id), "become-primary"),
    **dict.fromkeys(
        (group_rules.TAKE_OVER.id, group_rules.TAKE_OVER_AT_DR.id, group_rules.FORCE_MEMBER.id), "take-over"
    ),
    **dict.fromkeys((group_rules.RELEASE.id, group_rules.REJOIN.id, group_rules.RELEASE_HELD.id), "release"),
}
"""The action of the host's command that performs a step at its target."""


@dataclass(frozen=True)
class MysqlDriver:
    """The `DatabaseDriver` for MySQL groups. Its fields are those of `PatroniDriver`."""

    fleet: Fleet
    credentials: ProbeCredentials
    observer: ClusterObserver
    fencer: SiteFencer | None = None
    hosts: CommandRunner | None = None
    power: PowerControl | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    show_progress: Callable[[Text], None] = lambda _: None

    @property
    def _groups(self) -> dict[str, tuple[Host, ...]]:
        return self.fleet.group_by_service(Component.MYSQL)

    def observe_services(self) -> Mapping[str, ClusterState]:
        return self.observer.observe_unless_fresh()

    def check_requirements(self, service: str, steps: Iterable[PlanStep]) -> None:
        steps = tuple(steps)
        needs_ssh = (
            one.rule.id in VERB_BY_RULE or one.rule.action in {StepAction.FENCE, StepAction.UNFENCE} for one in steps
        )
        if any(needs_ssh) and not (self.hosts and self.fencer):
            what = Text("the plan cannot run: no SSH access to the hosts", "无法执行该方案：无法登录主机")
            raise GateRefused(what, code="action-requirement-missing", where=service)
        if steps and VERB_BY_RULE.get(steps[0].rule.id) == "become-primary":  # refuse before a run is recorded
            self._wait_for_handover(next(host for host in self._groups[service] if host.site == steps[0].target))

    def run_step(self, service: str, step: PlanStep, context: PlanContext) -> StepResult:
        member = next(host for host in self._groups[service] if host.site == step.target)
        action = BoundAction(lambda _: self._act(member, step, context), True, self.watch_step(service, step))
        if step.rule is group_rules.REJOIN:
            action = replace(action, describe_success=partial(self._describe_saved, member))
        observe = partial(self.observer.observe_service, service)
        return run_step(step, context, action, observe, self.observe_services()[service])

    def watch_step(self, service: str, _step: PlanStep | None = None) -> ProgressWatch:
        client = ProbeClient(self.credentials, RESPONSE_TIMEOUT_S)
        return ProgressWatch(partial(sample_progress, client, self._groups[service]), self.show_progress)

    def watch_services(self) -> Sequence[ProgressWatch]:
        return [self.watch_step(service) for service in self._groups]

    def estimate_data_loss(self, services: Sequence[str], site: str) -> DataLossEstimate | None:
        hosts = (host for name in services for host in self._groups[name] if host.site == site)
        return combine_estimates([estimate_member_loss(self._read_member(host), host.service) for host in hosts])

    def _read_member(self, member: Host) -> MemberStatus:
        """Return a member's status, which is empty if its agent does not answer."""
        try:
            return read_member(ProbeClient(self.credentials, RESPONSE_TIMEOUT_S), member.address)
        except NoAnswer:
            return MemberStatus(member.name)

    def _act(self, member: Host, step: PlanStep, context: PlanContext) -> None:
        evidence = self.observer.evidence.get(member.service, StepEvidence())
        if step.rule.action in {StepAction.FENCE, StepAction.UNFENCE}:
            assert self.fencer
            fence.set_fence(self.fencer, step.target, is_wanted=step.rule.action is StepAction.FENCE)
        elif step.rule.action is StepAction.PROVE_OFF:
            proof = servers.prove_off(self, [member], step, (COMMAND, "hold"), HELD_TEXT)
            evidence = evidence.with_off_proof(step.target, proof)
        elif step.rule.action is StepAction.VERIFY_WRITE:
            evidence = evidence.with_write(self._write(member, context))
        elif verb := VERB_BY_RULE.get(step.rule.id):
            if verb == "become-primary":
                self._wait_for_handover(member)
            self._run_command(member, verb)
            evidence = evidence.with_started(step.target)
        self.observer.evidence[member.service] = evidence

    def _wait_for_handover(self, member: Host) -> None:
        """Raise NeedsOperator unless the primary can soon move to a member without a long pause for all clients."""
        client, hosts = ProbeClient(self.credentials, RESPONSE_TIMEOUT_S), self._groups[member.service]
        for attempt, _ in enumerate(poll(HANDOVER_WAIT_S, 2.0)):
            if (one := find_handover_obstacle(_read_members(client, hosts), member.name)) is None:
                return
            table = make_printable(one.locked_table)
            why = Text(f"the table {table} is being altered or is locked", f"表 {table} 正在变更或已被锁定")
            if one.name == member.name:
                why = Text(f"{one.name} is {one.lag_s:.0f} s behind", f"{one.name} 落后 {one.lag_s:.0f} 秒")
            if not attempt:
                self.show_progress(Text(f"waiting, because {why.en}", f"等待中：{why.zh}"))
        what = Text(
            f"the primary was not moved, because {why.en} and all clients would wait; repeat when that has ended",
            f"主库未切换：{why.zh}，所有客户端都将等待；请待其结束后重试",
        )
        raise NeedsOperator(what, code="mysql-switchover-blocked", where=member.service)

    def _run_command(self, member: Host, verb: str) -> None:
        assert self.hosts
        try:
            self.hosts.run(member.name, (COMMAND, verb), COMMAND_TIMEOUT_S)
        except NoAnswer:
            if verb == "release" and self.power:
                self.power.start(member.name)
            raise

    def _write(self, member: Host, context: PlanContext) -> VerifiedWrite:
        """Write through the proxy that is nearest to the new primary, as a client there would."""
        assert member.probe_database
        error = NoAnswer(
            Text("no proxy routes to the new primary", "没有代理路由到新主库"), code="database-query-failed"
        )
        for login in list_proxy_logins(member.probe_database, context.to):
            try:
                address, gtids = make_test_write(login, self.credentials, WRITE_TIMEOUT_S)
            except NoAnswer as failure:
                error = failure
                if any(proxy.site == context.to for proxy in member.probe_database.proxies):
                    break  # the others may be at lost sites, where each attempt waits for its timeout
            else:
                if address == member.address:
                    return VerifiedWrite(member.site, find_epoch(gtids))
        raise error

    def _describe_saved(self, member: Host) -> tuple[Text, Mapping[str, Any]]:
        if not (saved := self._read_member(member).saved):
            return DONE_TEXT, {}
        count, place = saved[-1]["transactions"], f"{member.name}:{saved[-1]['path']}"
        return Text(f"{count} diverged transaction(s) are saved in {place}", f"{count} 个分叉事务已保存在 {place}"), {}


def estimate_member_loss(member: MemberStatus, service: str) -> DataLossEstimate | None:
    """Return what a takeover by a member loses, or None if that is unknown."""
    if not member.applied_at:
        return None
    newest = datetime.fromtimestamp(member.applied_at, UTC)
    return DataLossEstimate(newest, is_lossless=member.has_all_writes, service=service)


def _read_members(client: ProbeClient, hosts: Sequence[Host]) -> dict[str, MemberStatus]:
    statuses = call_parallel({host: partial(read_member, client, host.address) for host in hosts}, RESPONSE_TIMEOUT_S)
    return {one.name: one for one in statuses.values() if isinstance(one, MemberStatus)}


def sample_progress(client: ProbeClient, hosts: Sequence[Host]) -> ProgressSample:
    """Return the progress of the members that are not yet online."""
    return measure_catching_up(list(_read_members(client, hosts).values()))


def measure_catching_up(members: Sequence[MemberStatus]) -> ProgressSample:
    """Count copied bytes as progress, and applied transactions only if they bring a member closer to the primary."""
    newest = max((count_gtids(one.executed) for one in members if one.is_primary), default=0)
    return ProgressSample(
        activities={
            one.name: [Activity("copy", 0, one.copied, count_gtids(one.executed) - newest, on_disk=True)]
            for one in members
            if one.state != ONLINE
        }
    )
