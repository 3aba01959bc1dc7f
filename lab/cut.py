"""Injects and heals network faults: cuts off or slows down sites, links, carriers and hosts. All are idempotent."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace

from govcloud.errors import WrongUsage
from govcloud.interrupts import act_or_undo
from govcloud.text import Text
from lab.hosts.roster import find
from lab.place import Place
from lab.up import known_sites, not_up
from lab.wan.faults import Fault, Kind, healed, injected
from lab.wan.settle import read_faults, read_wiring, settle
from lab.wan.wiring import Wiring
from topology.language.labels import TARGETS
from topology.model import Cloud

KINDS = {kind: Text(kind, TARGETS[kind].zh) for kind in ("site", "link", "carrier", "host")}
"""Display names of the target kinds; the English ones equal the command-line options."""


@dataclass(frozen=True)
class Targets:
    """The targets of a network fault, by topology or Nova name; an ambiguous host name is written `site/host`."""

    sites: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    carriers: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.sites or self.links or self.carriers or self.hosts)


@dataclass(frozen=True)
class Slowness:
    """Degradation of a link: added one-way latency, packet loss (0 to 1) and a bandwidth limit."""

    latency_ms: float = 0.0
    loss: float = 0.0
    bandwidth_mbps: float | None = None


def cut(cloud: Cloud, place: Place, targets: Targets) -> tuple[Fault, ...]:
    """Drop all traffic at the targets and return all active faults.

    A site that is cut off loses its WAN links, operator access and API access, but keeps running internally.
    """
    return _inject(cloud, place, targets, lambda fault: fault)


def slow(cloud: Cloud, place: Place, targets: Targets, slowness: Slowness) -> tuple[Fault, ...]:
    """Slow down the targets' links and return all active faults; raise WrongUsage if a target is a host."""
    if targets.hosts:
        raise WrongUsage(
            Text("a single host cannot be slowed down", "不能对单台主机减速"),
            code="lab-slow-host-unsupported",
            where=targets.hosts[0],
            fix=Text("slow down its site or a link, or cut off the host", "请减速其站点或线路，或切断该主机"),
        )
    if slowness == Slowness():
        raise WrongUsage(
            Text("no latency, packet loss or bandwidth limit was given", "未指定时延、丢包率或带宽上限"),
            code="lab-slowdown-missing",
            fix=Text("add --latency, --loss or --bandwidth", "请加上 --latency、--loss 或 --bandwidth"),
        )
    return _inject(
        cloud,
        place,
        targets,
        lambda fault: replace(
            fault,
            act="slow",
            latency_ms=slowness.latency_ms,
            loss=slowness.loss,
            bandwidth_mbps=slowness.bandwidth_mbps,
        ),
    )


def heal(cloud: Cloud, place: Place, targets: Targets) -> tuple[Fault, ...]:
    """Heal the faults at the targets, or all faults if no target is given; return the faults that remain active."""
    wiring = wiring_of(place)
    known = read_faults(place.run)
    gone = {fault.target for fault in known}
    if targets:
        gone = {fault.target for fault in _find(cloud, place, wiring, targets, known)}
    left = healed(known, gone)
    settle(wiring, faults=left)
    return left


def _inject(cloud: Cloud, place: Place, targets: Targets, shape: Callable[[Fault], Fault]) -> tuple[Fault, ...]:
    wiring = wiring_of(place)
    if not targets:
        names = ", ".join(f"--{kind}" for kind in KINDS)
        raise WrongUsage(
            Text("no target was given", "未指定目标"),
            code="lab-target-missing",
            fix=Text(f"add one of {names}", f"请加上 {names} 之一"),
        )
    known = read_faults(place.run)
    faults = injected(known, map(shape, _find(cloud, place, wiring, targets, ())))
    act_or_undo(lambda: settle(wiring, faults=faults), lambda _: settle(wiring, faults=known))
    return faults


def wiring_of(place: Place) -> Wiring:
    """Return the lab's network wiring; raise OutsideFailed if the lab is not running."""
    try:
        return read_wiring(place.run)
    except FileNotFoundError:
        raise not_up(place) from None


def _find(cloud: Cloud, place: Place, wiring: Wiring, targets: Targets, known: Collection[Fault]) -> Iterator[Fault]:
    """Yield a cut fault for each target; raise WrongUsage, listing the valid names, for an unknown target."""
    carriers = dict.fromkeys(line.carrier for line in wiring.lines.values())
    named: tuple[tuple[Kind, tuple[str, ...], Collection[str]], ...] = (
        ("site", targets.sites, wiring.nodes),
        ("link", targets.links, wiring.lines),
        ("carrier", targets.carriers, carriers),
    )
    for kind, names, there in named:
        for name in names:
            if name not in there:
                raise unknown_name(kind, name, there)
            yield Fault("cut", kind, name)
    yield from (_host(cloud, place, name, known) for name in targets.hosts)


def _host(cloud: Cloud, place: Place, name: str, known: Collection[Fault]) -> Fault:
    """Return the host's active cut fault, even if the host has been deleted since, or else a new cut fault."""
    site, _, short = name.rpartition("/")
    held = [fault for fault in known if fault.kind == "host" and fault.name == short and site in {"", fault.site}]
    if len(held) == 1:
        return held[0]
    sites = known_sites(cloud, place)
    machine = find(sites, name)
    where = next(site.name for site in sites if site.namespace == machine.site)
    return Fault("cut", "host", machine.spec.name, where, tuple(card.tap for card in machine.spec.cards))


def unknown_name(kind: Kind, name: str, there: Collection[str]) -> WrongUsage:
    """Return the error for an unknown target name, listing the valid names."""
    word, names = KINDS[kind], ", ".join(there)
    return WrongUsage(
        Text(f"there is no {word.en} named {name}", f"没有名为 {name} 的{word.zh}"),
        code="lab-target-unknown",
        fix=Text(f"choose one of: {names}", f"可选：{names}")
        if names
        else Text("the lab has no target of this kind", "实验环境中没有此类目标"),
    )
