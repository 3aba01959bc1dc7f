"""Readiness checks of the data: its replicas and backups at the DR site, restore tests, and room to save writes."""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta

from dr_drills.evidence.report.history import read_rehearsal_reports
from govcloud.parallel import Unknown
from govcloud.text import Text
from health.backups import BackupView
from health.findings import ElectingGroupView
from health.probes.exporter import read_host
from health.probes.objects import read_object_server
from health.status.hosts import describe_lack_of_space
from health.verdicts import CheckResult, Verdict
from inventories.components import DATABASE_COMPONENTS
from inventories.dependencies import find_dependency
from operations.readiness.evidence import ReadinessProblem, RecoveryEvidence
from topology.derived.protection import ProtectionCause, ProtectionState, list_protection
from topology.derived.service_kind import get_kind_spec, list_databases

MAX_RESTORE_AGE = timedelta(days=35)
"""The same limit as in the alert RestoreRehearsalOverdue."""
S3_BACKUP_RULE = "S45"
_NO_DR_BACKUP = Text("it has no backup repository at a DR site", "灾备中心没有它的备份库")
_ADD_STORE = Text("place an object-store service at the DR site", "请在灾备中心部署 object-store 服务")


def convert_findings(evidence: RecoveryEvidence, findings: Iterable[CheckResult]) -> Iterator[ReadinessProblem]:
    for one in findings:
        yield ReadinessProblem(one.verdict, one.where or one.subject, one.message, evidence.suggest("status"))


def check_dr_services(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    """The backups and the monitoring servers have checks of their own."""
    health = evidence.hosts.health
    findings = (one for row in health.views if row.view.kind not in {"backup", "monitoring"} for one in row.findings)
    yield from convert_findings(evidence, (one for one in findings if health.find_site(one) in evidence.dr_sites))
    for name, service in list_databases(evidence.workspace.cloud).items():
        if not any(service.placement.get(site) for site in evidence.dr_sites):
            first = Text("add the DR site to its placement", "请在其 placement 中加入灾备中心")
            message = Text("it has no replica at a DR site", "灾备中心没有它的副本")
            yield ReadinessProblem(Verdict.FAIL, name, message, evidence.suggest("deploy", first=first))


def check_backups(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    for name, service in list_databases(evidence.workspace.cloud).items():
        check = _check_s3_backups if get_kind_spec(service.kind).backs_up_over_s3 else _check_repositories
        yield from check(evidence, name)


def _check_repositories(evidence: RecoveryEvidence, service: str) -> Iterator[ReadinessProblem]:
    clusters = evidence.hosts.fleet.patroni_clusters()
    stanzas = {scope for scope, hosts in clusters.items() if hosts[0].service == service}
    rows = [
        row
        for row in evidence.hosts.health.views
        if isinstance(view := row.view, BackupView) and view.name in stanzas and view.site in evidence.dr_sites
        if not view.follows
    ]
    if not rows:
        yield ReadinessProblem(Verdict.FAIL, service, _NO_DR_BACKUP, evidence.suggest("deploy", first=_ADD_STORE))
    yield from convert_findings(evidence, (finding for row in rows for finding in row.findings))


def _check_s3_backups(evidence: RecoveryEvidence, service: str) -> Iterator[ReadinessProblem]:
    """Such a backup is at the DR site once every server of its object store has replicated what it holds."""
    hosts, store = evidence.hosts, find_dependency(evidence.workspace.cloud, service, "object-store")
    servers = [host for host in hosts.fleet.hosts if host.service == store]
    if all(host.active for host in servers):
        yield ReadinessProblem(Verdict.FAIL, service, _NO_DR_BACKUP, evidence.suggest("deploy", first=_ADD_STORE))
        return
    status, kind = evidence.suggest("status"), evidence.workspace.cloud.services[service].kind
    row = next(row for row in hosts.health.views if (row.view.kind, row.view.name) == (kind, service))
    if not (isinstance(row.view, ElectingGroupView) and row.view.elected_primary):
        message = Text("no primary reports the age of its backups", "没有主库报告其备份时间")
        yield ReadinessProblem(Verdict.UNKNOWN, service, message, status)
    yield from convert_findings(evidence, (one for one in row.findings if one.rule == S3_BACKUP_RULE))
    for server in servers:
        reading = hosts.readings.of(read_object_server).get(server.name, Unknown(Text("not probed", "未探测")))
        if isinstance(reading, Unknown):
            yield ReadinessProblem(Verdict.UNKNOWN, server.name, reading.reason, status)
        elif reading.unreachable or not reading.in_sync:
            message = Text("its objects, backups included, are not at every site", "其对象（含备份）尚未到达所有中心")
            yield ReadinessProblem(Verdict.FAIL, server.name, message, status)


def check_restore_tests(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    """The last test must have passed. A kind with a repository per site must have read the DR site's lately."""
    finished = (report for report in read_rehearsal_reports(evidence.workspace.home) if report.get("ended"))
    reports = sorted(finished, key=lambda report: str(report["ended"]))
    at_dr, days = {host.name for host in evidence.hosts.fleet.hosts if not host.active}, MAX_RESTORE_AGE.days
    for name, service in list_databases(evidence.workspace.cloud).items():
        own = [report for report in reports if report["service"] == name]
        fix, kind = evidence.suggest("restore", "--service", name, "--rehearse"), get_kind_spec(service.kind)
        if own and own[-1]["verdict"] != "pass":
            message = Text("its last restore test did not pass", "最近一次恢复测试未通过")
            yield ReadinessProblem(Verdict(own[-1]["verdict"]), name, message, fix)
        elif not any(
            report["verdict"] == "pass"
            and evidence.now - datetime.fromisoformat(report["ended"]) <= MAX_RESTORE_AGE
            and (kind.backs_up_over_s3 or any(copy["repository"] in at_dr for copy in report["copies"]))
            for report in own
        ):
            message = Text(
                f"no restore test of the backups that the DR site holds has passed in {days} days",
                f"{days} 天内没有针对灾备中心所存备份的恢复测试通过",
            )
            yield ReadinessProblem(Verdict.FAIL, name, message, fix)


def check_diverged_space(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    for host in evidence.hosts.fleet.running(*DATABASE_COMPONENTS):
        reading = evidence.hosts.readings.of(read_host)[host.name]
        if isinstance(reading, Unknown):
            yield ReadinessProblem(Verdict.UNKNOWN, host.name, reading.reason, evidence.suggest("status"))
        elif (space := reading.watches.diverged_space) is None:
            message = Text("the host does not report how much room it needs", "该主机未报告所需空间")
            yield ReadinessProblem(Verdict.UNKNOWN, host.name, message, evidence.suggest("deploy"))
        elif space.free < space.needed:
            fix = evidence.suggest("deploy", first=Text("raise volume_gb", "请调大 volume_gb"))
            yield ReadinessProblem(Verdict.FAIL, host.name, describe_lack_of_space(space), fix)


def check_protection(evidence: RecoveryEvidence) -> Iterator[ReadinessProblem]:
    """Protection that only a department can vouch for is a warning."""
    report = evidence.servers
    if report and report.error:
        yield ReadinessProblem(Verdict.UNKNOWN, report.error.where, report.error.what, report.error.fix)
    for one in report.protection if report else list_protection(evidence.workspace.cloud):
        copied = report.by_application.get(one.application.name) if report else None
        cause = copied[0].cause if copied else None
        if cause and cause.state != "protected":
            verdict = {"unprotected": Verdict.FAIL, "unknown": Verdict.UNKNOWN}.get(cause.state, Verdict.WARNING)
            yield ReadinessProblem(
                verdict, one.application.current_name, cause.reason, evidence.suggest("protect status")
            )
        if not one.is_pass and not (cause and one.cause is ProtectionCause.COPIED):
            verdict = Verdict.FAIL if one.state is ProtectionState.UNPROTECTED else Verdict.WARNING
            yield ReadinessProblem(verdict, one.application.current_name, one.state.label, evidence.suggest("assess"))
