"""`govcloud lab check`, `up`, `down` and `status`: call the `lab` package and print the results."""

from collections.abc import Callable, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from govcloud.console import Console, Table
from govcloud.durations import format_duration
from govcloud.text import Text

if TYPE_CHECKING:
    from lab.hosts.lookup import LabHostStatus
    from lab.status import LabSiteStatus

_SITE = Text("site", "数据中心")
_ON, _OFF = Text("on", "开机"), Text("off", "关机")
_YES, _NO, _BY_UP = Text("yes", "是"), Text("MISSING", "缺少"), Text("installed by `lab up`", "由 lab up 安装")
_STAGES = {
    "installed": Text("OpenStack is installed", "OpenStack 已安装"),
    "checked": Text("this machine meets the requirements", "本机满足要求"),
    "base": Text("host base system built", "主机基础系统已生成"),
    "template": Text("template created", "模板已生成"),
    "prepared": Text("prepared", "已准备"),
    "ready": Text("ready", "就绪"),
    "published": Text("clouds.yaml written", "clouds.yaml 已写出"),
}
_STATES = {
    "up": Text("up", "运行"),
    "down": Text("down", "停止"),
    "cut": Text("cut", "已切断"),
    "off": Text("no power", "断电"),
    "partial": Text("partial", "部分运行"),
}


def check_lab(console: Console, path: Path | None) -> int:
    import topology
    from lab.check import check_prerequisites
    from lab.layout import resolve_layout
    from topology.load import load_cloud

    cloud = load_cloud(path or Path(topology.__path__[0]) / "quanzhou.yaml")
    rows = check_prerequisites(cloud, resolve_layout(cloud.name))
    missing = [row for row in rows if not row.ok and not row.fixed_by_up]
    document = [{"id": r.id, "ok": r.ok, "by_up": r.fixed_by_up, "what": r.what.en, "fix": r.fix.en} for r in rows]
    console.print_document({"ok": not missing, "exit_code": int(bool(missing)), "rows": document})
    columns = (Text("requirement", "检查项"), Text("met", "具备"), Text("fix", "处理办法"))
    shown = tuple((r.what, _YES if r.ok else _BY_UP if r.fixed_by_up else _NO, "" if r.ok else r.fix) for r in rows)
    console.print_table(Table(columns, shown))
    return int(bool(missing))


def make_stage_printer(console: Console) -> Callable[[str, str, float], None]:
    """Return a callback `(site, stage, seconds)` that prints a line whenever a stage of the lab's startup finishes."""

    def listen(site: str, stage: str, seconds: float) -> None:
        what = _STAGES.get(stage, Text(stage, stage))
        head = f"{format_duration(seconds):>6} {site}".rstrip()
        console.note(Text(f"{head}: {what.en}", f"{head}：{what.zh}"))

    return listen


def start_lab(console: Console, path: Path, boot: Literal["services", "all"] | None) -> int:
    from lab.hosts.recipe import find_recipes
    from lab.layout import resolve_layout
    from lab.up import start_lab
    from topology.load import load_cloud

    cloud = load_cloud(path)
    started = start_lab(
        cloud, resolve_layout(cloud.name), make_stage_printer(console), recipes=find_recipes(cloud, path), boot=boot
    )
    sites: list[dict[str, Any]] = [{"site": s.name, "entry": s.entry, "auth_url": s.auth_url} for s in started.sites]
    clouds = str(started.clouds_yaml)
    console.print_document(
        {"ok": True, "exit_code": 0, "changed": started.changed, "clouds_yaml": clouds, "sites": sites}
    )
    console.print_table(
        Table(
            (_SITE, Text("cloud", "clouds.yaml 条目"), Text("Keystone", "Keystone")),
            tuple((s["site"], s["entry"], s["auth_url"]) for s in sites),
        )
    )
    if not started.changed:
        console.say(Text("the lab is already running", "实验环境已在运行"))
    if started.hint:
        console.note(started.hint)
    return 0


def stop_lab(console: Console, path: Path, *, keep: bool) -> int:
    from lab.down import tear_down_lab
    from lab.layout import resolve_layout
    from topology.load import load_cloud

    cloud = load_cloud(path)
    tear_down_lab(cloud.name, resolve_layout(cloud.name), wipe=not keep)
    console.print_document({"ok": True, "exit_code": 0, "lab": cloud.name, "kept": keep})
    console.say(Text(f"the lab {cloud.name} is down", f"实验环境 {cloud.name} 已拆除"))
    return 0


def show_lab_status(console: Console, path: Path) -> int:
    from commands.lab.faults import fault_rows, link_rows, link_table
    from lab.layout import resolve_layout
    from lab.status import read_lab_status
    from lab.wan.reconcile import read_faults
    from lab.wan.report import read_link_statuses
    from topology.load import load_cloud

    cloud = load_cloud(path)
    layout = resolve_layout(cloud.name)
    rows, lines = read_lab_status(cloud, layout), read_link_statuses(layout.run)
    healthy = all(row.state == "up" for row in rows) and all(line.state == "up" for line in lines)
    sites = [
        {
            "site": r.site,
            "state": r.state,
            "url": r.url,
            "answers": {str(service): seconds for service, seconds in r.answers.items()},
            "memory_mib": round(r.memory_mib),
            "uptime_s": round(r.uptime_s),
            "hosts": [asdict(host) for host in r.hosts],
        }
        for r in rows
    ]
    faults = fault_rows(read_faults(layout.run))
    console.print_document(
        {"ok": healthy, "exit_code": int(not healthy), "sites": sites, "lines": link_rows(lines), "faults": faults}
    )
    columns = (
        _SITE,
        Text("state", "状态"),
        Text("APIs up", "可用 API"),
        Text("hosts", "主机"),
        Text("MiB", "内存 MiB"),
        Text("uptime", "运行时长"),
    )
    shown = tuple(
        (
            r.site,
            _STATES[r.state],
            _count_responding_apis(r.answers),
            _count_running_hosts(r.hosts),
            _format_memory(r),
            format_duration(r.uptime_s),
        )
        for r in rows
    )
    console.print_table(
        Table(
            (*columns, Text("Keystone", "Keystone")), tuple((*row, r.url) for row, r in zip(shown, rows, strict=True))
        )
    )
    if lines:
        console.print_table(link_table(lines))
    if any(row.hosts for row in rows):
        console.print_table(_host_table(rows))
    return int(not healthy)


def _count_running_hosts(hosts: Sequence[LabHostStatus]) -> str:
    return f"{sum(host.running for host in hosts)}/{len(hosts)}"


def _format_memory(row: LabSiteStatus) -> str:
    return f"{row.memory_mib + sum(host.memory_mib for host in row.hosts):.0f}"


def _host_table(rows: Sequence[LabSiteStatus]) -> Table:
    columns = (Text("host", "主机"), _SITE, Text("state", "状态"), Text("address", "地址"), Text("MiB", "内存 MiB"))
    hosts = [host for row in rows for host in row.hosts]
    shown = ((h.name, h.site, _ON if h.running else _OFF, h.address, f"{h.memory_mib:.0f}") for h in hosts)
    return Table(columns, tuple(shown))


def _count_responding_apis(answers: Any) -> str:
    return f"{sum(1 for seconds in answers.values() if seconds is not None)}/{len(answers)}"
