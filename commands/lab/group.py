"""Typer definitions of the `govcloud lab` commands."""

from typing import Annotated, Literal

import typer

from commands import options as o
from commands.parameters import build_argument, build_option, choose_help
from commands.registration import command, create_group
from govcloud.console import Console

lab = create_group("lab")
FaultSites = Annotated[list[str], build_option("--site", "the target site (repeatable)", "目标数据中心（可重复）", "S")]
FaultLinks = Annotated[
    list[str],
    build_option(
        "--link",
        "the target link, as named by `lab status` (repeatable)",
        "目标线路，名称见 `lab status`（可重复）",
        "L",
    ),
]
FaultCarriers = Annotated[
    list[str], build_option("--carrier", "all links of this carrier (repeatable)", "该运营商的所有线路（可重复）", "C")
]
FaultHosts = Annotated[
    list[str],
    build_option(
        "--host", "the target server, which must be booted (repeatable)", "目标服务器，须已启动（可重复）", "H"
    ),
]
OffOrOn = Annotated[Literal["off", "on"], build_argument("off|on", "cut or restore the power", "断电或恢复供电")]
FaultFeeds = Annotated[
    list[str], build_option("--feed", "all sites on this power feed", "使用此供电线路的所有数据中心", "F")
]
HostOrSite = Annotated[str, build_argument("NAME", "a host or a site", "主机或数据中心")]
ShellCommand = Annotated[
    list[str], build_argument("[-- COMMAND...]", "command to run instead of a shell", "要执行的命令，代替交互式命令行")
]
AddedLatency = Annotated[
    float,
    typer.Option(
        "--latency", metavar="MS", min=0, max=10000, help=choose_help("added one-way latency in ms", "单程增加的毫秒数")
    ),
]
PacketLoss = Annotated[
    float,
    typer.Option("--loss", metavar="PERCENT", min=0, max=100, help=choose_help("packet loss", "丢包率（百分比）")),
]
BandwidthLimit = Annotated[
    float | None,
    typer.Option(
        "--bandwidth", metavar="MBPS", min=0.1, help=choose_help("bandwidth limit in Mbit/s", "带宽上限（Mbit/s）")
    ),
]
MaybeBoot = Annotated[
    Literal["services", "all"] | None,
    build_option(
        "--boot",
        "which lab servers really boot: service hosts only, or all; remembered for later runs",
        "实际启动哪些实验环境服务器：仅服务主机或全部；后续运行沿用此设置",
    ),
]
KeepDatabases = Annotated[
    bool, build_option("--keep", "keep the lab's databases for the next `lab up`", "保留数据库供下次 up 使用")
]


@command(lab, "check", "lab")
def lab_check(console: Console, path: o.MaybeTopology = None) -> int:
    from commands.lab import sites as c

    return c.check_lab(console, path)


@command(lab, "up", "lab")
def lab_up(console: Console, path: o.Topology, boot: MaybeBoot = None) -> int:
    from commands.lab import sites as c

    return c.start_lab(console, path, boot)


@command(lab, "down", "lab")
def lab_down(console: Console, path: o.Topology, keep: KeepDatabases = False) -> int:
    from commands.lab import sites as c

    return c.stop_lab(console, path, keep=keep)


@command(lab, "status", "lab")
def lab_status(console: Console, path: o.Topology) -> int:
    from commands.lab import sites as c

    return c.show_lab_status(console, path)


@command(lab, "cut", "lab")
def lab_cut(
    console: Console,
    path: o.Topology,
    site: FaultSites = [],
    link: FaultLinks = [],
    carrier: FaultCarriers = [],
    host: FaultHosts = [],
) -> int:
    from commands.lab import faults as c

    return c.cut_network(console, path, c.build_targets(site, link, carrier, host))


@command(lab, "slow", "lab")
def lab_slow(
    console: Console,
    path: o.Topology,
    site: FaultSites = [],
    link: FaultLinks = [],
    carrier: FaultCarriers = [],
    latency: AddedLatency = 0.0,
    loss: PacketLoss = 0.0,
    bandwidth: BandwidthLimit = None,
) -> int:
    from commands.lab import faults as c

    return c.degrade_links(
        console, path, c.build_targets(site, link, carrier, []), c.build_degradation(latency, loss, bandwidth)
    )


@command(lab, "heal", "lab")
def lab_heal(
    console: Console,
    path: o.Topology,
    site: FaultSites = [],
    link: FaultLinks = [],
    carrier: FaultCarriers = [],
    host: FaultHosts = [],
) -> int:
    from commands.lab import faults as c

    return c.heal_network(console, path, c.build_targets(site, link, carrier, host))


@command(lab, "power", "lab")
def lab_power(
    console: Console,
    action: OffOrOn,
    path: o.Topology,
    site: FaultSites = [],
    feed: FaultFeeds = [],
    host: FaultHosts = [],
) -> int:
    from commands.lab import power as c

    switch = c.power_off if action == "off" else c.power_on
    return switch(console, path, c.build_targets(site, feed, host))


@command(lab, "shell", "lab")
def lab_shell(console: Console, path: o.Topology, name: HostOrSite, words: ShellCommand = []) -> int:
    from commands.lab import power as c

    return c.exec_shell(console, path, name, words)
