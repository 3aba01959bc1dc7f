"""Preflight checks of SSH access to the servers, the offline package bundle, and the `--try` test deployment."""

from collections.abc import Iterator
from dataclasses import replace

from govcloud.errors import GovcloudError, OutcomeUnknown, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, failed, passed, unknown
from health.preflight.facts import SiteFacts, TrialResult, require_fact
from health.preflight.requirements import SiteRequirements
from health.verdicts import Verdict

TRIAL_SKIPPED = OutsideFailed(
    Text("the trial deployment was skipped because checks above failed", "未试建：上述问题会使其失败"),
    code="trial-skipped",
    fix=Text("fix the failed preflight checks first", "请先解决上述问题"),
)


def _check_ssh_access(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    source, key = facts.origin, f"{needs.key}.access"
    if isinstance(facts.trial, TrialResult):
        yield passed(Text("the SSH login to the trial server succeeded", "已登录试建的服务器"))
        return
    if isinstance(source, GovcloudError):
        yield failed(source.what, Text("SSH access to the site's servers", "以 SSH 登录其服务器的通路"), fix=source.fix)
        return
    needed = Text(
        f"a source address in {source.allowed}: servers accept SSH only from there",
        f"源地址位于 {source.allowed}：服务器仅接受该网段的 SSH",
    )
    if source.is_allowed:
        yield passed(Text(f"from {source.address}", f"来自 {source.address}"))
    elif source.address:
        setting = f"{key}: {{management: {source.address}/32}}"
        yield failed(
            source.reason,
            needed,
            fix=Text(f"{setting}, or the whole network of that address", f"{setting}，或其所在网段"),
        )
    elif needs.declared.access.jump or needs.declared.access.floating:
        yield unknown(
            source.reason,
            needed,
            Text("confirm the source address, or test it with `--try`", "请确认源地址，或用 `--try` 验证"),
        )
    else:
        yield _no_route_finding(needs, source.reason)


def _check_forwarding(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    if isinstance(facts.origin, GovcloudError) and facts.origin.code == "jump-forwarding-prohibited":
        yield from _check_ssh_access(needs, facts)


def _no_route_finding(needs: SiteRequirements, reason: Text) -> PreflightFinding:
    blocks, jump_setting = ", ".join(str(block) for block in needs.blocks), f"{needs.key}.access: {{jump: [USER@HOST]}}"
    return failed(
        reason,
        Text("SSH access to the site's servers", "以 SSH 登录其服务器的通路"),
        Text(f"routes to {blocks}", f"到 {blocks} 的路由"),
        Text(f"{jump_setting}, or {{floating: true}}", f"{jump_setting} 或 {{floating: true}}"),
    )


def _check_trial(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    if isinstance(facts.trial, GovcloudError):
        inconclusive = isinstance(facts.trial, SiteUnreachable | OutcomeUnknown) or facts.trial is TRIAL_SKIPPED
        needed = Text(
            f"a server at {needs.site} that boots, shows its host keys, accepts SSH and sees its volume grow",
            f"{needs.site} 的服务器能启动、显示主机密钥、接受 SSH，且其数据卷可扩容",
        )
        yield PreflightFinding(
            Verdict.UNKNOWN if inconclusive else Verdict.FAIL, facts.trial.what, needed, fix=facts.trial.fix
        )
        return
    yield passed(Text(f"{facts.trial.seconds:.0f} s", f"{facts.trial.seconds:.0f} 秒"))


def _check_reader_trial(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    role = needs.roles["reader"]
    for service in require_fact(facts.reader_trial).writable:
        yield failed(
            Text(f"{service} lets the role {role} write", f"{service} 允许角色 {role} 执行写操作"),
            Text("a reader role that cannot change the departments' resources", "无法修改各部门资源的只读角色"),
            Text(
                f"set `[oslo_policy] enforce_new_defaults = true` for the {service} service, and check its policy file",
                f"请为 {service} 服务设置 `[oslo_policy] enforce_new_defaults = true`，并检查其策略文件",
            ),
        )


def _check_bundle(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    if not facts.bundle:
        yield failed(
            Text("the package bundle for the hosts is not on this machine", "本机没有主机所需的软件包"),
            Text(
                f"a bundle for the hosts of {needs.cloud.name}, which have no internet access",
                f"{needs.cloud.name} 的软件包目录：其主机不能访问互联网",
            ),
            fix=Text(
                "run govcloud bundle TOPOLOGY on a machine with internet access",
                "请在联网机器上执行 govcloud bundle TOPOLOGY",
            ),
        )


TRIAL_CHECK = PreflightCheck(
    "P11",
    Text("trial", "试建"),
    Text(
        "With `--try`: one small server is created, logged in to over SSH, and deleted. Where servers have data"
        " volumes, it gets a volume, which is grown while attached.",
        "使用 `--try` 时：新建一台小型服务器，以 SSH 登录后清除。有数据卷时，还为其挂载云硬盘并在线扩容。",
    ),
    _check_trial,
    applies=lambda needs: bool(needs.cloud.services or needs.cloud.templates),
)
READER_CHECK = PreflightCheck(
    "P12",
    Text("read-only role", "只读角色"),
    Text(
        "With `--try`: Nova, Neutron and Cinder refuse writes by the supervisors' reader role. This needs"
        " `[oslo_policy] enforce_new_defaults = true`.",
        "使用 `--try` 时：Nova、Neutron 与 Cinder 拒绝监管方只读角色的写操作。"
        "为此须设置 `[oslo_policy] enforce_new_defaults = true`。",
    ),
    _check_reader_trial,
    applies=TRIAL_CHECK.applies,
)
TRIAL_CHECKS = (TRIAL_CHECK, READER_CHECK)
SSH_CHECK = PreflightCheck(
    "P09",
    Text("SSH access", "SSH 访问"),
    Text(
        "Routes from the operators' network to the department subnets, or SSH jump hosts that allow TCP forwarding.",
        "从运维网到各部门子网的路由，或允许 TCP 转发的 SSH 跳板机。",
    ),
    _check_ssh_access,
    applies=lambda needs: bool(needs.servers),
)
FORWARDING_CHECK = replace(SSH_CHECK, evaluate=_check_forwarding)
"""The jump host part of SSH_CHECK, which also runs before every deployment.

Routes are not checked at that point, because they may be added only after the routers exist.
"""
ACCESS_CHECKS = (
    SSH_CHECK,
    PreflightCheck(
        "P10",
        Text("packages", "软件包"),
        Text(
            "An offline package bundle from `govcloud bundle` on this machine. The site provides nothing.",
            "本机上由 `govcloud bundle` 下载的离线软件包；无需中心提供。",
        ),
        _check_bundle,
        applies=lambda needs: any(service.placement.get(needs.site) for service in needs.cloud.services.values()),
    ),
)
