"""What keeps a drill from beginning: a stale plan, one that cannot be carried out, a cloud that is no lab."""

from __future__ import annotations

from dr_drills.drills.cloud_operations import refuse_lacking
from dr_drills.drills.lab_access import no_lab
from dr_drills.drills.planning import Planned
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from stacks.access import read_access
from topology.derived.timings import has_fast_failover


def refuse_plan(planned: Planned, named: str) -> None:
    """Refuse a plan that is not the one that was named, or that cannot be carried out."""
    if named and named != planned.digest:
        raise GateRefused(
            Text("the plan is stale: topology, world or tables have changed", "计划已过期：拓扑、现状或规则已变化"),
            where=planned.digest,
            fix=Text("look at it again: govcloud drill plan", "请重新查看：govcloud drill plan"),
        )
    if planned.script.scenario.mends and not planned.steps:
        raise GateRefused(Text("there is nothing to put right", "没有需要恢复的内容"), where=planned.opened.cloud.name)
    _refuse_missing_agents(planned)
    refuse_lacking(planned.opened, planned.steps)
    for one in planned.steps:
        if one.refused:
            step, why, status = one.step.id, one.refused.unmet, f"govcloud status {planned.opened.path}"
            raise GateRefused(
                Text(f"step {step} would be refused: {why.en}", f"步骤 {step} 将被拒绝：{why.zh}"),
                where=one.service,
                fix=Text(
                    f"see `{status}`, and repeat when that holds; copies need a moment after a fault",
                    f"请查看 `{status}`，待条件成立后重试；故障之后副本需要片刻才能恢复",
                ),
            )


def _refuse_missing_agents(planned: Planned) -> None:
    cloud, script = planned.opened.cloud, planned.script
    if script.scenario.recovery.by == "agent" and not any(has_fast_failover(cloud, name) for name in script.services):
        raise GateRefused(
            Text("this drill needs a database with `failover: fast`", "该演练需要有使用 `failover: fast` 的数据库"),
            where=script.scenario.scenario,
            fix=Text(
                "set it in the database's tier and deploy, or run site-network-loss",
                "请在数据库的等级中设置该项并部署，或改为运行 site-network-loss",
            ),
        )


def refuse_foreign(planned: Planned) -> None:
    """Refuse to break anything with credentials that lead elsewhere than to the lab on this machine."""
    if not planned.script.faults:
        return
    if planned.opened.lab is None:
        raise no_lab(planned.script.faults[0].id)
    for site in planned.opened.lab.sites():
        found = _leads_to(site.entry)
        if found and found.rstrip("/") != site.auth_url.rstrip("/"):
            raise GateRefused(
                Text(
                    f"clouds.yaml leads to {found}, which is not the lab: faults are for labs only",
                    f"clouds.yaml 指向 {found}，并非实验环境：只能对实验环境注入故障",
                ),
                where=f"{site.name}: {site.entry}",
                fix=Text("use the lab's clouds.yaml: OS_CLIENT_CONFIG_FILE", "请使用实验环境的 clouds.yaml"),
            )


def _leads_to(entry: str) -> str:
    """Return the Keystone of an entry in clouds.yaml; empty where there is none, which leads nowhere."""
    try:
        return read_access(entry).auth_url
    except InputInvalid:
        return ""
