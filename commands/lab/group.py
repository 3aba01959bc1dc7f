"""Typer definitions of the `govcloud lab` commands."""

from __future__ import annotations

from commands import options as o
from commands.lab import options as lab_options
from commands.registration import command, create_group
from govcloud.console import Console

lab = create_group("lab")


@command(lab, "check", "lab")
def lab_check(console: Console, path: o.MaybeTopology = None) -> int:
    from commands.lab import sites as c

    return c.check_lab(console, path)


@command(lab, "up", "lab")
def lab_up(console: Console, path: o.Topology, boot: lab_options.MaybeBoot = None) -> int:
    from commands.lab import sites as c

    return c.start_lab(console, path, boot)


@command(lab, "down", "lab")
def lab_down(console: Console, path: o.Topology, keep: lab_options.KeepDatabases = False) -> int:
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
    site: lab_options.FaultSites = [],
    link: lab_options.FaultLinks = [],
    carrier: lab_options.FaultCarriers = [],
    host: lab_options.FaultHosts = [],
) -> int:
    from commands.lab import faults as c

    return c.cut_network(console, path, c.build_targets(site, link, carrier, host))


@command(lab, "slow", "lab")
def lab_slow(
    console: Console,
    path: o.Topology,
    site: lab_options.FaultSites = [],
    link: lab_options.FaultLinks = [],
    carrier: lab_options.FaultCarriers = [],
    latency: lab_options.AddedLatency = 0.0,
    loss: lab_options.PacketLoss = 0.0,
    bandwidth: lab_options.BandwidthLimit = None,
) -> int:
    from commands.lab import faults as c

    return c.degrade_links(
        console, path, c.build_targets(site, link, carrier, []), c.build_degradation(latency, loss, bandwidth)
    )


@command(lab, "heal", "lab")
def lab_heal(
    console: Console,
    path: o.Topology,
    site: lab_options.FaultSites = [],
    link: lab_options.FaultLinks = [],
    carrier: lab_options.FaultCarriers = [],
    host: lab_options.FaultHosts = [],
) -> int:
    from commands.lab import faults as c

    return c.heal_network(console, path, c.build_targets(site, link, carrier, host))


@command(lab, "power", "lab")
def lab_power(
    console: Console,
    action: lab_options.OffOrOn,
    path: o.Topology,
    site: lab_options.FaultSites = [],
    feed: lab_options.FaultFeeds = [],
    host: lab_options.FaultHosts = [],
) -> int:
    from commands.lab import power as c

    switch = c.power_off if action == "off" else c.power_on
    return switch(console, path, c.build_targets(site, feed, host))


@command(lab, "shell", "lab")
def lab_shell(
    console: Console, path: o.Topology, name: lab_options.HostOrSite, words: lab_options.ShellCommand = []
) -> int:
    from commands.lab import power as c

    return c.exec_shell(console, path, name, words)
