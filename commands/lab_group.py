"""Typer definitions of the `govcloud lab` commands."""

from __future__ import annotations

from commands import options as o
from commands.frame import command, group
from govcloud.console import Voice

lab = group("lab")


@command(lab, "check", "lab")
def lab_check(voice: Voice, path: o.MaybeTopology = None) -> int:
    from commands import lab as c

    return c.check(voice, path)


@command(lab, "up", "lab")
def lab_up(voice: Voice, path: o.Topology, boot: o.MaybeBoot = None) -> int:
    from commands import lab as c

    return c.up(voice, path, boot)


@command(lab, "down", "lab")
def lab_down(voice: Voice, path: o.Topology, keep: o.Keep = False) -> int:
    from commands import lab as c

    return c.down(voice, path, keep=keep)


@command(lab, "status", "lab")
def lab_status(voice: Voice, path: o.Topology) -> int:
    from commands import lab as c

    return c.status(voice, path)


@command(lab, "cut", "lab")
def lab_cut(
    voice: Voice,
    path: o.Topology,
    site: o.HitSites = [],
    link: o.HitLinks = [],
    carrier: o.HitCarriers = [],
    host: o.HitHosts = [],
) -> int:
    from commands import faults as c

    return c.cut(voice, path, c.targets(site, link, carrier, host))


@command(lab, "slow", "lab")
def lab_slow(
    voice: Voice,
    path: o.Topology,
    site: o.HitSites = [],
    link: o.HitLinks = [],
    carrier: o.HitCarriers = [],
    latency: o.AddedLatency = 0.0,
    loss: o.Loss = 0.0,
    bandwidth: o.Ceiling = None,
) -> int:
    from commands import faults as c

    return c.slow(voice, path, c.targets(site, link, carrier, []), c.slowness(latency, loss, bandwidth))


@command(lab, "heal", "lab")
def lab_heal(
    voice: Voice,
    path: o.Topology,
    site: o.HitSites = [],
    link: o.HitLinks = [],
    carrier: o.HitCarriers = [],
    host: o.HitHosts = [],
) -> int:
    from commands import faults as c

    return c.heal(voice, path, c.targets(site, link, carrier, host))


@command(lab, "power", "lab")
def lab_power(
    voice: Voice,
    action: o.OffOrOn,
    path: o.Topology,
    site: o.HitSites = [],
    feed: o.HitFeeds = [],
    host: o.HitHosts = [],
) -> int:
    from commands import power as c

    switch = c.off if action == "off" else c.on
    return switch(voice, path, c.targets(site, feed, host))


@command(lab, "shell", "lab")
def lab_shell(voice: Voice, path: o.Topology, name: o.Somewhere, words: o.Words = []) -> int:
    from commands import power as c

    return c.shell(voice, path, name, words)
