"""Checks of sites and the links between them."""

from __future__ import annotations

from collections.abc import Iterator

from govcloud.text import Text
from topology.diagnostics.check import Check, Flaw
from topology.diagnostics.rules import Rule
from topology.model import Cloud, SiteRole

POWER_OFF_S = 120
"""Maximum timeout of a power-off command. A plan waits only minutes for confirmation before it asks an operator."""


def _own_links(cloud: Cloud) -> Iterator[Flaw]:
    for index, link in enumerate(cloud.links):
        one, other = link.between
        if one == other:
            message = Text(f"this link joins {one} to itself", f"该线路两端都是 {one}")
            yield Flaw(
                ("links", index, "between", 1), message, Text("name two different sites", "请填写两个不同的中心")
            )


def _shared_clouds(cloud: Cloud) -> Iterator[Flaw]:
    first: dict[str, str] = {}
    for name, site in cloud.sites.items():
        other = first.setdefault(site.openstack, name)
        if other != name:
            message = Text(
                f"{site.openstack} is already the OpenStack cloud of {other}",
                f"{site.openstack} 已是 {other} 的 OpenStack 云",
            )
            fix = Text("give each site its own entry in clouds.yaml", "请为每个中心配置各自的 clouds.yaml 条目")
            yield Flaw(("sites", name, "openstack"), message, fix)


def _active_sites(cloud: Cloud) -> Iterator[Flaw]:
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
        yield Flaw(path, message, fix)


def _power_commands(cloud: Cloud) -> Iterator[Flaw]:
    """Yield power-off settings with a relative program path, a query equal to the command, or a bad timeout."""
    for name, site in cloud.sites.items():
        if site.power_off is None:
            continue
        own, path = site.power_off, ("sites", name, "power_off")
        for key, words in (("command", own.command), ("query", own.query)):
            if not words[0].startswith("/"):
                message = Text(
                    f"{words[0]} is not an absolute path, so it may run a different program on another machine",
                    f"{words[0]} 不是绝对路径，在其他机器上可能是另一个程序",
                )
                yield Flaw((*path, key, 0), message, Text("use an absolute path: /...", "请写绝对路径：/..."))
        if own.command == own.query:
            message = Text(
                "query is the same as command, so checking a server would power it off",
                "query 与 command 相同：查询是否断电会直接断电",
            )
            fix = Text("use a command that only reports the power state", "请填写只查询电源状态的命令")
            yield Flaw((*path, "query"), message, fix)
        if not 0 < own.limit <= POWER_OFF_S:
            message = Text(
                "this power-off timeout is outside the range that a takeover allows", "该断电超时超出接管所允许的范围"
            )
            fix = Text(f"set it between 1s and {POWER_OFF_S}s", f"至少 1s，至多 {POWER_OFF_S}s")
            yield Flaw((*path, "limit"), message, fix)


SITE_CHECKS = (
    Check(Rule("T301", Text("A link joins two different sites.", "线路连接两个不同的中心。")), _own_links),
    Check(
        Rule(
            "T302",
            Text(
                "Each site has its own OpenStack cloud; two sharing one would overwrite each other and fail together.",
                "两个中心共用一个 OpenStack 云会互相覆盖并同时失效。",
            ),
        ),
        _shared_clouds,
    ),
    Check(
        Rule(
            "T303",
            Text("A cloud has at least as many active sites as its rules require.", "生产中心数不少于规则的要求。"),
        ),
        _active_sites,
        needs_all=True,
    ),
    Check(
        Rule(
            "T304",
            Text(
                "A power-off command has an absolute path, a bounded timeout, and a separate query that confirms it.",
                "断电命令在任何机器上都是同一程序、限时结束，并由另一条命令确认。",
            ),
        ),
        _power_commands,
    ),
)
