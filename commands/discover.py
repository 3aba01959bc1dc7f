"""The command `govcloud discover`."""

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated

import typer

from commands import options as o
from commands.help.command_help import CommandHelp
from commands.parameters import build_option
from commands.registration import command
from govcloud.console import Console, Table
from govcloud.errors import WrongUsage
from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from operations.discovery.run import DiscoveryReport

commands = typer.Typer()

MAX_CHANGES = 50
_HELP = CommandHelp(
    Text(
        "Find the servers that the sites already run, and add them to a topology.\n\n"
        "It only reads the sites. The first run writes a draft to PATH; later runs keep your edits, append new servers "
        "and show what changed. What it found goes into NAME.estate.json, which `validate` and `assess` read.",
        "发现各中心已在运行的服务器，并加入拓扑。\n\n"
        "对各中心只读不写。首次执行在 PATH 生成草稿；此后保留你的修改，只追加新的服务器并显示变化。"
        "发现的资源写入 NAME.estate.json，供 `validate` 和 `assess` 使用。",
    ),
    ("govcloud discover city.yaml --site east=city-east --site remote=city-remote", "govcloud discover city.yaml"),
)
_WORDS = {
    "projects": "项目", "networks": "网络", "subnets": "子网", "ports": "端口", "flavors": "规格", "servers": "服务器",
    "groups": "服务器组", "volumes": "卷", "backups": "有备份的卷", "appeared": "新增", "changed": "变化",
    "vanished": "消失", "site": "中心", "change": "变更", "listing": "类别", "name": "名称", "details": "详情",
    "unknown": "未知",
}  # fmt: skip
Sites = Annotated[
    list[str],
    build_option(
        "--site",
        "a site and its entry in clouds.yaml (repeatable; default: the topology's sites)",
        "数据中心及其 clouds.yaml 条目（可重复；默认为拓扑中的各中心）",
        "NAME[=ENTRY]",
    ),
]


@command(commands, "discover", about=_HELP)
def discover(console: Console, path: o.Topology, site: Sites = []) -> int:  # noqa: B006 - Typer copies the default
    from operations.discovery.run import discover as run
    from topology.derived.estate import estate_path
    from topology.model.values import NAME_PATTERN

    given = {name: entry for name, _, entry in (one.partition("=") for one in site)}
    if len(given) < len(site) or not all(re.fullmatch(NAME_PATTERN, name) for name in given):
        what = Text("each site needs a name of its own", "每个中心须有各自的名称")
        fix = Text("use a-z, 0-9 and -, at most 31 characters", "名称只含 a-z、0-9 和 -，最长 31 个字符")
        raise WrongUsage(what, code="discovery-sites-invalid", where="--site", fix=fix)
    report = run(path, given, console.note)
    code = console.print_report(report, _build_tables)
    if report.added:
        names, count = abbreviate_names(report.added), len(report.added)
        console.say(Text(f"added {count:,} application(s): {names.en}", f"已添加 {count:,} 个应用：{names.zh}"))
    file = estate_path(path)
    console.say(Text(f"wrote {file}; next: govcloud assess {path}", f"已写入 {file}；下一步：govcloud assess {path}"))
    return code


def _translate(word: str) -> Text:
    return Text(word, _WORDS.get(word, word))


def _build_tables(report: DiscoveryReport) -> Iterator[Table]:
    listings = ("projects", "networks", "subnets", "servers", "volumes", "backups")
    counts = {site: [report.count(site, name) for name in listings] for site in report.sites}
    rows = ([site, *("unknown" if n is None else f"{n:,}" for n in row)] for site, row in counts.items())
    yield Table(
        tuple(map(_translate, ("site", *listings))),
        tuple((Text(site, site), *map(_translate, cells)) for site, *cells in rows),
    )
    shown = sorted(report.changes, key=lambda one: one.listing != "servers")[:MAX_CHANGES]
    title = Text("changes since the last run", "自上次执行以来的变化")
    if len(shown) < len(report.changes):
        share = f"{len(shown)}/{len(report.changes):,}"
        title = Text(f"{title.en} ({share})", f"{title.zh}（{share}）")
    details = ("; ".join(f"{key}: {old} -> {new}" for key, (old, new) in one.fields.items()) for one in shown)
    yield Table(
        tuple(map(_translate, ("site", "change", "listing", "name", "ID", "details"))),
        tuple(
            (one.site, _translate(one.change), _translate(one.listing), one.name, one.id, detail)
            for one, detail in zip(shown, details, strict=True)
        ),
        title,
    )
