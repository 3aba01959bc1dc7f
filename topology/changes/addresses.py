"""Finds the subnets, IP addresses, DNS names and ports that a topology change alters or removes."""

from collections.abc import Iterator
from ipaddress import IPv4Network

from govcloud.text import Text
from topology.addressing.addresses import AddressPlan, edge_gateway, edge_pool
from topology.addressing.server_slots import ServerIdentity, name_address_owner
from topology.changes.change import Harm, TopologyChange, pair_entries
from topology.changes.rules import MOVED_ADDRESSES, REFUSED_CHANGE
from topology.derived.applications import DeclaredApplication, find_dns_service
from topology.derived.network_flows import list_source_applications
from topology.kinds.dns import get_write_port
from topology.model import External

_RESTORE_LEDGER = Text("restore the entry in the address ledger", "请恢复地址台账中的该条目")


def find_moved_addresses(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each client-facing IP address, DNS name or port that a topology change alters or removes."""
    yield from _find_changed_zones(change)
    yield from _find_renumbered_entries(change)
    yield from _find_changed_edges(change)
    yield from _find_released_floating_ips(change)
    for old, new in change.pair_applications():
        yield from _find_changed_names(change, old, new)
        yield from _find_newly_fixed_addresses(change, old, new)
        yield from _find_moved_proxy_ports(change, old, new)
    for name, was, now in change.pair_services():
        if was.pooler != "none" and now.pooler == "none":
            message = Text(
                f"the connection pooler of {name} is removed, and its clients lose their port",
                f"{name} 的连接池被移除，其客户端将失去所用端口",
            )
            yield Harm(MOVED_ADDRESSES, ("services", name, "pooler"), message)


def _find_changed_zones(change: TopologyChange) -> Iterator[Harm]:
    for name, old in change.before.zones.items():
        new = change.after.zones.get(name)
        if new is None or new.kind != old.kind:
            message = Text(
                f"the networks of zone {name} are deleted, and all their addresses are released",
                f"网络区 {name} 的网络将被删除，其全部地址将被释放",
            )
            is_empty = old.kind == "tenant" and all(one.zone != name for one in change.base.workloads.values())
            yield Harm(MOVED_ADDRESSES.as_note(when=new is None and is_empty), ("zones", name), message)
            continue
        uses_range = old.kind == "tenant" or any(
            (name, site) not in change.base.addresses.provider_ranges for site, _, _ in change.pair_sites()
        )
        for key in ("cidr", "subnet_prefix") if old.kind == "tenant" else ("cidr",):
            was, now = getattr(old, key), getattr(new, key)
            if uses_range and now is not None and was != now:
                message = Text(
                    f"the {key} of zone {name} changes from {was} to {now}, which renumbers all its subnets",
                    f"网络区 {name} 的 {key} 由 {was} 改为 {now}，其所有子网的地址都将改变",
                )
                yield Harm(MOVED_ADDRESSES, ("zones", name, key), message)


def _find_renumbered_entries(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each site, department or server whose number in the address ledger changes.

    Only entries in the base revision's ledger file are compared: `deploy` writes that file, so no other entry is known
    to be deployed.
    """
    recorded, planned = change.base.recorded, change.head.addresses.ledger
    for section in ("sites", "departments"):
        for name, was, now in pair_entries(getattr(recorded, section), getattr(planned, section)):
            if was != now and name in getattr(change.before, section):
                message = Text(
                    f"the ledger number of {name} changes from {was} to {now}, which renumbers all its subnets",
                    f"{name} 在地址台账中的编号由 {was} 改为 {now}，其所有子网的地址都将改变",
                )
                yield Harm(MOVED_ADDRESSES, (section, name), message, _RESTORE_LEDGER)
    for key, was, now in pair_entries(recorded.servers, planned.servers):
        if was != now and key in change.base.addresses.ledger.servers:
            message = Text(
                f"deploy will refuse to change the fixed address of the running server {key}",
                f"部署将拒绝更改运行中的服务器 {key} 的固定地址",
            )
            yield Harm(REFUSED_CHANGE, ("departments", key.partition("/")[0]), message, _RESTORE_LEDGER)


def _find_changed_edges(change: TopologyChange) -> Iterator[Harm]:
    before, after = change.base.addresses, change.head.addresses
    kept = [zone for zone in before.edge_zones if zone in after.edge_zones]
    if kept and kept[0] == before.edge_zones[0] != after.edge_zones[0]:
        first = after.edge_zones[0]
        message = Text(
            f"routers and floating IPs use the first edge zone, so they move from {kept[0]} to {first}",
            f"路由器与浮动地址使用第一个 edge 区，因此将从 {kept[0]} 移到 {first}",
        )
        advice = Text(f"list {kept[0]} first", f"请将 {kept[0]} 列在最前")
        yield Harm(MOVED_ADDRESSES, ("zones", first), message, advice)
    for site, old, new in change.pair_sites():
        for zone in kept:
            was, now = old.external.get(zone, External()), new.external.get(zone, External())
            if was != now and _invalidates_addresses(
                was, now, _find_range(before, zone, site), _find_range(after, zone, site)
            ):
                message = Text(
                    f"the external network of {zone} at {site} changes, and with it all addresses in it",
                    f"{site} 的 {zone} 外部网络发生变化，其中的所有地址将随之改变",
                )
                yield Harm(MOVED_ADDRESSES, ("sites", site, "external", zone), message)


def _find_range(plan: AddressPlan, zone: str, site: str) -> IPv4Network | None:
    return plan.provider_ranges[zone, site] if (zone, site) in plan.provider_ranges else plan.site_block(zone, site)


def _invalidates_addresses(old: External, new: External, was: IPv4Network | None, now: IPv4Network | None) -> bool:
    """Return whether a change to an external network may invalidate its allocated addresses.

    Enlarging the allocation pool does not.
    """
    if old.network or new.network or was is None or now is None:
        return old.network != new.network or bool(was and now and not was.subnet_of(now))
    if (old.physical_network, old.type, old.segment, was) != (new.physical_network, new.type, new.segment, now):
        return True
    old_pool, new_pool = edge_pool(was, old), edge_pool(now, new)
    is_smaller = new_pool.first > old_pool.first or new_pool.last < old_pool.last
    return is_smaller or edge_gateway(was, old) != edge_gateway(now, new)


def _find_released_floating_ips(change: TopologyChange) -> Iterator[Harm]:
    for pair in change.workloads:
        if pair.keeps_servers and pair.old.is_floating and not pair.new.is_floating:
            message = Text(
                f"the floating IPs at which clients reach {pair.new.name} are released",
                f"客户端访问 {pair.new.name} 所用的浮动地址将被释放",
            )
            yield Harm(MOVED_ADDRESSES, pair.locate("floating"), message)
    for name, old, new in change.pair_sites():
        if old.access.floating and not new.access.floating:
            message = Text(
                f"the floating IPs at which operators reach the servers at {name} are released",
                f"运维人员访问 {name} 的服务器所用的浮动地址将被释放",
            )
            yield Harm(MOVED_ADDRESSES, ("sites", name, "access", "floating"), message)


def _find_changed_names(change: TopologyChange, old: DeclaredApplication, new: DeclaredApplication) -> Iterator[Harm]:
    name = new.current_name
    if old.spec.domain and old.spec.domain != new.spec.domain:
        message = Text(f"{name} no longer serves {old.spec.domain}", f"{name} 不再通过 {old.spec.domain} 提供服务")
        yield Harm(MOVED_ADDRESSES, (*new.path, "domain"), message)
    # The clients of a managed application always connect to port 443.
    if old.is_routed and old.spec.port != new.spec.port and not (new.is_managed and new.is_routed):
        message = Text(
            f"clients no longer reach {name} by its DNS name on port {old.spec.port}",
            f"客户端将无法再通过域名和端口 {old.spec.port} 访问 {name}",
        )
        yield Harm(MOVED_ADDRESSES, (*new.path, "port"), message)
    was, now = find_dns_service(change.before, old), find_dns_service(change.after, new)
    if old.is_routed and was in change.after.services and was != now:
        message = Text(
            f"the DNS name of {name} moves from the servers of {was} to those of {now}",
            f"{name} 的域名将由 {was} 的服务器改为 {now} 的服务器解析",
        )
        yield Harm(MOVED_ADDRESSES, (*new.path, "dns"), message)


def _find_newly_fixed_addresses(
    change: TopologyChange, old: DeclaredApplication, new: DeclaredApplication
) -> Iterator[Harm]:
    is_fixed = new.is_routed or new.name in list_source_applications(change.after)
    if old.is_managed or new.is_managed or old.is_routed or not is_fixed:
        return
    workload, held = change.base.workloads[old.path], change.base.addresses.ledger.servers
    owner = name_address_owner(old.key)
    if any(ServerIdentity(old.department, workload.zone, site, owner, 1).key not in held for site in workload.servers):
        message = Text(
            f"the servers of {new.current_name} get fixed addresses; deploy keeps those that it finds in its state",
            f"{new.current_name} 的服务器将改用固定地址；部署会保留其状态中已有的地址",
        )
        advice = Text(
            "`govcloud plan` lists any server whose address changes", "`govcloud plan` 会列出地址将改变的服务器"
        )
        yield Harm(MOVED_ADDRESSES.as_note(), (*new.path, "port") if new.is_routed else new.path, message, advice)


def _find_moved_proxy_ports(
    change: TopologyChange, old: DeclaredApplication, new: DeclaredApplication
) -> Iterator[Harm]:
    """Yield a warning for each database proxy port that changes for a self-managed application.

    A deployment reconfigures managed applications, but a department configures its own servers by hand.
    """
    proxy = find_dns_service(change.before, old)
    if new.is_managed or proxy is None or proxy != find_dns_service(change.after, new):
        return
    databases = ({need.service for need in one.list_needs("database") if need.service} for one in (old, new))
    for database in sorted(set.intersection(*databases)):
        was, now = (get_write_port(cloud, proxy, database) for cloud in (change.before, change.after))
        if was != now:
            message = Text(
                f"the proxy port at which {new.current_name} reaches {database} changes from {was} to {now}",
                f"{new.current_name} 访问 {database} 所用的代理端口由 {was} 变为 {now}",
            )
            advice = Text(
                "keep the order of the databases, and add new ones after them",
                "请保持数据库的顺序，并将新数据库添加在其后",
            )
            yield Harm(MOVED_ADDRESSES, ("services", database), message, advice)
