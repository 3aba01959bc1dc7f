"""Diagnoses a cloud from its observed state: each failed component, the visible cause, and the repair. No I/O."""

import shlex
from collections.abc import Iterator
from dataclasses import replace

from dr_drills.repair.guards import StartBlocker, check_server_start, list_unstopped_databases
from dr_drills.repair.services import diagnose_program, diagnose_services, withhold_repair
from dr_drills.repair.stalls import diagnose_stall
from dr_drills.repair.state import CloudState, FailedComponent, HostState, Repair, RepairAction, RepairFinding
from govcloud.text import Text
from health.status.upkeep import MIN_CERTIFICATE_DAYS
from health.verdicts import CheckResult
from playbooks.host.host_report import HostReport
from topology.planning.cluster_state import Tristate

MIN_FREE_BYTES = 32 << 20
"""A disk with less free space than this (two WAL segments) counts as full: PostgreSQL stops before space reaches 0."""
DEPLOY_COMMAND, RENEW_COMMAND = "govcloud deploy TOPOLOGY", "govcloud secrets renew TOPOLOGY --due"
SERVER_VERBS = {
    "PAUSED": "unpause",
    "SUSPENDED": "resume",
    "SHELVED": "unshelve",
    "SHELVED_OFFLOADED": "unshelve",
    "RESCUE": "unrescue",
    "ERROR": "reboot --hard",
}
"""For each Nova status, the `openstack server` subcommand that gets the server running again.

The command is only suggested to the operator, because these states are deliberate or need investigation.
"""
OPERATOR_RULES = {
    "S06": DEPLOY_COMMAND,
    "S07": "patronictl resume",
    "S08": "",
    "S14": DEPLOY_COMMAND,
    "S15": DEPLOY_COMMAND,
    "S23": DEPLOY_COMMAND,
    "S29": "",
    "S37": "",
    "S38": "",
    "S39": "",
    "S45": "",
    "S55": "",
    "S56": "",
    "S63": "",
    "S64": "",
    "S72": "chronyc makestep",
    "S73": RENEW_COMMAND,
    "S94": "",
}
"""The `govcloud status` checks whose failure needs an operator, each with the command that fixes it.

The command is empty if the check's own message already says what to do.
"""
FINDING_IDS = {"S07": "cluster-paused", "S94": "rewind-refused", "S97": "commits-saved"}
RULE_COMPONENTS = {
    "S39": FailedComponent.CERTIFICATE,
    "S55": FailedComponent.DISK,
    "S61": FailedComponent.LINK,
    "S62": FailedComponent.LINK,
    "S63": FailedComponent.DISK,
    "S71": FailedComponent.HOST,
    "S72": FailedComponent.HOST,
    "S73": FailedComponent.CERTIFICATE,
    "S74": FailedComponent.HOST,
    "S94": FailedComponent.HOST,
}


def diagnose_cloud(state: CloudState) -> tuple[RepairFinding, ...]:
    """Return the cloud's problems: first the root causes found, then the failing checks that they do not explain.

    The result is empty only if the cloud is healthy.
    """
    lost = _find_lost_sites(state)
    causes = list(_diagnose_sites(state, lost))
    for host in state.hosts:
        if host.report:
            # Starting or re-seeding anything on a host that cannot write would only hang or fail.
            stall = diagnose_stall(state, host, host.report)
            services = [stall] if stall else list(diagnose_services(state, host, host.report))
            causes += [*_diagnose_resources(host, host.report), *(services or diagnose_program(state, host))]
        elif host.host.site not in lost:
            causes += _diagnose_server(state, host)
    explained = {cause.where for cause in causes if not cause.is_advisory}
    explained |= {host.name for host in state.hosts if host.host.site in lost}
    checks = [_describe_check(check, state) for check in state.checks if not _is_link_unmeasured(check, state)]
    named = {(cause.component, cause.where) for cause in causes}
    rest = [
        cause
        for cause in checks
        if ((cause.component, cause.where) not in named if cause.needs_operator else cause.where not in explained)
    ]
    clients = [
        RepairFinding("clients-not-served", FailedComponent.SERVICE, cause.service, cause.detail)
        for cause in state.clients
        if cause.served is not Tristate.YES
    ]
    return (*causes, *rest, *clients)


def list_warnings(state: CloudState) -> tuple[RepairFinding, ...]:
    """Return what an operator should look at, although it does not keep the cloud from being healthy."""
    return tuple(replace(_describe_check(check, state), needs_operator=True) for check in state.warnings)


def _is_link_unmeasured(check: CheckResult, state: CloudState) -> bool:
    """Return whether a link check fails at a site that is fenced, or has an unreachable host that may be pinged."""
    if check.rule != "S61":
        return False
    silent = {
        host.host.site for host in state.hosts if not host.report and "S71" in state.list_failing_rules(host.name)
    }
    return not (silent | state.fenced).isdisjoint(check.subject.split(" - "))


def _find_lost_sites(state: CloudState) -> set[str]:
    """Return the sites where no host answers, and OpenStack does not answer or cannot be asked."""
    alive = {
        host.host.site
        for host in state.hosts
        if host.report or host.server or "S71" not in state.list_failing_rules(host.name)
    }
    unasked = state.sites_without_api & {host.host.site for host in state.hosts}
    return {*state.api_errors, *unasked} - alive


def _diagnose_sites(state: CloudState, lost: set[str]) -> Iterator[RepairFinding]:
    for site in sorted(lost):
        cause = Text(
            "none of the site's hosts responds, and its OpenStack API is out of reach: it has lost power or its links, "
            "or its servers are off and clouds.yaml lacks its entry",
            "其主机均无应答，且无法访问其 OpenStack 接口：该中心已断电或线路中断，"
            "或其云服务器已关机且 clouds.yaml 中没有该中心",
        )
        yield RepairFinding("site-unreachable", FailedComponent.SITE, site, cause, needs_operator=True)
    for site, error in state.api_errors.items():
        if site not in lost:
            cause = Text(
                f"the site's OpenStack API does not respond: {error.en}", f"该中心的 OpenStack 接口无应答：{error.zh}"
            )
            yield RepairFinding(
                "api-unreachable", FailedComponent.SITE, site, cause, command="govcloud preflight TOPOLOGY"
            )
    for site in sorted(state.fenced):
        cause = Text(
            "the site is fenced; only a recovery plan lifts the fence", "该中心已被隔离；只有恢复方案可以解除隔离"
        )
        yield RepairFinding("site-fenced", FailedComponent.SITE, site, cause)


def _diagnose_server(state: CloudState, host: HostState) -> Iterator[RepairFinding]:
    """Yield a finding that explains why a host does not accept SSH, such as a server that is shut off or deleted.

    Yields nothing if Nova shows no such cause and the host still passes every `govcloud status` check.
    """
    finding = RepairFinding("host-unreachable", FailedComponent.HOST, host.name, _explain_ssh_failure(host))
    if host.server == "DELETED":
        cause = Text("the host's server does not exist in Nova", "Nova 中不存在该主机的云服务器")
        yield replace(finding, id="server-deleted", cause=cause, command=DEPLOY_COMMAND, needs_operator=True)
    elif host.server == "SHUTOFF":
        yield _diagnose_stopped_server(state, host)
    elif verb := SERVER_VERBS.get(host.server):
        cause = Text(f"Nova reports the host's server as {host.server}", f"Nova 报告其云服务器状态为 {host.server}")
        hold = check_server_start(state, host)
        finding = replace(finding, id="server-not-running", cause=cause, needs_operator=True)
        yield withhold_repair(finding, hold) if hold else replace(finding, command=_format_server_command(verb, host))
    elif state.list_failing_rules(host.name):
        yield replace(finding, command=_format_server_command("reboot", host) if host.server == "ACTIVE" else "")


def _diagnose_stopped_server(state: CloudState, host: HostState) -> RepairFinding:
    cause, hold = Text("the server is shut off", "云服务器已关机"), check_server_start(state, host)
    finding = RepairFinding(
        "server-off", FailedComponent.HOST, host.name, cause, repair=Repair(RepairAction.START_SERVER, host.name)
    )
    if hold is StartBlocker.TAKEOVER and host.is_database:
        running = ", ".join(other.name for other in list_unstopped_databases(state, host))
        if running:
            cause = Text(
                f"the server is shut off, and another site took over. It is started only when these hosts are shut "
                f"off too, or answer with Patroni stopped: {running}",
                f"云服务器已关机，且另一中心已接管。须待以下主机也已关机，"
                f"或可连接且 Patroni 已停止，才会启动：{running}",
            )
            return replace(finding, cause=cause, repair=None, needs_operator=True)
    return withhold_repair(finding, hold)


def _format_server_command(verb: str, host: HostState) -> str:
    return f"openstack --os-cloud {shlex.quote(host.cloud_entry)} server {verb} {host.server_id}"


def _explain_ssh_failure(host: HostState) -> Text:
    if host.server:
        return Text(
            f"the host's server is {host.server} in Nova but SSH fails "
            f"(booting, hung, cut off, or its root disk has stalled or failed): {host.error}",
            f"其云服务器状态为 {host.server}，但 SSH 失败（正在启动、已挂起、网络中断或系统盘故障）：{host.error}",
        )
    return Text(f"SSH fails and Nova does not answer: {host.error}", f"SSH 失败且 Nova 无应答：{host.error}")


def _diagnose_resources(host: HostState, report: HostReport) -> Iterator[RepairFinding]:
    for mount, free in report.free_bytes.items():
        if free < MIN_FREE_BYTES:
            cause = Text(
                f"{mount} is full: delete unneeded files, or raise the service's volume_gb and deploy",
                f"{mount} 已满：请删除无关文件，或调大该服务的 volume_gb 后重新部署",
            )
            command = f"du -xh --max-depth=2 {mount}"
            yield RepairFinding(
                "disk-full", FailedComponent.DISK, host.name, cause, command=command, needs_operator=True
            )
    days = report.certificate_days
    if days is not None and days < MIN_CERTIFICATE_DAYS:
        name, cause = "certificate-expired", Text("the host's TLS certificate has expired", "其证书已过期")
        if days > 0:
            name = "certificate-expiring"
            cause = Text(f"the host's TLS certificate expires in {days:.0f} days", f"其证书将在 {days:.0f} 天后过期")
        yield RepairFinding(
            name, FailedComponent.CERTIFICATE, host.name, cause, command=RENEW_COMMAND, needs_operator=True
        )


def _describe_check(check: CheckResult, state: CloudState) -> RepairFinding:
    # While a standby rejoins, commits wait for no standby, as they do if an operator has changed the setting. One
    # observation cannot distinguish the two, so the finding is shown but does not end the wait.
    may_clear = check.rule == "S08" and "S02" in state.list_failing_rules(check.where)
    # A server that is restarting refuses the probe, which is no reason to call an operator.
    is_violated = check.verdict == "fail" and not check.is_probe_failure
    return RepairFinding(
        FINDING_IDS.get(check.rule, "check-failed"),
        RULE_COMPONENTS.get(check.rule, FailedComponent.SERVICE),
        check.where or check.subject,
        check.message,
        command=OPERATOR_RULES.get(check.rule, "") if is_violated else "",
        needs_operator=check.rule in OPERATOR_RULES and is_violated and not may_clear,
        rule=check.rule,
    )
