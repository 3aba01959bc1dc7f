"""Lists the drill faults that can be injected into production through SSH and Nova, and alternatives to the others."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.distances import round_trips_over
from topology.derived.links import link_names
from topology.derived.whole_servers import count_servers_by_site
from topology.model import Cloud, SiteRole


@dataclass(frozen=True)
class FaultSupport:
    """Whether a drill fault can be injected into production.

    For a supported fault, `note` says what the injection does not test, and `expires` whether the fault ends without
    the controller. For an unsupported fault, `note` gives the reason, and `alternative` names the most similar
    supported scenario.
    """

    is_possible: bool
    note: Text
    expires: bool = True
    alternative: str = ""


@dataclass(frozen=True)
class ProductionObstacle:
    """The reason why a drill can run only in a lab, and the most similar scenario that can run on production."""

    reason: Text
    alternative: str

    @property
    def fix(self) -> Text:
        return Text(
            f"run this drill in a lab, or use the scenario {self.alternative} on production",
            f"请在实验环境中进行该演练，或在生产环境改用场景 {self.alternative}",
        )


def _refuse(english: str, chinese: str, alternative: str) -> FaultSupport:
    return FaultSupport(False, Text(english, chinese), expires=False, alternative=alternative)


_CUT = FaultSupport(
    True,
    Text(
        "Traffic was dropped by the hosts' own firewalls. Routers, links and power were not tested.",
        "流量由主机自身的防火墙丢弃，未检验路由器、线路和供电。",
    ),
)
_POWER = FaultSupport(
    True,
    Text(
        "Power loss was emulated by cutting off the hosts and killing their services. Power supplies, the loss of"
        " unflushed disk writes, booting and the restart of OpenStack were not tested.",
        "断电通过切断主机网络并强制终止其服务来模拟，未检验供电、未落盘数据的丢失、主机启动和 OpenStack 的重启。",
    ),
)
_PROCESSES = FaultSupport(
    True,
    Text(
        "Only the processes of services failed. The operating system, the disks and the network were not tested.",
        "仅服务进程发生故障，未检验操作系统、磁盘和网络。",
    ),
)
_SERVER = FaultSupport(
    True,
    Text(
        "The server was shut down cleanly through Nova. A sudden crash was not tested.",
        "云服务器经 Nova 正常关机，未检验突然宕机。",
    ),
    expires=False,
)
_VOLUME = FaultSupport(
    True,
    Text(
        "The file system on the database's volume was frozen. The storage backend and stalled reads were not tested.",
        "数据库数据卷上的文件系统被冻结，未检验存储后端和读取停滞。",
    ),
)
_ONE_WAY = _refuse("only a lab can drop packets in one direction", "只有实验环境能单向丢弃报文", "host-network-loss")
_DEGRADED = _refuse(
    "only a lab can delay or lose packets on a link", "只有实验环境能使线路延迟或丢包", "city-partition"
)
_BY_FAULT_AND_KIND = {
    **{("cut", kind): _CUT for kind in ("site", "link", "host")},
    **{("power", kind): _POWER for kind in ("site", "host")},
    **{
        (fault, "host"): _PROCESSES
        for fault in ("freeze", "crash-database", "stop-database", "stop-service", "freeze-service")
    },
    ("stop-server", "host"): _SERVER,
    ("cut", "carrier"): _refuse(
        "only a lab can cut a carrier, because hosts cannot tell which link carries a packet",
        "只有实验环境能切断运营商，因为主机无法区分报文经过哪条线路",
        "city-partition",
    ),
    ("power", "feed"): _refuse(
        "only a lab can switch off a power feed", "只有实验环境能切断供电线路", "site-power-loss"
    ),
    **{(fault, kind): _DEGRADED for fault in ("slow-50ms", "lossy-2pct") for kind in ("site", "link", "carrier")},
    ("disk-full", "host"): _refuse(
        "only a lab may fill a database's disk", "只有实验环境允许写满数据库磁盘", "primary-crash"
    ),
    ("disk-stall", "host"): _VOLUME,
    ("disk-fail", "host"): _refuse("only a lab may make a disk fail", "只有实验环境允许使磁盘出错", "disk-stall"),
    **{(fault, "host"): _ONE_WAY for fault in ("drop-inbound", "drop-outbound")},
    ("clock-step", "host"): _refuse(
        "only a lab may change a database's clock", "只有实验环境允许改动数据库的时钟", "primary-crash"
    ),
    ("api-outage", "site"): _refuse(
        "only a lab can stop a site's OpenStack API", "只有实验环境能中断数据中心的 OpenStack 接口", "site-network-loss"
    ),
}
_UNKNOWN = _refuse("this fault cannot be injected into production", "该故障无法注入生产环境", "site-network-loss")
_TAKEOVER_PLANS = frozenset({"city-failover", "forced-failover", "takeover"})
_TAKEOVER = ProductionObstacle(
    Text(
        "a takeover requires the lost sites to stay off, but faults injected into production expire by themselves",
        "接管要求失效中心保持关闭，而注入生产环境的故障会自行失效",
    ),
    "test-failover",
)

SCENARIO_FAULTS: dict[str, tuple[tuple[str, str], ...]] = {
    "api-outage": (("api-outage", "site"),),
    "both-active-lost": (("cut", "dr-links"), ("power", "active-sites")),
    "carrier-loss": (("cut", "carrier"),),
    "city-partition": (("cut", "direct-links"),),
    "clock-step": (("clock-step", "primary-host"),),
    "disk-full": (("disk-full", "primary-host"),),
    "disk-stall": (("disk-stall", "primary-host"),),
    "dr-isolated": (("cut", "dr-links"),),
    "frozen-primary": (("freeze", "primary-host"),),
    "host-crash": (("power", "primary-host"),),
    "host-network-loss": (("cut", "host"),),
    "one-line-cut": (("cut", "link"),),
    "primary-crash": (("crash-database", "primary-host"),),
    "server-stop": (("stop-server", "host"),),
    "service-freeze": (("freeze-service", "host"),),
    "service-stop": (("stop-service", "host"),),
    "site-network-loss": (("cut", "site"),),
    "site-network-loss-fast": (("cut", "site"),),
    "site-network-loss-lease": (("cut", "site"),),
    "site-network-loss-unattended": (("cut", "site"),),
    "site-power-loss": (("power", "site"),),
    "slow-direct-line": (("slow-50ms", "direct-links"), ("lossy-2pct", "direct-links")),
    "survivor-alone": (("power", "site"), ("power", "dr-site")),
    "sync-lost-then-site-lost": (("cut", "other-site"), ("cut", "site")),
}
"""The (fault, target) pairs of each built-in drill scenario. A test keeps them in line with the scenario files."""
TAKEOVER_SCENARIOS = {"both-active-lost": "city-failover", "survivor-alone": "takeover"}
"""The built-in drill scenarios that run a takeover or DR failover while faults are active, with that plan's name."""


def find_fault_support(fault: str, kind: str) -> FaultSupport:
    """Return whether a fault can be injected into production at a target of this kind, such as `site` or `host`."""
    return _BY_FAULT_AND_KIND.get((fault, kind), _UNKNOWN)


def find_production_obstacle(
    cloud: Cloud, faults: Iterable[tuple[str, str, str]], plans: Iterable[str] = ()
) -> ProductionObstacle | None:
    """Return why a drill cannot run on production, or None if it can.

    `faults` are all its (fault, target kind, target name), and `plans` the plans that run while they are active.
    """
    faults = tuple(faults)
    for fault, kind, _ in faults:
        if not (support := find_fault_support(fault, kind)).is_possible:
            return ProductionObstacle(support.note, support.alternative)
    if faults and _TAKEOVER_PLANS.intersection(plans):
        return _TAKEOVER
    return _find_link_obstacle(cloud, {name for _, kind, name in faults if kind == "link"})


def find_drill_obstacle(cloud: Cloud, scenario: str, link: str = "") -> ProductionObstacle | None:
    """Return why a built-in scenario cannot run on production, or None if it can. `link` is the drill's link."""
    active = {name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE}
    links = link_names(cloud)
    direct = [name for name, one in links.items() if {*one.between} <= active]
    links_by_target = {
        "link": [link] if link else direct[:1],
        "direct-links": direct,
        "dr-links": [name for name in links if name not in direct],
    }
    faults = []
    for fault, target in SCENARIO_FAULTS.get(scenario, ()):
        if target in links_by_target:
            faults += [(fault, "link", name) for name in links_by_target[target]]
        else:
            faults.append((fault, target.rpartition("-")[2].removesuffix("s"), ""))
    return find_production_obstacle(cloud, faults, [TAKEOVER_SCENARIOS.get(scenario, "")])


def _find_link_obstacle(cloud: Cloud, cut: Collection[str]) -> ProductionObstacle | None:
    """Return why a link cannot be cut on production if its two sites would stay connected; otherwise None.

    Host firewalls can drop all traffic between two sites, but not the traffic of a single link.
    """
    if not cut:
        return None
    links = link_names(cloud)
    connected = round_trips_over(list(cloud.sites), [link for name, link in links.items() if name not in cut])
    for name, link in links.items():
        if name in cut and frozenset(link.between) in connected:
            one, other = link.between
            has_parallel_link = any({*two.between} == {one, other} for key, two in links.items() if key not in cut)
            reason = Text(
                f"only a lab can cut the link {name} while {one} and {other} stay connected, because hosts cannot"
                " tell which link carries a packet",
                f"只有实验环境能在 {one} 与 {other} 保持连通时切断线路 {name}，因为主机无法区分报文经过哪条线路",
            )
            return ProductionObstacle(reason, "city-partition" if has_parallel_link else "site-network-loss")
    return None


def list_uncut_applications(cloud: Cloud, site: str) -> tuple[str, ...]:
    """Return the self-managed applications at a site, which a drill cannot isolate because it cannot log in to them."""
    return tuple(
        one.name
        for one in list_applications(cloud)
        if not one.is_managed and site in count_servers_by_site(cloud, one.department, one.spec)
    )
