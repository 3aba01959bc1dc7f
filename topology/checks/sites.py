"""Checks of sites and the links between them."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.model import Cloud, SiteRole

MAX_POWER_OFF_TIMEOUT_S = 120
"""Maximum timeout of a power-off command. A plan waits only minutes for confirmation before it asks an operator."""


def _find_self_links(cloud: Cloud) -> Iterator[Problem]:
    for index, link in enumerate(cloud.links):
        one, other = link.between
        if one == other:
            message = Text(f"this link joins {one} to itself", f"该线路两端都是 {one}")
            yield Problem(
                ("links", index, "between", 1), message, Text("name two different sites", "请填写两个不同的中心")
            )


def _find_shared_clouds(cloud: Cloud) -> Iterator[Problem]:
    first: dict[str, str] = {}
    for name, site in cloud.sites.items():
        other = first.setdefault(site.openstack, name)
        if other != name:
            message = Text(
                f"{site.openstack} is already the OpenStack cloud of {other}",
                f"{site.openstack} 已是 {other} 的 OpenStack 云",
            )
            fix = Text("give each site its own entry in clouds.yaml", "请为每个中心配置各自的 clouds.yaml 条目")
            yield Problem(("sites", name, "openstack"), message, fix)


def _find_too_few_active_sites(cloud: Cloud) -> Iterator[Problem]:
    active = sum(site.role is SiteRole.ACTIVE for site in cloud.sites.values())
    needed = cloud.rules.min_active_sites
    if active < needed:
        message = Text(
            f"{needed} active site(s) must always remain, but only {active} exist",
            f"规则要求始终保有 {needed} 个生产中心，但只有 {active} 个",
        )
        fix = Text(
            "give a site the role active, or lower rules.min_active_sites",
            "请将某个中心设为 active，或调低 rules.min_active_sites",
        )
        path = ("rules", "min_active_sites") if "min_active_sites" in cloud.rules.model_fields_set else ("sites",)
        yield Problem(path, message, fix)


def _find_invalid_power_commands(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each mistake in a site's `power_off` settings.

    The mistakes are a relative program path, a `query` identical to `command`, and a timeout out of range.
    """
    for name, site in cloud.sites.items():
        if site.power_off is None:
            continue
        power_off, path = site.power_off, ("sites", name, "power_off")
        for key, argv in (("command", power_off.command), ("query", power_off.query)):
            if not argv[0].startswith("/"):
                message = Text(
                    f"{argv[0]} is not an absolute path, so it may run a different program on another machine",
                    f"{argv[0]} 不是绝对路径，在其他机器上可能是另一个程序",
                )
                yield Problem((*path, key, 0), message, Text("use an absolute path: /...", "请写绝对路径：/..."))
        if power_off.command == power_off.query:
            message = Text(
                "power_off.query is the same as power_off.command, so checking a server would power it off",
                "query 与 command 相同：查询是否断电会直接断电",
            )
            fix = Text("use a command that only reports the power state", "请填写只查询电源状态的命令")
            yield Problem((*path, "query"), message, fix)
        if not 0 < power_off.limit <= MAX_POWER_OFF_TIMEOUT_S:
            message = Text(
                "this power-off timeout is outside the range that a takeover allows", "该断电超时超出接管所允许的范围"
            )
            fix = Text(
                f"set the timeout between 1s and {MAX_POWER_OFF_TIMEOUT_S}s",
                f"至少 1s，至多 {MAX_POWER_OFF_TIMEOUT_S}s",
            )
            yield Problem((*path, "limit"), message, fix)


SITE_CHECKS = (
    TopologyCheck(
        ValidationRule("T301", Text("A link joins two different sites.", "线路连接两个不同的中心。")), _find_self_links
    ),
    TopologyCheck(
        ValidationRule(
            "T302",
            Text(
                "Each site has its own OpenStack cloud; two sharing one would overwrite each other and fail together.",
                "两个中心共用一个 OpenStack 云会互相覆盖并同时失效。",
            ),
        ),
        _find_shared_clouds,
    ),
    TopologyCheck(
        ValidationRule(
            "T303",
            Text("A cloud has at least as many active sites as its rules require.", "生产中心数不少于规则的要求。"),
        ),
        _find_too_few_active_sites,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T304",
            Text(
                "A power-off command has an absolute path, a bounded timeout, and a separate query that confirms it.",
                "断电命令在任何机器上都是同一程序、限时结束，并由另一条命令确认。",
            ),
        ),
        _find_invalid_power_commands,
    ),
)
