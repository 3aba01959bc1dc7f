"""Typer definitions of `govcloud drill test-failover` and `govcloud drill remove-test-failover`."""

from enum import StrEnum
from typing import Annotated, Any

import typer

from commands import options as o
from commands.help.command_help import CommandHelp
from commands.registration import LANG, command
from govcloud.console import Console
from govcloud.text import Text

commands = typer.Typer()


class SourceChoice(StrEnum):
    REPLICA = "replica"
    BACKUP = "backup"


def _option(name: str, text: Text, metavar: str | None = None) -> Any:
    return typer.Option(name, metavar=metavar, help=text.say(LANG))


TestedApplications = Annotated[
    list[str],
    _option(
        "--application",
        Text(
            "an application to test, as DEPARTMENT-NAME; repeatable (default: all that allow it)",
            "要测试的应用，写作 部门-名称，可重复（默认：所有允许测试的应用）",
        ),
        "NAME",
    ),
]
Source = Annotated[
    SourceChoice,
    _option(
        "--source",
        Text("copy the databases from the DR replica or from its backups", "从灾备中心的备库或备份复制数据库"),
    ),
]
Keep = Annotated[
    bool,
    _option(
        "--keep", Text("keep the test servers until the deadline, for inspection", "保留测试环境至截止时间，供人检查")
    ),
]
Deadline = Annotated[
    str,
    _option(
        "--deadline",
        Text("time after which the test servers power themselves off", "测试服务器在多久之后自行关机"),
        "DURATION",
    ),
]
Expired = Annotated[
    bool,
    _option(
        "--expired",
        Text("do not remove a test kept with --keep before its deadline", "不清除尚未到截止时间的已保留测试"),
    ),
]


@command(
    commands,
    "test-failover",
    about=CommandHelp(
        Text(
            "Test applications in an isolated network at the DR site. Starts, probes and removes test instances.",
            "在灾备中心的隔离网络中启动应用的测试实例，探测后将其清除。",
        ),
        (
            "govcloud drill test-failover city.yaml --application health-tickets",
            "govcloud drill test-failover city.yaml --source backup --keep --deadline 2d",
        ),
    ),
)
def drill_test_failover(
    console: Console,
    path: o.Topology,
    application: TestedApplications = [],
    source: Source = SourceChoice.REPLICA,
    keep: Keep = False,
    deadline: Deadline = "4h",
    window: o.Window = "",
) -> int:
    from commands.drill import isolated_failover as c
    from commands.drill.scheduled_runs import run_and_record
    from dr_drills.drills.scheduled_runs import Invocation
    from playbooks.controller.deployed_cloud import open_cloud
    from topology.language.drill_requirements import TEST_FAILOVER

    names, lifetime_s = tuple(application), c.parse_lifetime(deadline)
    deployed = open_cloud(path, console.note)
    return run_and_record(
        console,
        deployed,
        Invocation(TEST_FAILOVER, window=window, applications=names, source=source.value),
        lambda: c.run_test_failover(console, deployed, names, source.value, lifetime_s, window, keep=keep),
    )


@command(
    commands,
    "remove-test-failover",
    about=CommandHelp(
        Text(
            "Remove kept, expired and abandoned test failovers. Verify that their resources are gone.",
            "清除已保留、已过期或被遗弃的隔离切换测试，并确认其资源已删除。",
        ),
        ("govcloud drill remove-test-failover city.yaml",),
    ),
)
def drill_remove_test_failover(console: Console, path: o.Topology, expired: Expired = False) -> int:
    from commands.drill import isolated_failover as c

    return c.remove_tests(console, path, with_kept=not expired)
