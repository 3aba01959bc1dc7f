"""Typer definitions of the `govcloud report` commands."""

from commands import options as o
from commands.registration import command, create_group
from govcloud.console import Console

report = create_group("report")


@command(report, "show", "report")
def report_show(console: Console, run: o.RunName, html: o.HtmlFile = None) -> int:
    from commands.drill import reports as c

    return c.show_report(console, run, html)


@command(report, "metrics", "report")
def report_metrics(console: Console, path: o.Topology) -> None:
    from commands.drill import reports as c

    c.print_metrics(console, path)


@command(report, "verify", "report")
def report_verify(
    console: Console,
    path: o.Evidence,
    head: o.HeadFile = None,
    head_from: o.HeadFrom = None,
    supervisor: o.SupervisorKey = None,
) -> int:
    from commands.drill import reports as c

    return c.verify_evidence(console, path, head, head_from, supervisor)
