"""The errors of fault injection on production."""

from collections.abc import Iterable, Mapping

from dr_drills.faults.active_fault import ActiveFault
from govcloud.errors import GateRefused, OutcomeUnknown, OutsideFailed, WrongUsage
from govcloud.text import MAX_CHOICES, Text, abbreviate_names, make_printable
from topology.derived.production_faults import find_production_obstacle
from topology.model import Cloud

MAX_HOSTS_SHOWN = 5
STATUS_FIX = Text("check the hosts with `govcloud status`, then try again", "请用 `govcloud status` 检查主机后重试")
Failures = Mapping[str, Text]
"""Error messages by host name."""


def require_faults_supported(cloud: Cloud, faults: Iterable[ActiveFault], plans: Iterable[str] = ()) -> None:
    """Raise GateRefused if these faults, combined with these recovery plans, can only be drilled in a lab."""
    if obstacle := find_production_obstacle(cloud, faults, plans):
        raise GateRefused(obstacle.reason, code="fault-needs-lab", where=cloud.name, fix=obstacle.fix)


def _summarize(failures: Failures, lang: str) -> str:
    shown = [
        f"{host}: {make_printable(reason.say(lang).removeprefix(host).lstrip(':： '))}"
        for host, reason in list(failures.items())[:MAX_HOSTS_SHOWN]
    ]
    return "; ".join(shown) + (f" (+{len(failures) - len(shown)})" if len(failures) > len(shown) else "")


def _describe(english: str, chinese: str, failures: Failures) -> Text:
    return Text(f"{english}: {_summarize(failures, 'en')}", f"{chinese}：{_summarize(failures, 'zh')}")


def build_unknown_target_error(fault: ActiveFault, known: Iterable[str]) -> WrongUsage:
    names = abbreviate_names(known, MAX_CHOICES)
    return WrongUsage(
        Text(f"unknown {fault.kind}: {fault.name}", f"没有名为 {fault.name} 的 {fault.kind}"),
        code="drill-target-unknown",
        fix=Text(f"choose one of: {names.en}", f"可选：{names.zh}"),
    )


def build_unreachable_error(failures: Failures) -> GateRefused:
    what = _describe(
        "no fault was injected, because some hosts are unreachable", "部分主机没有应答，未注入任何故障", failures
    )
    return GateRefused(what, code="fault-hosts-unreachable", fix=STATUS_FIX)


def build_jump_host_error(fault: ActiveFault, host: str) -> GateRefused:
    return GateRefused(
        Text(
            f"the fault would cut off {host}, which this machine uses to reach the other hosts over SSH",
            f"该故障会切断 {host}，而本机正是经它访问各主机",
        ),
        code="fault-cuts-jump-host",
        where=" ".join(fault),
        fix=Text(
            "use a controller and a jump host that the fault does not affect", "请使用不受该故障影响的控制机和跳板机"
        ),
    )


def build_unverifiable_error(fault: ActiveFault) -> GateRefused:
    return GateRefused(
        Text(
            "the fault's effect could not be verified, because no other host can reach the target even without it",
            "即使没有故障，也没有其他主机能访问目标，因此无法验证故障效果",
        ),
        code="fault-unverifiable",
        where=" ".join(fault),
        fix=STATUS_FIX,
    )


def build_not_set_error(fault: ActiveFault, failures: Failures) -> OutsideFailed:
    what = _describe("the fault could not be injected on these hosts", "未能在以下主机上注入故障", failures)
    return OutsideFailed(what, code="fault-not-set", where=" ".join(fault), fix=STATUS_FIX)


def build_not_effective_error(fault: ActiveFault, failures: Failures) -> OutsideFailed:
    what = _describe(
        "the fault was injected, but its effect is not confirmed", "故障已注入，但未能确认其生效", failures
    )
    return OutsideFailed(what, code="fault-not-effective", where=" ".join(fault), fix=STATUS_FIX)


def build_unhealed_error(fault: ActiveFault, failures: Failures) -> OutcomeUnknown:
    return OutcomeUnknown(
        _describe("these hosts did not confirm that the fault is gone", "以下主机未确认故障已撤除", failures),
        code="fault-heal-unconfirmed",
        where=" ".join(fault),
        fix=Text(
            "check the hosts with `govcloud status`, then run `govcloud drill heal`",
            "请用 `govcloud status` 检查主机，然后执行 `govcloud drill heal`",
        ),
    )


def build_unknown_state_error(failures: Failures) -> OutsideFailed:
    what = _describe(
        "cannot list the active faults, because no host responds", "没有主机应答，无法列出生效中的故障", failures
    )
    return OutsideFailed(what, code="fault-state-unknown", fix=STATUS_FIX)


def build_server_not_running_error(host: str, status: str) -> GateRefused:
    return GateRefused(
        Text(f"the server is not running: Nova reports {status}", f"云服务器未在运行：Nova 报告 {status}"),
        code="fault-server-not-running",
        where=host,
        fix=STATUS_FIX,
    )
