"""Stops, starts and wipes database servers over SSH."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.interfaces import NO_SSH_TEXT, CommandRunner, PowerControl
from dr_drills.failover.hosts.postgresql import POSTGRESQL_PATHS_SCRIPT
from dr_drills.failover.observe.evidence import OffProof, OffProofKind
from dr_drills.failover.observe.keys import build_key_path, read_from_first_member
from dr_drills.failover.observe.services import PatroniCluster, list_etcd_sharers
from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import NOTHING, Text
from health.probes.etcd import delete
from inventories.fleet import Host
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep, RequiredApproval

STOP_SECONDS = 60.0
START_SECONDS = 60.0
WIPE_SECONDS = 600.0
CONFIRM_OFF_TIMEOUT_S = 240.0
"""Timeout for confirming that a site's databases are off. It allows for trying SSH, Nova and `power_off` in turn."""
CHECK_STOPPED_SCRIPT = "! systemctl is-active --quiet patroni && ! pgrep -u postgres -x postgres >/dev/null"
STOP_DROP_IN = "/etc/systemd/system/patroni.service.d/govcloud-stopped.conf"
DROP_IN_DIRECTORY = STOP_DROP_IN.rpartition("/")[0]
# A killed Patroni leaves PostgreSQL running, so both are stopped. The unit is disabled so that a reboot does not start
# it, and the drop-in file makes every start fail, so that an Ansible run does not start it either.
STOP_SCRIPT = (
    f"mkdir -p {DROP_IN_DIRECTORY} && "
    "printf '# kept down by a plan, until the plan that takes it back starts it\\n[Unit]\\nAssertPathExists=!%s\\n' "
    f"{STOP_DROP_IN} > {STOP_DROP_IN} && sync {STOP_DROP_IN} {DROP_IN_DIRECTORY} {DROP_IN_DIRECTORY}/.. && "
    "systemctl daemon-reload || exit 1; "
    "systemctl disable --now patroni; "
    f"{POSTGRESQL_PATHS_SCRIPT}if [ -e $data/postmaster.pid ]; then runuser -u postgres -- "
    "$bin/pg_ctl -D $data -m fast -w -t 30 stop; fi; "
    f"{CHECK_STOPPED_SCRIPT}"
)
# Remove pg_control first, so that an interrupted wipe leaves nothing that looks like a valid database.
# pg_basebackup needs empty tablespace directories. They stay, because postgres may be unable to create them again.
WIPE_SCRIPT = (
    f"{POSTGRESQL_PATHS_SCRIPT}{CHECK_STOPPED_SCRIPT} && rm -f -- $data/global/pg_control && "
    "rm -rf -- $data/pg_tblspc/*/PG_${version}_* && rm -rf -- $data"
)
# The plan has already observed the leader, so the marker file skips the leader check that a host runs after a boot.
START_SCRIPT = (
    f"rm -f {STOP_DROP_IN} && mkdir -p /run/patroni && touch /run/patroni/started && systemctl daemon-reload && "
    "systemctl enable --now patroni && "
    f"for folder in {DROP_IN_DIRECTORY} {DROP_IN_DIRECTORY}/../multi-user.target.wants; "
    "do [ ! -d $folder ] || sync $folder; done"
)
STOPPED_TEXT = Text("Patroni is disabled and PostgreSQL is not running", "Patroni 已停用，且 PostgreSQL 未运行")
POWERED_OFF_TEXT = Text("the server is powered off", "云服务器已关机")


@dataclass(frozen=True)
class _StopFailure:
    """Wraps the error of a reachable host that failed to stop its database.

    It is returned and not raised, because `call_parallel` would report a raised error as Unknown.
    """

    error: OutsideFailed


class HostAccess(Protocol):
    """The ways in which a database can be shown to be off."""

    @property
    def hosts(self) -> CommandRunner | None: ...

    @property
    def power(self) -> PowerControl | None: ...

    @property
    def attestations(self) -> Mapping[str, OffProof]: ...


def _list_affected_hosts(tools: ActionTools, context: PlanContext, site: str) -> list[Host]:
    """Return the servers at a site that a plan stops or starts."""
    databases = [tools.database, *list_etcd_sharers(tools.fleet, tools.database.name, context)]
    return [host for database in databases for host in database.list_hosts_at(site)]


def ensure_databases_off(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    del state
    hosts = _list_affected_hosts(tools, context, step.target)
    proof = prove_off(tools, hosts, step, ("sh", "-c", STOP_SCRIPT), STOPPED_TEXT)
    tools.record_evidence(tools.service_evidence.with_off_proof(step.target, proof))


def prove_off(tools: HostAccess, hosts: Sequence[Host], step: PlanStep, stop: Sequence[str], stopped: Text) -> OffProof:
    """Make sure a site's databases are down: run `stop` over SSH, else power them off, else accept an attestation.

    Servers are powered off only in steps approved by a second person. Raises OutcomeUnknown if none of the three
    confirms it, and OutsideFailed if a reachable host fails to stop its database.
    """
    may_power_off = step.rule.consent is RequiredApproval.SECOND_PERSON
    if not hosts:
        raise OutcomeUnknown(
            Text("the site has no database server to stop", "该中心没有可停止的数据库服务器"),
            code="site-without-database",
            where=step.target,
        )
    results = call_parallel(
        {host: partial(_stop_or_power_off, tools, host, stop, stopped, may_power_off=may_power_off) for host in hosts},
        CONFIRM_OFF_TIMEOUT_S,
    )
    if failure := next((result for result in results.values() if isinstance(result, _StopFailure)), None):
        raise failure.error
    proofs = [result for result in results.values() if isinstance(result, OffProof)]
    if len(proofs) == len(results):
        return proofs[0]
    if step.target in tools.attestations:
        return tools.attestations[step.target]
    reasons = [result.reason for result in results.values() if isinstance(result, Unknown)]
    raise OutcomeUnknown(
        reasons[0] if reasons else NOTHING,
        code="power-off-unconfirmed",
        where=step.target,
        fix=Text(
            "power the site's servers off, or have someone on site attest that they are off: govcloud vouch",
            "请关闭该中心的云服务器，或由现场人员出具断电确认：govcloud vouch",
        ),
    )


def _stop_or_power_off(
    tools: HostAccess, host: Host, stop: Sequence[str], stopped: Text, *, may_power_off: bool
) -> OffProof | _StopFailure:
    """Stop a host's database over SSH, or use the server's power state if SSH fails; return proof that it is down.

    If the host is reachable but the stop command fails, returns that failure, which no other proof can override.
    """
    try:
        if tools.hosts is None:
            raise NoAnswer(NO_SSH_TEXT, code="ssh-access-missing")  # noqa: TRY301 - the power state decides then
        tools.hosts.run(host.name, stop, STOP_SECONDS)
    except NoAnswer:
        power = tools.power
        if power is None or not (power.shut_off if may_power_off else power.off)(host.name):
            raise
        return OffProof(OffProofKind.POWER, host.site, POWERED_OFF_TEXT)
    except OutsideFailed as error:
        return _StopFailure(error)
    return OffProof(OffProofKind.HOST, host.name, stopped)


def start_site_databases(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Start the databases of a site. Raises OutsideFailed if one fails to start."""
    del state
    start_databases(tools, _list_affected_hosts(tools, context, step.target))


def start_databases(tools: ActionTools, hosts: Iterable[Host]) -> None:
    """Start and enable Patroni on these servers, powering on any that are shut off.

    Raises OutsideFailed, NoAnswer.
    """
    wanted = tuple(hosts)
    tools.record_evidence(tools.service_evidence.with_started(*(host.site for host in wanted)))
    _require_success(call_parallel({host: partial(_start_database, tools, host) for host in wanted}, START_SECONDS + 1))


def _start_database(tools: ActionTools, host: Host) -> str:
    assert tools.hosts is not None
    try:
        return tools.hosts.run(host.name, ("sh", "-c", START_SCRIPT), START_SECONDS)
    except NoAnswer:
        if tools.power is not None:
            tools.power.start(host.name)
        raise


def rebuild_city(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Wipe the stopped databases at the active sites, so that Patroni re-creates them from the DR primary."""
    del state, step
    wipe_databases(tools, tools.database.city.servers)
    allow_bootstrap(tools, tools.database.city, context.to)
    tools.record_evidence(tools.service_evidence.with_fork_result(forked=False))


def wipe_databases(tools: ActionTools, servers: Iterable[Host]) -> None:
    """Delete the data directories of stopped servers. Raises OutsideFailed if a database is running."""
    hosts = tools.hosts
    assert hosts is not None
    calls = {host: partial(hosts.run, host.name, ("sh", "-c", WIPE_SCRIPT), WIPE_SECONDS) for host in servers}
    _require_success(call_parallel(calls, WIPE_SECONDS + 10))


def allow_bootstrap(tools: ActionTools, cluster: PatroniCluster, site: str) -> None:
    """Delete Patroni's `initialize` key. With that key and no data, every member waits for another to bootstrap."""
    client = tools.create_client(5.0)
    address, keys = read_from_first_member(client, cluster, site)
    delete(client, address, build_key_path(keys.scope, "initialize"))


def _require_success(results: dict[Host, str | Unknown]) -> None:
    failed = {host.name: result.reason for host, result in results.items() if isinstance(result, Unknown)}
    if failed:
        raise OutsideFailed(
            Text(
                "; ".join(f"{host}: {reason.en}" for host, reason in failed.items()),
                "；".join(f"{host}：{reason.zh}" for host, reason in failed.items()),
            ),
            code="database-command-failed",
        )
