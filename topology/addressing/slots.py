"""Numbers the sites and departments, which determines their IP addresses.

A site's number selects its address block in each zone. A department's number (its slot) selects its subnet in that
block. The address ledger file records the numbers, so that they stay stable.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from ipaddress import IPv4Network
from itertools import combinations

from govcloud.text import Text
from topology.addressing.ledger_rules import ACTIVE_AND_RETIRED, DUPLICATE_NUMBER, RANGE
from topology.addressing.server_slots import subnet_of
from topology.diagnostics.findings import Finding, Place, Severity
from topology.model import Cloud, Zone

SITE_BITS = 3
SITE_BLOCKS = range(1 << SITE_BITS)
ZONE_SLOT = 0
LONGEST_EDGE_PREFIX = 26
_BOTH = Text("the address ledger lists this name both as in use and as retired", "该名称同时处于停用和在用状态")
_UNDO_MERGE = Text("delete the line under `retired`", "请删除 retired 下的这一行")
_REASSIGN_HINT = Text(
    "after a merge, delete the line of the entry that is not deployed yet; it gets a new number "
    "(docs/concepts/networks.md)",
    "合并后出现时：删除尚未建设者的那一行，它将得到新编号（docs/concepts/networks.md）",
)
_ZONE_SHRUNK_HINT = Text(
    "revert the change that made the zones smaller, or delete this line, which changes its subnets",
    "撤销缩小网络区的修改，或删除该行（其子网将改变）",
)


@dataclass(frozen=True)
class AddressLedger:
    """The recorded address assignments: each site's block number (0..7) and each department's subnet number (from 1).

    Retired names keep their number in case they return. Each number belongs to one name, retired or not.
    `servers` holds the 0-based index of each service server's fixed address within its subnet.
    """

    sites: Mapping[str, int] = field(default_factory=dict)
    departments: Mapping[str, int] = field(default_factory=dict)
    retired_sites: Mapping[str, int] = field(default_factory=dict)
    retired_departments: Mapping[str, int] = field(default_factory=dict)
    servers: Mapping[str, int] = field(default_factory=dict)


def count_slots(cloud: Cloud) -> int:
    """Return how many subnets fit into one site's address block in the smallest tenant zone.

    The count includes the one subnet that belongs to no department.
    """
    return min((_count_zone_slots(zone) for zone in cloud.zones.values() if zone.kind == "tenant"), default=0)


def assign_numbers(cloud: Cloud, ledger: AddressLedger, in_use: Collection[IPv4Network] = ()) -> AddressLedger:
    """Return the address assignments with a number for every site and department.

    Call this only if `find_allocation_errors` found no errors.

    Existing names keep their number, returning names get theirs back, and new names get a free one chosen by their
    hash. A number whose addresses overlap a range `in_use` is taken only when no other is free, and a retired one last.
    """
    slots, occupied = range(ZONE_SLOT + 1, count_slots(cloud)), set(_locate_ranges(cloud, in_use))
    blocks = {block for block, _ in occupied}
    sites, away = _assign_section(cloud.sites, ledger.sites, ledger.retired_sites, SITE_BLOCKS, blocks)
    avoided = {slot for block, slot in occupied if block in sites.values()}
    departments, left = _assign_section(
        cloud.departments, ledger.departments, ledger.retired_departments, slots, avoided
    )
    return AddressLedger(sites, departments, away, left)


def _locate_ranges(cloud: Cloud, ranges: Collection[IPv4Network]) -> Iterator[tuple[int, int]]:
    """Yield the site block and the slot of each subnet of a tenant zone that one of the ranges overlaps."""
    for zone in (zone for zone in cloud.zones.values() if zone.kind == "tenant"):
        for shared in (
            max(one, zone.addresses, key=lambda net: net.prefixlen) for one in ranges if one.overlaps(zone.addresses)
        ):
            first, last = ((int(shared[end]) - int(zone.addresses[0])) >> (32 - zone.subnet_prefix) for end in (0, -1))
            yield from (divmod(index, _count_zone_slots(zone)) for index in range(first, last + 1))


def _assign_section(
    names: Collection[str], held: Mapping[str, int], retired: Mapping[str, int], numbers: range, avoided: set[int]
) -> tuple[dict[str, int], dict[str, int]]:
    away = {**retired, **{name: number for name, number in held.items() if name not in names}}
    assigned = {name: held[name] for name in sorted(names) if name in held}
    for name in sorted(set(names) - set(assigned)):
        if away.get(name, -1) in numbers:
            assigned[name] = away.pop(name)
    unassigned = set(numbers) - set(assigned.values()) - set(away.values())
    free, overlapping = sorted(unassigned - avoided), sorted(unassigned & avoided)
    owners = {number: name for name, number in away.items() if number in numbers}
    spare = sorted(owners)
    for name in sorted(set(names) - set(assigned)):
        assigned[name] = _take_free_number(name, numbers, free or overlapping or spare)
        away.pop(owners.get(assigned[name], ""), None)
        away.pop(name, None)
    return assigned, away


def _take_free_number(name: str, numbers: range, free: list[int]) -> int:
    """Pick a number for `name` and remove it from `free`: the first one at or after the name's hash, wrapping."""
    preferred = numbers[int.from_bytes(sha256(name.encode()).digest()) % len(numbers)]
    return free.pop(bisect_left(free, preferred) % len(free))


def find_allocation_errors(cloud: Cloud, ledger: AddressLedger) -> tuple[Finding, ...]:
    """Return all errors that prevent address allocation, in the zones or in the recorded assignments (`ledger`).

    Ledger paths start with `ledger.`. The position is just the cloud's name; callers may substitute a precise one.
    """
    conflicting = find_conflicts(ledger, {}, Place(cloud.name))
    return (*_check_zone_overlaps(cloud), *_check_zone_sizes(cloud), *_find_out_of_range(cloud, ledger), *conflicting)


def find_conflicts(ledger: AddressLedger, places: Mapping[str, Place], default: Place) -> Iterator[Finding]:
    """Yield a finding for each number assigned twice and each name that is both in use and retired."""
    for section in ("sites", "departments"):
        first: dict[int, str] = {}
        for prefix, attribute in ((section, section), (f"retired.{section}", f"retired_{section}")):
            for name, number in getattr(ledger, attribute).items():
                path = f"ledger.{prefix}.{name}"
                place = places.get(path, default)
                if prefix != section and name in getattr(ledger, section):
                    yield ACTIVE_AND_RETIRED.make_finding(place, tuple(path.split(".")), _BOTH, _UNDO_MERGE)
                elif number in first:
                    yield DUPLICATE_NUMBER.make_finding(
                        place, tuple(path.split(".")), _describe_duplicate(number, first[number]), _REASSIGN_HINT
                    )
                first.setdefault(number, path)
    holders: dict[tuple[str, int], str] = {}
    for key, number in ledger.servers.items():
        path = f"ledger.servers.{key}"
        if (holder := holders.setdefault((subnet_of(key), number), path)) != path:
            yield DUPLICATE_NUMBER.make_finding(
                places.get(path, default), tuple(path.split(".")), _describe_duplicate(number, holder), _REASSIGN_HINT
            )


def _describe_duplicate(number: int, path: str) -> Text:
    return Text(
        f"the address ledger's number {number} is already assigned to {path}",
        f"地址台账中的编号 {number} 已被 {path} 占用",
    )


def _find_out_of_range(cloud: Cloud, ledger: AddressLedger) -> Iterator[Finding]:
    slots = range(ZONE_SLOT + 1, count_slots(cloud))
    sections = (
        ("sites", cloud.sites, ledger.sites, SITE_BLOCKS),
        ("departments", cloud.departments, ledger.departments, slots),
    )
    for section, names, assigned, numbers in sections:
        for name in names:
            if len(numbers) and assigned.get(name, numbers[0]) not in numbers:
                yield RANGE.make_finding(
                    Place(cloud.name),
                    ("ledger", section, name),
                    _describe_out_of_range(assigned[name], numbers),
                    _ZONE_SHRUNK_HINT,
                )


def _describe_out_of_range(number: int, numbers: range) -> Text:
    return Text(
        f"the address ledger's number {number} is outside {numbers[0]}..{numbers[-1]}",
        f"地址台账中的编号 {number} 超出 {numbers[0]}..{numbers[-1]}",
    )


def _count_zone_slots(zone: Zone) -> int:
    bits = zone.subnet_prefix - zone.cidr.prefixlen - SITE_BITS if zone.cidr else -1
    return 1 << bits if bits >= 0 else 0


def _check_zone_sizes(cloud: Cloud) -> Iterator[Finding]:
    if not any(zone.kind == "tenant" for zone in cloud.zones.values()):
        what = Text(
            "no zone is of kind tenant, so departments have no addresses", "没有 tenant 类型的网络区，部门无地址可用"
        )
        yield _error(
            "zone-missing",
            "zones",
            what,
            Text("add a zone of kind tenant", "请添加 tenant 类型的网络区"),
            Place(cloud.name),
        )
    needed = len(cloud.departments) + 1
    for name, zone in cloud.zones.items():
        if zone.cidr is None:
            yield from _check_missing_range(cloud, name, zone)
            continue
        if zone.kind == "tenant" and _count_zone_slots(zone) < needed:
            yield _too_small_finding(name, zone, zone.subnet_prefix - SITE_BITS - (needed - 1).bit_length(), cloud)
        if (
            zone.kind == "edge"
            and zone.cidr.prefixlen + SITE_BITS > LONGEST_EDGE_PREFIX
            and _sites_using_zone_range(cloud, name)
        ):
            yield _too_small_finding(name, zone, LONGEST_EDGE_PREFIX - SITE_BITS, cloud)


def _sites_using_zone_range(cloud: Cloud, zone: str) -> tuple[str, ...]:
    """Return the sites that take an edge zone's addresses from its `cidr` because they declare no provider network."""
    given = {
        name for name, site in cloud.sites.items() if (had := site.external.get(zone)) and (had.cidr or had.network)
    }
    return tuple(name for name in cloud.sites if name not in given)


def _check_missing_range(cloud: Cloud, name: str, zone: Zone) -> Iterator[Finding]:
    if zone.kind == "tenant":
        what = Text(f"zone {name} has no addresses", f"网络区 {name} 没有地址")
        fix = Text("add `cidr: ...`, such as 10.64.0.0/12", "请添加 `cidr: ...`，如 10.64.0.0/12")
    elif sites := _sites_using_zone_range(cloud, name):
        what = Text(
            f"zone {name} has no addresses at {', '.join(sites)}", f"网络区 {name} 在 {'、'.join(sites)} 没有地址"
        )
        fix = Text(
            f"add `cidr: ...` here, or declare each site's external network: sites.{sites[0]}.external.{name}",
            f"请在此添加 `cidr: ...`，或说明各中心的外部网络：sites.{sites[0]}.external.{name}",
        )
    else:
        return
    yield _error("zone-range", f"zones.{name}", what, fix, Place(cloud.name))


def _too_small_finding(name: str, zone: Zone, prefix: int, cloud: Cloud) -> Finding:
    max_departments = max(_count_zone_slots(zone) - 1, 0)
    per = f"/{zone.subnet_prefix}"
    if zone.kind == "edge":
        what = Text(
            f"{zone.cidr} is too small to be divided into address blocks for 8 sites",
            f"{zone.cidr} 不足以划分 8 个中心地址块",
        )
    else:
        what = Text(
            f"{zone.cidr} fits {max_departments} departments ({per} each, 8 site blocks), "
            f"but there are {len(cloud.departments)}",
            f"{zone.cidr} 每个中心只能容纳 {max_departments} 个部门（每个 {per}），现有 {len(cloud.departments)} 个",
        )
    fix = Text(f"widen cidr to /{prefix} or larger", f"请将 cidr 扩大到 /{prefix} 或更大")
    if zone.kind == "edge":
        key = f"sites.{_sites_using_zone_range(cloud, name)[0]}.external.{name}.cidr"
        fix = Text(f"{fix.en}, or set the provider's whole range in {key}", f"{fix.zh}，或整段填入 {key}")
    else:
        fix = Text(f"{fix.en}, or use smaller subnets (subnet_prefix)", f"{fix.zh}，或缩小子网（subnet_prefix）")
    return _error("zone-too-small", f"zones.{name}.cidr", what, fix, Place(cloud.name))


def _check_zone_overlaps(cloud: Cloud) -> Iterator[Finding]:
    for (one, first), (other, second) in combinations(cloud.zones.items(), 2):
        if first.cidr and second.cidr and first.cidr.overlaps(second.cidr):
            what = Text(
                f"{second.cidr} overlaps zone {one} ({first.cidr})", f"{second.cidr} 与网络区 {one}（{first.cidr}）重叠"
            )
            fix = Text("give the zones address ranges that do not overlap", "请为每个网络区分配互不重叠的地址")
            yield _error("zone-overlap", f"zones.{other}.cidr", what, fix, Place(cloud.name))


def _error(rule_id: str, path: str, message: Text, fix: Text, place: Place) -> Finding:
    return Finding(rule_id, Severity.ERROR, message, place, path, fix)
