"""Checks that refuse to start a run: a stale or impossible plan, faults outside a lab, or an unhealthy cloud."""

from collections.abc import Sequence

from dr_drills.drills.failover_tools import build_database_driver
from dr_drills.drills.fault_environment import FaultEnvironment, find_production_refusal, read_auth_url
from dr_drills.drills.planning import PlannedRun
from dr_drills.drills.scenarios.faults import FaultInjector
from govcloud.errors import GateRefused
from govcloud.text import Text
from stacks.clouds_yaml.regions import load_region
from topology.derived.timings import has_fast_failover

MAX_FINDINGS_SHOWN = 5


def require_executable_plan(planned: PlannedRun, digest: str) -> None:
    """Raise GateRefused if a run's plan cannot be executed, or if its hash differs from `digest` (--plan)."""
    if digest and digest != planned.digest:
        raise GateRefused(
            Text(
                "the plan is stale: the topology, the cluster state or the planning rules have changed",
                "计划已过期：拓扑、集群状态或规划规则已变化",
            ),
            code="plan-stale",
            where=planned.digest,
            fix=Text("review the current plan: govcloud drill plan", "请查看当前计划：govcloud drill plan"),
        )
    _require_failover_agents(planned)
    _check_step_requirements(planned)
    for predicted in planned.steps:
        if predicted.refused:
            step, why, status = predicted.step.id, predicted.refused.unmet, f"govcloud status {planned.deployed.path}"
            raise GateRefused(
                Text(f"step {step} would be refused: {why.en}", f"步骤 {step} 将被拒绝：{why.zh}"),
                code="step-guard-unmet",
                where=predicted.service,
                fix=Text(
                    f"check `{status}` and retry once the condition is met; standbys need a moment after a fault",
                    f"请查看 `{status}`，待条件满足后重试；故障之后备库需要片刻才能恢复",
                ),
            )


def _check_step_requirements(planned: PlannedRun) -> None:
    for service in dict.fromkeys(predicted.service for predicted in planned.steps):
        steps = [predicted.step for predicted in planned.steps if predicted.service == service]
        build_database_driver(planned.tools).check_requirements(service, steps)


def _require_failover_agents(planned: PlannedRun) -> None:
    cloud, resolved = planned.deployed.cloud, planned.resolved
    if resolved.scenario.tests_stall_watch:
        for name in resolved.services:
            if cloud.services[name].sync != "city" or not cloud.services[name].volume_gb:
                raise GateRefused(
                    Text(
                        "this drill needs a database with a data volume and a synchronous standby",
                        "该演练需要数据库具有数据卷和同步备库",
                    ),
                    code="stall-drill-unsupported",
                    where=name,
                    fix=Text(
                        "set `volume_gb` and `sync: city` and deploy, or choose another database with --service",
                        "请设置 `volume_gb` 和 `sync: city` 并部署，或用 --service 选择其他数据库",
                    ),
                )
    elif resolved.scenario.recovery.by == "agent" and not any(
        has_fast_failover(cloud, name) for name in resolved.services
    ):
        raise GateRefused(
            Text("this drill needs a database with fast failover", "该演练需要有启用快速切换的数据库"),
            code="fast-failover-required",
            where=resolved.scenario.scenario,
            fix=Text(
                "deploy it at two active sites without `sync: none` or `failover: lease`, "
                "or run the site-network-loss drill",
                "请将其部署到两个生产中心且不写 `sync: none` 和 `failover: lease`，或改为运行 site-network-loss",
            ),
        )


def require_injectable_faults(planned: PlannedRun) -> None:
    """Raise GateRefused if the drill's faults need a lab and the cloud is not one."""
    if not planned.resolved.faults:
        return
    if planned.environment is FaultEnvironment.PRODUCTION:
        if refusal := find_production_refusal(planned.tools, planned.resolved):
            raise refusal
        return
    for site in planned.deployed.cloud.sites.values():
        if read_auth_url(site.openstack):
            load_region(site.openstack)  # report incomplete credentials now, not when a fence needs Nova


def describe_active_faults(injector: FaultInjector) -> tuple[str, ...]:
    """Return one line for each injected fault that is still active."""
    return tuple(f"active fault: {f.fault} {f.kind} {f.name}" for f in sorted(injector.in_force()))


def require_no_findings(findings: Sequence[str]) -> None:
    """Refuse to start a drill (GateRefused) if `findings` lists any health problem or leftover injected fault."""
    if findings:
        summary = "; ".join(findings[:MAX_FINDINGS_SHOWN]) + (
            f" (+{len(findings) - MAX_FINDINGS_SHOWN})" if len(findings) > MAX_FINDINGS_SHOWN else ""
        )
        raise GateRefused(
            Text(f"a drill can only start on a healthy cloud: {summary}", f"只能在健康的云上开始演练：{summary}"),
            code="drill-cloud-unhealthy",
            fix=Text(
                "see `govcloud status`; undo leftover faults with `govcloud drill heal`",
                "请查看 `govcloud status`；用 `govcloud drill heal` 撤除遗留故障",
            ),
        )
