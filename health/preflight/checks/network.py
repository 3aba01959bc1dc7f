"""Preflight checks of a site's external network, and of conflicts with existing names and subnets."""

from collections.abc import Iterator
from dataclasses import replace
from ipaddress import IPv4Network

from govcloud.text import Text, abbreviate_names
from health.preflight.check import PreflightCheck, PreflightFinding, failed, passed, unknown
from health.preflight.facts import SiteFacts, SiteNetwork, SiteSubnet, TakenName, TrialResult, require_fact
from health.preflight.requirements import EdgeNetwork, SiteRequirements, trial_name
from stacks.rollout.owners import parse_owner

PROVIDER_NETWORK = Text("the provider's external network", "服务商的外部网络")


def belongs_to_cloud(cloud: str, mark: str) -> bool:
    """Return whether the ownership tag in an OpenStack object's description names this cloud.

    The temporary cloud that `preflight --try` deploys for this cloud also counts.
    """
    return parse_owner(mark).partition(".")[0] in {cloud, trial_name(cloud)}


def _check_external_networks(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    for edge in needs.edges:
        yield from (
            _check_existing_network(needs, edge, facts)
            if edge.given.network
            else _check_new_network(needs, edge, facts)
        )


def _check_existing_network(needs: SiteRequirements, edge: EdgeNetwork, facts: SiteFacts) -> Iterator[PreflightFinding]:
    key, name_or_id = f"{needs.key}.external.{edge.zone}", edge.given.network or ""
    named = [net for net in require_fact(facts.networks) if name_or_id in {net.id, net.name}]
    matches = [net for net in named if net.external]
    if not named:
        yield _missing_network_finding(
            key, name_or_id, [net.name for net in require_fact(facts.networks) if net.external], _network_request(edge)
        )
    elif not matches:
        site_request = f"openstack network set --external {named[0].id}"
        observed = Text(f"the network {name_or_id} is not external", f"网络 {name_or_id} 不是外部网络")
        yield failed(observed, PROVIDER_NETWORK, Text(site_request, site_request))
    elif len(matches) > 1:
        ids = ", ".join(net.id for net in matches)
        observed = Text(
            f"{len(matches)} external networks are named {name_or_id}",
            f"有 {len(matches)} 个名为 {name_or_id} 的外部网络",
        )
        fix = Text(f"{key}.network: one of {ids}", f"{key}.network：{ids} 之一")
        yield failed(
            observed, Text("a name or id that matches exactly one network", "仅对应一个网络的名称或 ID"), fix=fix
        )
    else:
        yield from _check_provider_settings(key, edge, matches[0])
        yield from _check_subnet(key, edge, matches[0], facts)


def _missing_network_finding(key: str, name_or_id: str, externals: list[str], site_request: Text) -> PreflightFinding:
    observed = Text(f"there is no network {name_or_id}", f"没有网络 {name_or_id}")
    if externals:
        has = ", ".join(externals)
        observed = Text(f"{observed.en}; existing external networks: {has}", f"{observed.zh}；现有外部网络：{has}")
    fix = f"{key}: {{network: {externals[0] if externals else 'NAME'}}}"
    return failed(observed, PROVIDER_NETWORK, site_request, Text(fix, fix))


def _network_request(edge: EdgeNetwork) -> Text:
    """Return the request to the site's network team for a usable external network."""
    return Text(
        f"an external network with a gateway and {edge.addresses} or more free addresses",
        f"一个带网关、至少有 {edge.addresses} 个可用地址的外部网络",
    )


def _check_provider_settings(key: str, edge: EdgeNetwork, network: SiteNetwork) -> Iterator[PreflightFinding]:
    """Compare an existing network's type, physical network and segment with those that the topology specifies."""
    declared_fields = edge.given.model_fields_set
    comparisons = (
        ("type", edge.given.type, network.kind),
        ("physical_network", edge.given.physical_network, network.physical),
    )
    for name, declared, observed in comparisons:
        if name in declared_fields and observed and declared != observed:
            yield _mismatch_finding(key, name, declared, observed)
    if edge.given.segment and network.segment and edge.given.segment != network.segment:
        yield _mismatch_finding(key, "segment", str(edge.given.segment), str(network.segment))


def _mismatch_finding(key: str, name: str, declared: str, observed: str) -> PreflightFinding:
    return failed(
        Text(f"the {name} of the external network is {observed}", f"外部网络的 {name} 为 {observed}"),
        Text(f"{declared}, as declared in the topology", f"拓扑中写明的 {declared}"),
        fix=Text(f"{key}.{name}: {observed}", f"{key}.{name}: {observed}"),
    )


def _check_subnet(key: str, edge: EdgeNetwork, network: SiteNetwork, facts: SiteFacts) -> Iterator[PreflightFinding]:
    subnets = [subnet for subnet in require_fact(facts.subnets) if subnet.network == network.id]
    if not subnets:
        observed = Text(f"the network {network.name} has no IPv4 subnet", f"网络 {network.name} 没有 IPv4 子网")
        yield failed(
            observed, Text("a subnet with the provider's address range", "服务商的网段"), _network_request(edge)
        )
        return
    fits = next((subnet for subnet in subnets if subnet.cidr == edge.given.cidr), None)
    if edge.given.cidr and not fits:
        yield _mismatch_finding(key, "cidr", str(edge.given.cidr), ", ".join(str(subnet.cidr) for subnet in subnets))
    used = fits or subnets[0]
    if used.gateway is None:
        observed = Text(f"the subnet {used.cidr} has no gateway", f"子网 {used.cidr} 没有网关")
        yield failed(
            observed,
            Text("the address of the provider's router", "服务商路由器的地址"),
            Text("set the subnet's gateway", "请设置网关"),
        )
    elif edge.given.gateway and edge.given.gateway != used.gateway:
        yield _mismatch_finding(key, "gateway", str(edge.given.gateway), str(used.gateway))
    yield _check_allocation_pool(edge, network, subnets, facts)


def _check_allocation_pool(
    edge: EdgeNetwork, network: SiteNetwork, subnets: list[SiteSubnet], facts: SiteFacts
) -> PreflightFinding:
    size = sum(int(last) - int(first) + 1 for subnet in subnets for first, last in subnet.pools)
    free = max(0, size - require_fact(facts.addresses).get(network.id, 0))
    observed = Text(
        f"{network.name}: {free} of {size} addresses are free", f"{network.name}：{size} 个地址中有 {free} 个可用"
    )
    if free >= edge.addresses:
        return passed(observed)
    needed = Text(
        f"{edge.addresses} addresses: one per department router, plus the floating IPs",
        f"{edge.addresses} 个：每个部门路由器一个，加上浮动地址",
    )
    return failed(observed, needed, Text("enlarge the allocation pool", "请扩大地址池"))


def _check_new_network(needs: SiteRequirements, edge: EdgeNetwork, facts: SiteFacts) -> Iterator[PreflightFinding]:
    """Check whether the external network can be created on its physical network."""
    key, physical = f"{needs.key}.external.{edge.zone}", edge.given.physical_network
    same_physical = [
        net
        for net in require_fact(facts.networks)
        if net.physical == physical and not _is_own_network(needs, edge, net)
    ]
    clash = next((net for net in same_physical if net.kind == edge.given.type and net.segment == edge.segment), None)
    observed = next(
        (net.name for net in require_fact(facts.networks) if net.external and not _is_own_network(needs, edge, net)),
        "NAME",
    )
    use_existing = Text(
        f"use an existing network with {key}: {{network: {observed}}}",
        f"{key}: {{network: {observed}}}，使用已有的网络",
    )
    if clash:
        host = physical if edge.segment is None else f"{physical}, VLAN {edge.segment},"
        yield failed(
            Text(f"{host} is already used by the network {clash.name}", f"{host} 已被网络 {clash.name} 占用"),
            Text("an unused physical network or VLAN for the external network", "可用于新建外部网络的物理网络"),
            _network_request(edge),
            Text(f"{key}: {{network: {clash.name}}}", f"{key}: {{network: {clash.name}}}")
            if clash.external
            else use_existing,
        )
        return
    yield from _check_physical_network(edge, same_physical, facts, use_existing)


def _is_own_network(needs: SiteRequirements, edge: EdgeNetwork, net: SiteNetwork) -> bool:
    """Return whether a network belongs to this cloud, for example from an interrupted deployment."""
    begun = all(shard.kind != "foundation" for shard in needs.fresh)
    return belongs_to_cloud(needs.cloud.name, net.mark) or (begun and net.name == edge.name)


def _check_physical_network(
    edge: EdgeNetwork, same_physical: list[SiteNetwork], facts: SiteFacts, use_existing: Text
) -> Iterator[PreflightFinding]:
    """Check whether Neutron knows the physical network and can create the required network type on it."""
    name, offered = edge.given.physical_network, require_fact(facts.physical)
    if any(net.kind == edge.given.type for net in same_physical):
        yield passed(Text(f"{name} carries {edge.given.type} networks", f"{name} 上已有 {edge.given.type} 网络"))
    elif edge.segment and name in offered.vlans:
        # The ranges are only the pool for tenant networks; a provider network may take any VLAN.
        yield passed(Text(f"{name} carries vlan networks", f"{name} 可承载 vlan 网络"))
    elif offered.names and name not in offered.names and not same_physical:
        observed = ", ".join(sorted(offered.names))
        yield failed(
            Text(
                f"there is no physical network {name}; existing ones: {observed}",
                f"没有物理网络 {name}；现有 {observed}",
            ),
            Text("a physical network to create the external network on", "可用于新建外部网络的物理网络"),
            _network_request(edge),
            use_existing,
        )
    elif isinstance(facts.trial, TrialResult):
        yield passed(Text(f"the trial created an external network on {name}", f"试建时已在 {name} 上新建外部网络"))
    else:
        yield unknown(
            Text(
                f"Neutron does not report whether it can create {edge.given.type} networks on {name}",
                f"Neutron 未说明能否在 {name} 上新建 {edge.given.type} 网络",
            ),
            Text("a physical network for an external network", "可用于新建外部网络的物理网络"),
            Text(
                f"does ml2_conf.ini allow {edge.given.type} networks on {name}? You can test this with `--try`",
                f"ml2_conf.ini 是否允许在 {name} 上新建 {edge.given.type} 网络？`--try` 可验证",
            ),
            use_existing,
        )


def _check_names_and_ranges(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    required = {(name.kind, name.name) for name in needs.names}
    taken = [existing for existing in require_fact(facts.taken) if (existing.kind, existing.name) in required]
    ours = [existing for existing in taken if belongs_to_cloud(needs.cloud.name, existing.mark)]
    if ours:
        yield _missing_state_finding(needs.cloud.name, ours)
    for kind in dict.fromkeys(existing.kind for existing in taken):
        names = [existing.name for existing in taken if existing.kind == kind and existing not in ours]
        if names:
            yield _name_conflict_finding(kind, names)
    yield from _check_overlaps(needs, facts)


def _missing_state_finding(cloud: str, ours: list[TakenName]) -> PreflightFinding:
    """Return the finding for OpenStack objects that are tagged as this cloud's but missing from the local state."""
    listed = abbreviate_names([existing.name for existing in ours])
    return failed(
        Text(
            f"these objects are already deployed, but missing from this machine's state: {listed.en}",
            f"已经部署，但本机没有其状态：{listed.zh}",
        ),
        Text(f"the state of {cloud}, or unused names", f"{cloud} 的状态，或未被占用的名称"),
        fix=Text(
            "point GOVCLOUD_HOME to the state of the machine that deployed the cloud, or run `govcloud state recover`",
            "请将 GOVCLOUD_HOME 指向建设它的机器上的状态，或执行 `govcloud state recover`",
        ),
    )


def _name_conflict_finding(kind: str, names: list[str]) -> PreflightFinding:
    listed = abbreviate_names(names)
    return failed(
        Text(f"these {kind} names are already in use: {listed.en}", f"已被他人占用的名称：{kind} {listed.zh}"),
        Text("unused names: the existing objects do not belong to this cloud", "未被占用的名称：现有对象不属于本云"),
        Text("rename or delete the existing objects if they are unused", "若现有对象无人使用，请将其改名或删除"),
        Text(f"choose other names for {listed.en}", f"请更换名称：{listed.zh}"),
    )


def _check_overlaps(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    """Yield a finding for each existing subnet that overlaps this cloud's planned address ranges.

    Subnets that belong to this cloud, and subnets hidden behind NAT, cause no conflict and are skipped.
    """
    edges = tuple(edge.cidr for edge in needs.edges if edge.cidr and not edge.given.network)
    for subnet in require_fact(facts.subnets):
        if not subnet.without_nat or belongs_to_cloud(needs.cloud.name, subnet.mark):
            continue
        hit: IPv4Network | None = next((net for net in (*needs.ranges, *edges) if net.overlaps(subnet.cidr)), None)
        if hit:
            yield failed(
                Text(
                    f"{subnet.cidr} is in use by the subnet {subnet.name}", f"{subnet.cidr} 已被子网 {subnet.name} 使用"
                ),
                Text(f"{hit}, which the address plan assigns to this site", f"地址规划分配给本中心的 {hit}"),
                fix=Text("set zones.*.cidr to an unused range", "zones.*.cidr：改用未被使用的网段"),
            )


NAMES_CHECK = PreflightCheck(
    "P05",
    Text("names and addresses", "名称与地址"),
    Text(
        "The cloud's project, group, user and flavor names and the address ranges of its zones are unused.",
        "本云所用的项目、组、用户、规格名称以及各网络区的网段均未被占用。",
    ),
    _check_names_and_ranges,
    reads=("taken", "subnets"),
    applies=lambda needs: bool(needs.fresh),
)
RANGES_CHECK = replace(
    NAMES_CHECK, evaluate=_check_overlaps, reads=("subnets",), applies=lambda needs: bool(needs.edges)
)
"""The address overlap part of NAMES_CHECK, which also runs before every deployment.

Name clashes need no such early check, because a deployment skips only the stacks that they affect.
"""
NETWORK_CHECKS = (
    PreflightCheck(
        "P04",
        Text("external network", "外部网络"),
        Text(
            "An external network with a gateway and enough addresses for the department routers and floating IPs;"
            " or a physical network and a free VLAN to create one on.",
            "一个带网关的外部网络，地址数不少于部门路由器与浮动地址之和；或可新建外部网络的物理网络及空闲 VLAN。",
        ),
        _check_external_networks,
        reads=("networks", "subnets", "addresses", "physical"),
        applies=lambda needs: bool(needs.edges),
        quick=True,
    ),
    NAMES_CHECK,
)
