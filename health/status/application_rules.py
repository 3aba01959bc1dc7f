"""Health rules for the departments' applications.

No rule checks whether an application's data is protected against a site failure. That depends only on the topology,
and a finding would block drills and rolling changes.
"""

from collections.abc import Iterator

from govcloud.parallel import Unknown
from govcloud.text import Text
from govcloud.times import format_time
from health.findings import HealthFinding, failed, probe_failure, unknown
from health.probes.application_agent import InstanceState, describe_instance_state
from health.probes.gslb import DnsReading
from health.service_checks import HealthRule
from health.status.applications import ApplicationStatusView
from health.status.upkeep import MIN_CERTIFICATE_DAYS

DEPARTMENT_RULES = frozenset({"S33", "S37", "S38", "S39"})
"""The ids of the health rules whose failures are the department's to fix, and do not indicate a platform fault."""
GIB = 1 << 30


def _check_managed_instances(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    expected = {InstanceState.READY, InstanceState.STANDBY} if view.is_single_instance else {InstanceState.READY}
    for name, reading in view.readings.items() if view.is_managed else ():
        if isinstance(reading, Unknown):
            yield probe_failure(name, reading)
        elif reading.state not in expected:
            yield failed(name, *describe_instance_state(reading))


def _check_self_managed_instances(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    # While one instance of `run: one` is ready, the others are meant to refuse requests.
    standbys_expected = view.is_single_instance and bool(view.ready_instances)
    for name, reading in () if view.is_managed else view.readings.items():
        if name in view.ready_instances or (standbys_expected and name not in view.unreachable_instances):
            continue
        if isinstance(reading, Unknown):
            yield probe_failure(name, reading)
        else:
            yield failed(name, *describe_instance_state(reading))


def _check_single_instance(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    if not view.is_single_instance or not view.instances:
        return
    if len(view.ready_instances) > 1:
        names = ", ".join(view.ready_instances)
        yield failed("", f"more than one instance is ready: {names}", f"就绪的实例不止一个：{names}")
    elif view.is_managed and not view.ready_instances and view.unreachable_instances:
        yield unknown("", Text("none of the responding instances is ready", "已应答的实例均未就绪"))
    elif view.is_managed and not view.ready_instances:
        yield failed("", "no instance is ready", "没有就绪的实例")


def _check_databases(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    # An application without instances is shown as down too, but one finding for each would bury the cause.
    for service, has_primary in view.primaries.items() if view.instances else ():
        if has_primary is None:
            yield unknown(
                "",
                Text(
                    f"the primary of the application's database {service} is unreachable",
                    f"应用的数据库 {service} 的主库没有应答",
                ),
            )
        elif not has_primary:
            yield failed("", f"the application's database {service} has no primary", f"应用的数据库 {service} 没有主库")


def _check_dns_answers(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    """Check that an application's DNS name resolves only to ready instances.

    The check is skipped if no instance is ready, because DNS then deliberately returns every address.
    """
    if not view.ready_instances or not view.answers:
        return
    answers = {server: answer for server, answer in view.answers.items() if isinstance(answer, DnsReading)}
    if not answers:
        yield unknown("", Text(f"no DNS server answers for {view.dns_name}", f"没有 DNS 服务器应答 {view.dns_name}"))
    possible = {*view.ready_instances, *view.unreachable_instances}
    allowed = {instance.address for instance in view.instances if instance.name in possible}
    for server, answer in answers.items():
        if not answer.addresses:
            yield failed("", f"{server} has no address for {view.dns_name}", f"{server} 没有 {view.dns_name} 的地址")
        elif wrong := ", ".join(address for address in answer.addresses if address not in allowed):
            yield failed("", f"{server} returns {wrong}, which is not ready", f"{server} 返回了未就绪的 {wrong}")


def _check_jobs(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    for job in view.last_job_runs:
        if job.missed:
            due = format_time(job.missed)
            yield failed(
                "",
                f"the job {job.name} has not run since it was due at {due}: see journalctl -u govcloud-job-{job.name}",
                f"定时任务 {job.name} 自 {due} 到期后一直未执行：请查看 journalctl -u govcloud-job-{job.name}",
            )
        elif not job.has_succeeded:
            started = format_time(str(job.started))
            yield failed(
                "",
                f"the job {job.name} failed at {started}: see journalctl -u govcloud-job-{job.name}",
                f"定时任务 {job.name} 于 {started} 执行失败：请查看 journalctl -u govcloud-job-{job.name}",
            )


def _check_database_sizes(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    for name, size in view.sizes.items():
        if size.is_over_limit:
            used = f"{size.used_bytes / GIB:.1f} / {(size.limit_bytes or 0) / GIB:g} GB"
            yield failed(
                "",
                f"the database {name} is over its size limit ({used}) and refuses writes: "
                "raise size_gb and deploy, or free space (docs/concepts/postgresql.md#size-limits)",
                f"数据库 {name} 超过容量上限（{used}），已拒绝写入："
                "请调大 size_gb 后重新部署，或释放空间（见 docs/concepts/postgresql.md#size-limits）",
            )


def _check_domain_certificates(view: ApplicationStatusView) -> Iterator[HealthFinding]:
    domain = view.protection.application.spec.domain
    command = f"govcloud app certificate TOPOLOGY {view.name} --certificate FILE --key FILE"
    fix = (
        Text(f"run {command}, then deploy", f"请执行 {command}，然后重新部署")
        if view.is_managed
        else Text("the department must install a new certificate", "须由部门安装新证书")
    )
    for name, reading in view.certificates.items():
        if isinstance(reading, Unknown):
            if name in view.ready_instances:  # another rule reports an instance that does not answer at all
                yield probe_failure(name, reading)
        elif not reading.names_domain:
            yield failed(
                name, f"the instance has no certificate for {domain}: {fix.en}", f"该实例没有 {domain} 的证书：{fix.zh}"
            )
        elif reading.days_left < MIN_CERTIFICATE_DAYS:
            days = f"{max(reading.days_left, 0):.0f}"
            yield failed(
                name,
                f"the certificate for {domain} has {days} days left: {fix.en}",
                f"{domain} 的证书剩余 {days} 天：{fix.zh}",
            )


APPLICATION_RULES = (
    HealthRule(
        "S32",
        Text("Every instance of a managed application is ready or on standby.", "托管应用的每个实例均就绪或待命。"),
        _check_managed_instances,
    ),
    HealthRule(
        "S33",
        Text("A self-managed application answers on its readiness path.", "自管应用的就绪路径应答正常。"),
        _check_self_managed_instances,
    ),
    HealthRule(
        "S34",
        Text("A single-instance application has exactly one ready instance.", "单实例应用有且仅有一个就绪实例。"),
        _check_single_instance,
    ),
    HealthRule("S35", Text("An application's databases have a primary.", "应用的数据库均有主库。"), _check_databases),
    HealthRule(
        "S36",
        Text("An application's DNS name resolves to ready instances.", "应用的域名指向就绪的实例。"),
        _check_dns_answers,
    ),
    HealthRule(
        "S37",
        Text("Every job ran when it was last due, and succeeded.", "每个定时任务最近一次到期时均已执行且成功。"),
        _check_jobs,
    ),
    HealthRule(
        "S38",
        Text("An application's databases are within their size limits.", "应用的数据库未超过容量上限。"),
        _check_database_sizes,
    ),
    HealthRule(
        "S39",
        Text(
            "Certificates for applications' own domains are valid for at least 30 days.",
            "应用自有域名的证书剩余有效期不少于 30 天。",
        ),
        _check_domain_certificates,
    ),
)
