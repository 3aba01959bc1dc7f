"""Checks of a site's networks: the external one, and whether names and addresses are free."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from ipaddress import IPv4Network

from govcloud.text import Text
from health.preflight.check import Check, Remark, failed, passed, unknown
from health.preflight.facts import Facts, Network, Subnet, Taken, Trial, known
from health.preflight.needs import Edge, Needs, trial_name
from stacks.rollout.owners import owner

MOST_NAMED = 5
PROVIDER = Text("the provider's external network", "服务商的外部网络")


def is_ours(cloud: str, mark: str) -> bool:
    """Return whether an object's description says that it belongs to this cloud, or to a trial of it."""
    return owner(mark).partition(".")[0] in {cloud, trial_name(cloud)}


def _external(needs: Needs, facts: Facts) -> Iterator[Remark]:
    for edge in needs.edges:
        yield from _existing(needs, edge, facts) if edge.given.network else _made(needs, edge, facts)


def _existing(needs: Needs, edge: Edge, facts: Facts) -> Iterator[Remark]:
    key, wanted = f"{needs.key}.external.{edge.zone}", edge.given.network or ""
    named = [net for net in known(facts.networks) if wanted in {net.id, net.name}]
    found = [net for net in named if net.external]
    if not named:
        yield _absent(key, wanted, [net.name for net in known(facts.networks) if net.external], _request(edge))
    elif not found:
        ask = f"openstack network set --external {named[0].id}"
        there = Text(f"the network {wanted} is not external", f"网络 {wanted} 不是外部网络")
        yield failed(there, PROVIDER, Text(ask, ask))
    elif len(found) > 1:
        ids = ", ".join(net.id for net in found)
        there = Text(
            f"{len(found)} external networks are called {wanted}", f"有 {len(found)} 个名为 {wanted} 的外部网络"
        )
        fix = Text(f"{key}.network: one of {ids}", f"{key}.network：{ids} 之一")
        yield failed(there, Text("one of them", "其中一个"), fix=fix)
    else:
        yield from _kind(key, edge, found[0])
        yield from _range(key, edge, found[0], facts)


def _absent(key: str, wanted: str, externals: list[str], ask: Text) -> Remark:
    there = Text(f"there is no network {wanted}", f"没有网络 {wanted}")
    if externals:
        has = ", ".join(externals)
        there = Text(f"{there.en}; the external ones are {has}", f"{there.zh}；现有外部网络：{has}")
    fix = f"{key}: {{network: {externals[0] if externals else 'NAME'}}}"
    return failed(there, PROVIDER, ask, Text(fix, fix))


def _request(edge: Edge) -> Text:
    """Return what to ask the network team for where there is no external network to use."""
    return Text(
        f"an external network with a gateway and {edge.addresses} or more free addresses",
        f"一个带网关、至少有 {edge.addresses} 个可用地址的外部网络",
    )


def _kind(key: str, edge: Edge, found: Network) -> Iterator[Remark]:
    """Compare what the topology says of the network itself; what it leaves out is not asked for."""
    said = edge.given.model_fields_set
    rows = (("type", edge.given.type, found.kind), ("physical_network", edge.given.physical_network, found.physical))
    for name, declared, there in rows:
        if name in said and there and declared != there:
            yield _differs(key, name, declared, there)
    if edge.given.segment and found.segment and edge.given.segment != found.segment:
        yield _differs(key, "segment", str(edge.given.segment), str(found.segment))


def _differs(key: str, name: str, declared: str, there: str) -> Remark:
    return failed(
        Text(f"the {name} of the external network is {there}", f"外部网络的 {name} 为 {there}"),
        Text(f"{declared}, as the topology says", f"拓扑中写明的 {declared}"),
        fix=Text(f"{key}.{name}: {there}", f"{key}.{name}: {there}"),
    )


def _range(key: str, edge: Edge, network: Network, facts: Facts) -> Iterator[Remark]:
    subnets = [subnet for subnet in known(facts.subnets) if subnet.network == network.id]
    if not subnets:
        there = Text(f"the network {network.name} has no IPv4 subnet", f"网络 {network.name} 没有 IPv4 子网")
        yield failed(there, Text("the provider's range", "服务商的网段"), _request(edge))
        return
    fits = next((subnet for subnet in subnets if subnet.cidr == edge.given.cidr), None)
    if edge.given.cidr and not fits:
        yield _differs(key, "cidr", str(edge.given.cidr), ", ".join(str(subnet.cidr) for subnet in subnets))
    used = fits or subnets[0]
    if used.gateway is None:
        there = Text(f"the subnet {used.cidr} has no gateway", f"子网 {used.cidr} 没有网关")
        yield failed(
            there, Text("the address of the provider's router", "服务商路由器的地址"), Text("set it", "请设置网关")
        )
    elif edge.given.gateway and edge.given.gateway != used.gateway:
        yield _differs(key, "gateway", str(edge.given.gateway), str(used.gateway))
    yield _pool(edge, network, subnets, facts)


def _pool(edge: Edge, network: Network, subnets: list[Subnet], facts: Facts) -> Remark:
    size = sum(int(last) - int(first) + 1 for subnet in subnets for first, last in subnet.pools)
    free = max(0, size - known(facts.addresses).get(network.id, 0))
    there = Text(
        f"{network.name}: {free} of {size} addresses are free", f"{network.name}：{size} 个地址中有 {free} 个可用"
    )
    if free >= edge.addresses:
        return passed(there)
    needed = Text(
        f"{edge.addresses}: one for each router of a department, and the floating ones",
        f"{edge.addresses} 个：每个部门路由器一个，加上浮动地址",
    )
    return failed(there, needed, Text("a larger allocation pool", "请扩大地址池"))


def _made(needs: Needs, edge: Edge, facts: Facts) -> Iterator[Remark]:
    """Judge whether an external network can be made on a physical network."""
    key, physical = f"{needs.key}.external.{edge.zone}", edge.given.physical_network
    on_it = [net for net in known(facts.networks) if net.physical == physical and not _own(needs, edge, net)]
    clash = next((net for net in on_it if net.kind == edge.given.type and net.segment == edge.segment), None)
    there = next((net.name for net in known(facts.networks) if net.external and not _own(needs, edge, net)), "NAME")
    use = Text(f"{key}: {{network: {there}}}, one that exists", f"{key}: {{network: {there}}}，使用已有的网络")
    if clash:
        place = physical if edge.segment is None else f"{physical}, VLAN {edge.segment},"
        yield failed(
            Text(f"{place} is taken by the network {clash.name}", f"{place} 已被网络 {clash.name} 占用"),
            Text("a free one for an external network", "可用于新建外部网络的物理网络"),
            _request(edge),
            Text(f"{key}: {{network: {clash.name}}}", f"{key}: {{network: {clash.name}}}") if clash.external else use,
        )
        return
    yield from _offered(edge, on_it, facts, use)


def _own(needs: Needs, edge: Edge, net: Network) -> bool:
    """Tell the network of an interrupted deployment from those of others."""
    begun = all(shard.kind != "foundation" for shard in needs.fresh)
    return is_ours(needs.cloud.name, net.mark) or (begun and net.name == edge.name)


def _offered(edge: Edge, on_it: list[Network], facts: Facts, use: Text) -> Iterator[Remark]:
    """Judge whether Neutron knows the physical network, and makes such networks on it."""
    name, found = edge.given.physical_network, known(facts.physical)
    if any(net.kind == edge.given.type for net in on_it):
        yield passed(Text(f"{name} carries {edge.given.type} networks", f"{name} 上已有 {edge.given.type} 网络"))
    elif edge.segment and name in found.vlans:
        if not any(first <= edge.segment <= last for first, last in found.vlans[name]):
            ranges = ", ".join(f"{first} to {last}" for first, last in found.vlans[name])
            yield failed(
                Text(f"{name} offers the VLANs {ranges}", f"{name} 提供的 VLAN 为 {ranges}"),
                Text(f"VLAN {edge.segment}", f"VLAN {edge.segment}"),
                fix=Text(f"{use.en}; or a `segment` of those", f"{use.zh}；或将 `segment` 设为其中之一"),
            )
    elif found.names and name not in found.names:
        there = ", ".join(sorted(found.names))
        yield failed(
            Text(f"there is no physical network {name}; there are {there}", f"没有物理网络 {name}；现有 {there}"),
            Text("one that an external network can be made on", "可用于新建外部网络的物理网络"),
            _request(edge),
            use,
        )
    elif isinstance(facts.trial, Trial):
        yield passed(Text(f"the trial made one on {name}", f"试建时已在 {name} 上新建"))
    else:
        yield unknown(
            Text(
                f"Neutron does not tell whether it makes {edge.given.type} networks on {name}",
                f"Neutron 未说明能否在 {name} 上新建 {edge.given.type} 网络",
            ),
            Text("a physical network for an external network", "可用于新建外部网络的物理网络"),
            Text(
                f"does ml2_conf.ini allow {edge.given.type} networks on {name}? `--try` finds out",
                f"ml2_conf.ini 是否允许在 {name} 上新建 {edge.given.type} 网络？`--try` 可验证",
            ),
            use,
        )


def _free(needs: Needs, facts: Facts) -> Iterator[Remark]:
    wanted = {(name.kind, name.name) for name in needs.names}
    taken = [one for one in known(facts.taken) if (one.kind, one.name) in wanted]
    own = [one for one in taken if is_ours(needs.cloud.name, one.mark)]
    if own:
        yield _stands(needs.cloud.name, own)
    for kind in dict.fromkeys(one.kind for one in taken):
        names = [one.name for one in taken if one.kind == kind and one not in own]
        if names:
            yield _held(kind, names)
    yield from _overlaps(needs, facts)


def _stands(cloud: str, own: list[Taken]) -> Remark:
    """Return what to say of objects that are the cloud's, where this machine knows of none."""
    some = _some([one.name for one in own])
    return failed(
        Text(f"built already, this machine has no state of it: {some}", f"已经建成，本机没有其状态：{some}"),
        Text(f"the state of {cloud}, or free names", f"{cloud} 的状态，或未被占用的名称"),
        fix=Text(
            "set GOVCLOUD_HOME to the state of the machine that built it, or use `govcloud state recover`",
            "请将 GOVCLOUD_HOME 指向建设它的机器上的状态，或执行 `govcloud state recover`",
        ),
    )


def _held(kind: str, names: list[str]) -> Remark:
    some = _some(names)
    return failed(
        Text(f"names that others have already: {kind} {some}", f"已被他人占用的名称：{kind} {some}"),
        Text("free names: these were not made for this cloud", "未被占用的名称：它们不属于本云"),
        Text("rename or delete them if nobody needs them", "若无人使用，请改名或删除"),
        Text(f"other names for {some}", f"请更换名称：{some}"),
    )


def _some(names: list[str]) -> str:
    return ", ".join(names[:MOST_NAMED]) + (" ..." if len(names) > MOST_NAMED else "")


def _overlaps(needs: Needs, facts: Facts) -> Iterator[Remark]:
    """Yield subnets that are reached by their own addresses and overlap with ours, each once."""
    edges = tuple(edge.cidr for edge in needs.edges if edge.cidr and not edge.given.network)
    for subnet in known(facts.subnets):
        if not subnet.plain or is_ours(needs.cloud.name, subnet.mark):
            continue
        hit: IPv4Network | None = next((net for net in (*needs.ranges, *edges) if net.overlaps(subnet.cidr)), None)
        if hit:
            yield failed(
                Text(
                    f"{subnet.cidr} is in use by the subnet {subnet.name}", f"{subnet.cidr} 已被子网 {subnet.name} 使用"
                ),
                Text(f"{hit}, which the address plan gives to this site", f"地址规划分配给本中心的 {hit}"),
                fix=Text("zones.*.cidr: a range that nobody uses", "zones.*.cidr：改用未被使用的网段"),
            )


NAMES_CHECK = Check(
    "P05",
    Text("names and addresses", "名称与地址"),
    Text(
        "Projects, groups, users and flavors of the cloud's names, and the ranges of its zones, are free.",
        "本云所用的项目、组、用户、规格名称以及各网络区的网段均未被占用。",
    ),
    _free,
    reads=("taken", "subnets"),
    applies=lambda needs: bool(needs.fresh),
)
RANGES_CHECK = replace(NAMES_CHECK, judge=_overlaps, reads=("subnets",), applies=lambda needs: bool(needs.edges))
"""What of it is quick: a deployment leaves out whose names are taken, and builds the rest."""
NETWORK_CHECKS = (
    Check(
        "P04",
        Text("external network", "外部网络"),
        Text(
            "An external network with a gateway, with an address for each router of a department and each floating"
            " address; or a physical network and a free VLAN to make one on.",
            "一个带网关的外部网络，地址数不少于部门路由器与浮动地址之和；或可新建外部网络的物理网络及空闲 VLAN。",
        ),
        _external,
        reads=("networks", "subnets", "addresses", "physical"),
        applies=lambda needs: bool(needs.edges),
        quick=True,
    ),
    NAMES_CHECK,
)
