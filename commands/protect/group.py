"""The commands under `govcloud protect`."""

from typing import Annotated

import typer

from commands import options as o
from commands.help.command_help import CommandHelp
from commands.registration import LANG, command, create_group
from govcloud.console import Console
from govcloud.text import Text

_RUN = CommandHelp(
    Text(
        "Make a recovery point of each protected server at its target site. Only changed blocks are sent.",
        "在目标中心为每台受保护的服务器创建一个恢复点；只传输变化的数据块。",
    ),
    ("govcloud protect run city.yaml", "govcloud protect run city.yaml --forever"),
)
_VERIFY = CommandHelp(
    Text(
        "Read each server's newest recovery point back, and compare its hashes with the source's.",
        "读回每台服务器最新的恢复点，并与源盘比对散列值。",
    ),
    ("govcloud protect verify city.yaml --application health-registry",),
)
_TEST = CommandHelp(
    Text(
        "Boot each application's recovery points in an isolated network. Run its probe, and remove the copies.",
        "在隔离网络中启动各应用的恢复点，执行其探针，然后清除测试副本。",
    ),
    (
        "govcloud protect test city.yaml --application health-registry --at '2h ago'",
        "govcloud protect test city.yaml --due",
    ),
)
At = Annotated[
    str,
    typer.Option(
        metavar="TIME",
        help=Text(
            "boot the newest points taken by this time, such as '2026-03-01 14:05+08:00'",
            "启动不晚于该时刻的最新恢复点，如 '2026-03-01 14:05+08:00'",
        ).say(LANG),
    ),
]
Due = Annotated[
    bool,
    typer.Option(
        "--due",
        help=Text(
            "skip applications that passed within half of their tier's `rehearse_every`",
            "跳过在其等级的 `rehearse_every` 的一半时间内通过测试的应用",
        ).say(LANG),
    ),
]
_STATUS = CommandHelp(
    Text(
        "Show each server's real RPO, and whether it is protected. With --application, also list its recovery points.",
        "显示每台服务器的实际 RPO 及其是否已保护；指定 --application 时还会列出其恢复点。",
    ),
    ("govcloud protect status city.yaml", "govcloud protect status city.yaml --application health-registry"),
)
_REMOVE = CommandHelp(
    Text(
        "Delete the recovery points, snapshots and movers of what is no longer protected.",
        "删除拓扑已不再保护的服务器的恢复点、快照和复制代理。",
    ),
    ("govcloud protect remove city.yaml", "govcloud protect remove city.yaml --application health-registry"),
)
LeftoverServers = Annotated[
    list[str] | None,
    typer.Option("--server", metavar="ID", help=Text("only this server; repeatable", "仅限该服务器；可重复").say(LANG)),
]
_FAILBACK = CommandHelp(
    Text(
        "Move an application's servers back after a failover. Only differences are sent, and nothing is lost.",
        "切换之后把应用的服务器迁回原中心；只传输差异，不丢失数据。",
    ),
    ("govcloud protect failback city.yaml health-registry",),
)
FailedOver = Annotated[str, typer.Argument(help=Text("DEPARTMENT-APPLICATION", "部门-应用").say(LANG))]
Applications = Annotated[
    list[str] | None,
    typer.Option(
        "--application",
        metavar="NAME",
        help=Text("only this application (DEPARTMENT-APPLICATION); repeatable", "仅限该应用（部门-应用）；可重复").say(
            LANG
        ),
    ),
]
Forever = Annotated[
    bool,
    typer.Option(
        "--forever",
        help=Text(
            "copy each server at its interval and verify it daily, until the topology changes",
            "按各自的间隔持续复制并每日校验，直到拓扑变更",
        ).say(LANG),
    ),
]
Parallel = Annotated[
    int,
    typer.Option(min=1, max=12, metavar="N", help=Text("servers to work on at a time", "同时处理的服务器数").say(LANG)),
]

protect = create_group(
    "protect",
    CommandHelp(
        Text("Copy whole servers to another site, and test the copies.", "把整机复制到另一中心并测试副本。"),
        _RUN.examples,
    ),
)


@command(protect, "run", about=_RUN)
def run(
    console: Console,
    path: o.Topology,
    application: Applications = None,
    parallel: Parallel = 8,
    *,
    forever: Forever = False,
) -> int:
    from commands.protect.run import run_work

    return run_work(console, path, "copy", application or (), parallel, forever=forever)


@command(protect, "status", about=_STATUS)
def status(console: Console, path: o.Topology, application: Applications = None) -> int:
    from commands.protect.status import show_status

    return show_status(console, path, application or ())


@command(protect, "remove", about=_REMOVE)
def remove(
    console: Console,
    path: o.NamedTopology,
    application: Applications = None,
    server: LeftoverServers = None,
    *,
    yes: o.Yes = False,
) -> int:
    from commands.protect.status import remove_leftovers

    return remove_leftovers(console, path, application or (), server or (), yes=yes)


@command(protect, "test", about=_TEST)
def boot_points(
    console: Console, path: o.Topology, application: Applications = None, at: At = "", *, due: Due = False
) -> int:
    from commands.protect.boot_tests import run_tests

    return run_tests(console, path, application or (), at, only_due=due)


@command(protect, "verify", about=_VERIFY)
def verify(console: Console, path: o.Topology, application: Applications = None, parallel: Parallel = 8) -> int:
    from commands.protect.run import run_work

    return run_work(console, path, "verify", application or (), parallel)


@command(protect, "failback", about=_FAILBACK)
def failback(
    console: Console, path: o.Topology, application: FailedOver, *, plan_only: o.PlanOnly = False, yes: o.Yes = False
) -> int:
    from commands.recover.failback import run_failback

    return run_failback(console, path, application, plan_only=plan_only, yes=yes)
