"""Typer definitions of the `govcloud drill` commands."""

from __future__ import annotations

from pathlib import Path

from commands import options as o
from commands.frame import command, group
from govcloud.console import Voice

drill = group("drill")


@command(drill, "list", "drill")
def drill_list(voice: Voice, path: o.MaybeTopology = None) -> int:
    from commands import drills as c

    return c.listing(voice, path)


@command(drill, "show", "drill")
def drill_show(voice: Voice, scenario: o.ScenarioName) -> int:
    from commands import drills as c

    return c.show(voice, scenario)


@command(drill, "plan", "drill")
def drill_plan(
    voice: Voice,
    path: o.Topology,
    scenario: o.ScenarioOrDrill,
    level: o.DrillLevel = None,
    site: o.OneSite = "",
    link: o.OneLink = "",
    carrier: o.OneCarrier = "",
    feed: o.OneFeed = "",
    host: o.OneServer = "",
    service: o.OneService = "",
) -> int:
    from commands import drills as c
    from dr_drills.drills.planning import Asked, declared

    named = {"site": site, "link": link, "carrier": carrier, "feed": feed, "host": host, "service": service}
    scenario, chosen, named = declared(path, scenario, level, named)
    return c.plan(voice, path, scenario, Asked(chosen, named))


@command(drill, "run", "drill")
def drill_run(
    voice: Voice,
    path: o.Topology,
    scenario: o.ScenarioOrDrill,
    level: o.DrillLevel = None,
    site: o.OneSite = "",
    link: o.OneLink = "",
    carrier: o.OneCarrier = "",
    feed: o.OneFeed = "",
    host: o.OneServer = "",
    service: o.OneService = "",
    approval: o.ApprovalFile = None,
    allow_data_loss: o.MayLose = False,
    plan: o.PlanDigest = "",
    window: o.Window = "",
    vouched: o.SeenOff = [],
) -> int:
    from commands import drills as c
    from dr_drills.drills.planning import Asked, declared

    named = {"site": site, "link": link, "carrier": carrier, "feed": feed, "host": host, "service": service}
    scenario, chosen, named = declared(path, scenario, level, named)
    return c.run(
        voice, path, scenario, Asked(chosen, named, approval, allow_data_loss, plan, window, vouched=tuple(vouched))
    )


@command(drill, "approve", "drill")
def drill_approve(
    voice: Voice,
    path: o.Topology,
    plan: o.ApprovedPlan,
    who: o.ApproverName,
    key: o.ApproverKey,
    to: o.ApprovalTo = None,
) -> int:
    from commands import drills as c

    return c.approve(voice, path, plan, who, key, to)


@command(drill, "vouch", "drill")
def drill_vouch(
    voice: Voice,
    path: o.Topology,
    site: o.VouchedSite,
    who: o.ApproverName,
    key: o.ApproverKey,
    to: o.ApprovalTo = None,
) -> int:
    from commands import drills as c

    return c.vouch(voice, path, site, who, key, to)


@command(drill, "resume", "drill")
def drill_resume(
    voice: Voice,
    path: o.Topology,
    run: o.DrillRun = "",
    approval: o.ApprovalFile = None,
    plan: o.PlanDigest = "",
    break_glass: o.BreakGlass = False,
    signed: o.SignedBy = [],
    vouched: o.SeenOff = [],
) -> int:
    from commands import drills as c
    from dr_drills.drills.planning import Asked

    asked = Asked(approval=approval, plan=plan, break_glass=break_glass, signed=tuple(signed), vouched=tuple(vouched))
    return c.resume(voice, path, run, asked)


@command(drill, "heal", "drill")
def drill_heal(voice: Voice, path: o.Topology, run: o.DrillRun = "") -> int:
    from commands import drills as c

    return c.heal(voice, path, run)


@command(drill, "history", "drill")
def drill_history(voice: Voice, path: o.Topology) -> int:
    from commands import drills as c

    return c.history(voice, path)


@command(drill, "schedule", "drill")
def drill_schedule(voice: Voice, path: o.Topology, to: o.TimerFolder = Path("timers")) -> int:
    from commands import drill_timers as c

    return c.schedule(voice, path, to)
