"""The commands under `govcloud usage`."""

import os
import shlex
from datetime import datetime
from pathlib import Path
from typing import Annotated, Literal

from commands import options as o
from commands.parameters import build_option, select_outputs
from commands.registration import command, create_group
from govcloud.console import Console, Table
from govcloud.errors import OutsideFailed
from govcloud.text import Text

usage = create_group("usage")


Period = Annotated[
    str | None,
    build_option("--period", "a month or a year (default: this month)", "月份或年份（默认本月）", "YYYY[-MM]"),
]
Grouping = Annotated[
    Literal["department", "owner", "site", "month"],
    build_option("--by", "what the table's rows are", "表格的汇总方式"),
]
ReportFiles = Annotated[
    list[Path] | None,
    build_option(
        "--output",
        "also write to this file: .csv for Excel, .html or, for advise, .patch for `git apply` (repeatable)",
        "同时写入此文件：.csv（Excel）、.html，advise 另有供 `git apply` 使用的 .patch（可重复）",
        "FILE",
    ),
]
Year = Annotated[
    int | None,
    build_option("--year", "the year (default: this year)", "年份（默认今年）", "YYYY", min=2000, max=2999),
]
Minutes = Annotated[
    int | None,
    build_option(
        "--every", "time between usage readings (default: 15)", "用量采集间隔（默认 15 分钟）", "MINUTES", min=1, max=60
    ),
]
Days = Annotated[
    int, build_option("--days", "use the load of this many days", "采用最近多少天的负载", "N", min=1, max=3660)
]
MinHours = Annotated[
    int,
    build_option("--min-hours", "hours of measurement that advice needs", "给出建议所需的最少测量小时数", "N", min=0),
]


@command(usage, "record", "usage")
def record_reading(console: Console, path: o.Topology) -> int:
    from govcloud.parallel import Unknown
    from operations.usage.copies import UsageCopies
    from operations.usage.record import record_usage
    from topology.load import load_cloud

    cloud = load_cloud(path)
    copies = UsageCopies(cloud.name, console.note)
    copies.seed_local_file()
    result, counts, errors = record_usage(cloud, os.environ), {}, copies.upload()
    fix = Text(
        "check `govcloud status`; the report is incomplete until a later reading of this source succeeds",
        "请查看 `govcloud status`；在此来源再次采集成功之前，报表不完整",
    )
    for name, one in result.sources.items():
        if isinstance(one, Unknown):
            errors.append(OutsideFailed(one.reason, code="usage-source-unread", where=name, fix=fix))
        else:
            counts[name] = sum(resource.is_running for resource in one.resources.values())
    cpu, memory = len(result.samples), sum(one.memory_mib is not None for one in result.samples.values())
    rows = tuple((name, str(number)) for name, number in counts.items())
    console.print_table(Table((Text("source", "来源"), Text("resources in use", "在用资源数")), rows))
    console.say(
        Text(
            f"measured the CPU of {cpu} server(s) and the memory of {memory}",
            f"已测量 {cpu} 台服务器的 CPU、{memory} 台的内存",
        )
    )
    for error in errors:
        console.note(error.say(console.lang))
    code, failures = OutsideFailed.exit_code if errors else 0, [one.document(console.lang) for one in errors]
    measured = {"cpu": cpu, "memory": memory}
    console.print_document(
        {"ok": not code, "exit_code": code, "sources": counts, "measured": measured, "errors": failures}
    )
    return code


@command(usage, "report", "usage")
def show_bill(
    console: Console,
    path: o.Topology,
    period: Period = None,
    by: Grouping = "department",
    output: ReportFiles = None,
) -> int:
    from commands.usage.bill import build_bill_view
    from commands.usage.output import publish_view
    from operations.usage.bill import compute_fullest_bill
    from operations.usage.copies import UsageCopies
    from topology.derived.prices import get_billing_zone
    from topology.load import load_cloud

    csv, html = select_outputs(output or (), ".csv", ".html")
    cloud = load_cloud(path)
    now = datetime.now(get_billing_zone(cloud))
    with UsageCopies(cloud.name, console.note).open_all() as stores:
        bill = compute_fullest_bill(cloud, stores, f"{now:%Y-%m}" if period is None else period, int(now.timestamp()))
    return publish_view(console, cloud, build_bill_view(bill, by), csv, html)


@command(usage, "plan", "usage")
def show_demand_plan(
    console: Console,
    path: o.Topology,
    year: Year = None,
    output: ReportFiles = None,
) -> int:
    from commands.usage.output import publish_view
    from commands.usage.plan import build_plan_view
    from topology.derived.prices import get_billing_zone
    from topology.load import load_cloud

    csv, html = select_outputs(output or (), ".csv", ".html")
    cloud = load_cloud(path)
    return publish_view(
        console, cloud, build_plan_view(cloud, year or datetime.now(get_billing_zone(cloud)).year), csv, html
    )


@command(usage, "advise", "usage")
def show_advice(
    console: Console,
    path: o.Topology,
    days: Days = 35,
    min_hours: MinHours = 168,
    output: ReportFiles = None,
) -> int:
    from commands.usage.advice import build_advice_view
    from commands.usage.output import publish_view
    from operations.usage.advice import advise_sizes
    from operations.usage.copies import UsageCopies
    from topology.derived.prices import get_billing_zone
    from topology.editing.resize import build_resize_patch, find_patch_root
    from topology.load import load_cloud

    csv, html, patch = select_outputs(output or (), ".csv", ".html", ".patch")
    cloud = load_cloud(path)
    with UsageCopies(cloud.name, console.note).open_all() as stores:
        advice = advise_sizes(cloud, stores[0], datetime.now(get_billing_zone(cloud)), days, min_hours)
    if patch:
        sizes = {one.path: one.advised for one in advice if one.advised and one.verdict == "shrink"}
        patch.write_bytes(build_resize_patch(path, sizes))
        line = shlex.join(["git", "-C", str(find_patch_root(path)), "apply", str(patch.absolute())])
        apply = Text(
            f"to apply the advice, run `{line}`, then validate and deploy", f"采纳建议：执行 `{line}`，然后校验并部署"
        )
        console.note(
            apply if sizes else Text(f"nothing can shrink, so {patch} is empty", f"没有可缩小的服务器，{patch} 为空")
        )
    return publish_view(console, cloud, build_advice_view(advice, min_hours), csv, html)
