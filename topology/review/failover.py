"""Reviews of unattended failover: whether `failover: fast` can work, and whether an RTO allows for the lease."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.service_kind import list_leased_databases
from topology.derived.timings import MIN_RTO, SAFE_RTO, has_fast_failover
from topology.diagnostics.rules import Problem
from topology.model.values import duration
from topology.review.context import ReviewContext, warning_rule

UNATTENDED_SCENARIO = "site-network-loss-unattended"


def _find_rto_below_lease(context: ReviewContext) -> Iterator[Problem]:
    databases = {service.tier: name for name, service in list_leased_databases(context.cloud).items() if service.tier}
    for tier, database in databases.items():
        if MIN_RTO <= (rto := context.cloud.tiers[tier].rto) < SAFE_RTO:
            message = Text(
                f"{database} has an RTO of {duration(rto)}, but a failover that waits for the lease can take longer, "
                "and fast failover falls back to the lease when the primary hangs",
                f"{database} 的 RTO 为 {duration(rto)}，但等待租约到期的切换可能更久；"
                "主库挂起时，快速切换也须等待租约到期",
            )
            fix = Text(f"set an rto of at least {SAFE_RTO}s", f"请将 rto 设为不低于 {SAFE_RTO}s")
            yield Problem(("tiers", tier, "rto"), message, fix)


def _find_fast_without_sync(context: ReviewContext) -> Iterator[Problem]:
    for name, service in list_leased_databases(context.cloud).items():
        tier = context.tier(service.tier)
        is_requested = tier and tier.failover == "fast" and "failover" in tier.model_fields_set
        if is_requested and not has_fast_failover(context.cloud, name):
            message = Text(
                "the tier has `failover: fast`, but without synchronous commits a failover waits for lease expiry",
                "其等级为 `failover: fast`，但没有同步提交时只能在租约到期后切换",
            )
            fix = Text(
                "remove `failover` from the tier; databases with synchronous commits fail over fast without it",
                "请删除等级中的 `failover`；同步提交的数据库默认即快速切换",
            )
            yield Problem(("services", name, "sync"), message, fix)


def _find_drills_without_agents(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    has_agents = any(has_fast_failover(cloud, name) for name in list_leased_databases(cloud))
    for name, drill in cloud.drills.items():
        if drill.scenario == UNATTENDED_SCENARIO and not has_agents:
            message = Text("no database has fast failover", "没有数据库启用快速切换")
            fix = Text(
                "place a database at two active sites without `sync: none` or `failover: lease`, "
                "or use the scenario site-network-loss",
                "请将数据库部署到两个生产中心且不写 `sync: none` 和 `failover: lease`，或改为演练 site-network-loss",
            )
            yield Problem(("drills", name, "scenario"), message, fix)


FAILOVER_REVIEWS = (
    warning_rule(
        "T595",
        f"The RTO of a database allows {SAFE_RTO} s for a failover that waits for the lease to expire.",
        f"数据库的 RTO 须为等待租约到期的切换留出 {SAFE_RTO} 秒。",
        _find_rto_below_lease,
    ),
    warning_rule(
        "T596",
        "`failover: fast` needs synchronous commits: otherwise a false alarm could lose writes.",
        "`failover: fast` 需要同步提交：否则误报可能导致写入丢失。",
        _find_fast_without_sync,
    ),
    warning_rule(
        "T597",
        "A drill of the unattended failover needs a database with fast failover.",
        "无人值守切换演练需要有启用快速切换的数据库。",
        _find_drills_without_agents,
    ),
)
