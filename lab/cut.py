"""Injects and heals network faults: cuts off or slows down sites, links, carriers and hosts. All are idempotent."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, replace

from govcloud.errors import WrongUsage
from govcloud.interrupts import act_or_undo
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from lab.hosts.lookup import find_machine
from lab.layout import LabLayout
from lab.up import lab_not_running_error, load_sites
from lab.wan.faults import FaultTargetKind, NetworkFault, add_faults, remove_faults
from lab.wan.reconcile import read_faults, read_wiring, reconcile_wan
from lab.wan.wiring import Wiring
from topology.language.labels import TARGETS
from topology.model import Cloud

TARGET_KIND_NAMES = {kind: Text(kind, TARGETS[kind].zh) for kind in ("site", "link", "carrier", "host")}
"""Display names of the kinds of fault target; each English name is also the name of a command-line option."""


@dataclass(frozen=True)
class NetworkTargets:
    """The targets of a network fault, by topology or Nova name; an ambiguous host name is written `site/host`."""

    sites: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    carriers: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.sites or self.links or self.carriers or self.hosts)


@dataclass(frozen=True)
class LinkDegradation:
    """Degradation of a link: added one-way latency, packet loss (0 to 1) and a bandwidth limit."""

    latency_ms: float = 0.0
    loss: float = 0.0
    bandwidth_mbps: float | None = None


def cut_targets(cloud: Cloud, layout: LabLayout, targets: NetworkTargets) -> tuple[NetworkFault, ...]:
    """Drop all network traffic of the given sites, links, carriers or hosts, and return all active faults.

    A site that is cut off loses its WAN links, operator access and API access, but keeps running internally.
    """
    return _inject(cloud, layout, targets, lambda fault: fault)


def slow_targets(
    cloud: Cloud, layout: LabLayout, targets: NetworkTargets, degradation: LinkDegradation
) -> tuple[NetworkFault, ...]:
    """Slow down the targets' links and return all active faults; raise WrongUsage if a target is a host."""
    if targets.hosts:
        raise WrongUsage(
            Text("a single host cannot be slowed down", "不能对单台主机减速"),
            code="lab-slow-host-unsupported",
            where=targets.hosts[0],
            fix=Text(
                "slow down the host's site or a link instead, or cut off the host",
                "请改为对该主机所在站点或某条线路减速，或切断该主机",
            ),
        )
    if degradation == LinkDegradation():
        raise WrongUsage(
            Text("no latency, packet loss or bandwidth limit was given", "未指定时延、丢包率或带宽上限"),
            code="lab-slowdown-missing",
            fix=Text("add --latency, --loss or --bandwidth", "请加上 --latency、--loss 或 --bandwidth"),
        )
    return _inject(
        cloud,
        layout,
        targets,
        lambda fault: replace(
            fault,
            act="slow",
            latency_ms=degradation.latency_ms,
            loss=degradation.loss,
            bandwidth_mbps=degradation.bandwidth_mbps,
        ),
    )


def heal_targets(cloud: Cloud, layout: LabLayout, targets: NetworkTargets) -> tuple[NetworkFault, ...]:
    """Heal the faults at the targets, or all faults if no target is given; return the faults that remain active."""
    wiring = load_wiring(layout)
    known = read_faults(layout.run)
    gone = {fault.target for fault in known}
    if targets:
        gone = {fault.target for fault in _resolve_targets(cloud, layout, wiring, targets, known)}
    remaining = remove_faults(known, gone)
    reconcile_wan(wiring, faults=remaining)
    return remaining


def _inject(
    cloud: Cloud, layout: LabLayout, targets: NetworkTargets, shape: Callable[[NetworkFault], NetworkFault]
) -> tuple[NetworkFault, ...]:
    wiring = load_wiring(layout)
    if not targets:
        names = ", ".join(f"--{kind}" for kind in TARGET_KIND_NAMES)
        raise WrongUsage(
            Text("no site, link, carrier or host was given as the target", "未指定目标站点、线路、运营商或主机"),
            code="lab-target-missing",
            fix=Text(f"add one of these options: {names}", f"请加上以下选项之一：{names}"),
        )
    known = read_faults(layout.run)
    faults = add_faults(known, map(shape, _resolve_targets(cloud, layout, wiring, targets, ())))
    act_or_undo(lambda: reconcile_wan(wiring, faults=faults), lambda _: reconcile_wan(wiring, faults=known))
    return faults


def load_wiring(layout: LabLayout) -> Wiring:
    """Return the lab's network wiring; raise OutsideFailed if the lab is not running."""
    try:
        return read_wiring(layout.run)
    except FileNotFoundError:
        raise lab_not_running_error(layout) from None


def _resolve_targets(
    cloud: Cloud, layout: LabLayout, wiring: Wiring, targets: NetworkTargets, known: Collection[NetworkFault]
) -> Iterator[NetworkFault]:
    """Yield a fault that cuts off each target; raise WrongUsage, listing the valid names, for an unknown target."""
    carriers = dict.fromkeys(line.carrier for line in wiring.links.values())
    named: tuple[tuple[FaultTargetKind, tuple[str, ...], Collection[str]], ...] = (
        ("site", targets.sites, wiring.nodes),
        ("link", targets.links, wiring.links),
        ("carrier", targets.carriers, carriers),
    )
    for kind, names, valid_names in named:
        for name in names:
            if name not in valid_names:
                raise unknown_target_error(kind, name, valid_names)
            yield NetworkFault("cut", kind, name)
    yield from (_resolve_host(cloud, layout, name, known) for name in targets.hosts)


def _resolve_host(cloud: Cloud, layout: LabLayout, name: str, known: Collection[NetworkFault]) -> NetworkFault:
    """Return the fault that cuts off a host.

    If such a fault is already active, it is returned even if the host has been deleted since. Otherwise it is new.
    """
    site, _, short = name.rpartition("/")
    held = [fault for fault in known if fault.kind == "host" and fault.name == short and site in {"", fault.site}]
    if len(held) == 1:
        return held[0]
    sites = load_sites(cloud, layout)
    machine = find_machine(sites, name)
    where = next(site.name for site in sites if site.namespace == machine.site)
    return NetworkFault("cut", "host", machine.spec.name, where, tuple(card.tap for card in machine.spec.cards))


def unknown_target_error(kind: FaultTargetKind, name: str, valid_names: Collection[str]) -> WrongUsage:
    """Return the error for an unknown target name, listing the valid names."""
    word, names = TARGET_KIND_NAMES[kind], abbreviate_names(valid_names, MAX_CHOICES)
    return WrongUsage(
        Text(f"there is no {word.en} named {name}", f"没有名为 {name} 的{word.zh}"),
        code="lab-target-unknown",
        fix=Text(f"choose one of: {names.en}", f"可选：{names.zh}")
        if valid_names
        else Text("the lab has no target of this kind", "实验环境中没有此类目标"),
    )
