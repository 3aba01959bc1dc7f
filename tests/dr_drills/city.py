"""The Quanzhou example cloud: its inventory, and probe readings in which everything is healthy."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.probes.application import HealthReading, read_health
from health.probes.application_agent import InstanceReading, InstanceState
from health.probes.application_instances import list_observable_applications, read_instance, resolve_application_name
from health.probes.etcd import EtcdReading, read_etcd, read_quota
from health.probes.exporter import AgentReading, BackupAges, HostReading, RoundTrip, WatchReading, read_host
from health.probes.gslb import DnsReading, resolve_name
from health.probes.patroni import PatroniReading, StreamingStandby, read_patroni
from health.probes.postgresql import CommitSetting, PostgresReading, ReplicationSlot, read_postgres
from health.probes.proxy import ProxyReading, read_proxy
from health.probes.repository import RepositoryReading, read_repository
from health.readings import Readings
from health.stalls import WATCH_UNITS
from inventories.components import Component
from inventories.derive import derive_inventory
from inventories.fleet import Fleet, Host
from inventories.hosts import HostRegistry, build_host_registry
from inventories.settings.backup import ARCHIVE_COMMAND
from inventories.units import list_units
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud
from topology.model import Cloud

Reader = Callable[..., Any]
QUANZHOU = Path(__file__).parents[2] / "topology" / "quanzhou.yaml"
NAME = "certificates.quanzhou.internal"
SILENT = Unknown(Text("no answer", "没有应答"))
SHUT = Unknown(Text("refused", "被拒绝"), is_refused=True)
AT = datetime(2026, 11, 22, 21, 0, tzinfo=UTC)
PRIMARY, STANDBY, REMOTE = "citizen-db-donghai-1", "citizen-db-anxi-1", "citizen-db-changle-1"
SERVER = PostgresReading(
    (CommitSetting("SYSTEM", "on"),),
    STANDBY,
    True,
    30.0,
    0,
    20 << 20,
    (ReplicationSlot("citizen_db_changle", "reserved", 1000),),
    True,
    ARCHIVE_COMMAND,
)
ROUND_TRIP_MS = {("anxi", "donghai"): 2.2, ("changle", "donghai"): 10.3, ("anxi", "changle"): 12.4}


@cache
def cloud() -> Cloud:
    return load_cloud(QUANZHOU)


@cache
def hosts() -> HostRegistry:
    return build_host_registry(cloud(), load_address_plan(cloud(), QUANZHOU))


@cache
def variables() -> Mapping[str, Mapping[str, Any]]:
    return derive_inventory(hosts()).variables


@cache
def everyone() -> Fleet:
    return Fleet.from_variables(variables())


def well() -> Readings:
    """Return the readings of a healthy cloud."""
    all_hosts = everyone().hosts
    apps = everyone().of_kind("app")
    active = tuple(sorted(app.address for app in apps if app.active))
    responses: dict[Reader, Mapping[Any, Any]] = {
        read_patroni: _build_patroni_readings(),
        read_postgres: dict.fromkeys((PRIMARY, STANDBY, REMOTE), SERVER),
        read_quota: {p.name: 2.0**31 for p in everyone().running(Component.ETCD)},
        read_etcd: {
            p.name: _build_etcd_reading(p.name, p._variables["etcd_members"])
            for p in everyone().running(Component.ETCD)
        },
        resolve_name: {(p.name, NAME): DnsReading(active, 5) for p in everyone().of_kind("dns")},
        read_health: {p.name: HealthReading("ready" if p.active else "standby", p.site, "10.64.0.9") for p in apps},
        read_proxy: {p.name: ProxyReading({"citizen-db-write": (PRIMARY,)}) for p in everyone().of_kind("dns")},
        read_repository: {p.name: RepositoryReading(31) for p in everyone().of_kind("repository")},
        read_host: {p.name: _build_host_reading(p) for p in all_hosts},
    }
    return Readings(responses | _build_application_readings())


def _build_application_readings() -> dict[Reader, Mapping[Any, Any]]:
    applications = list_observable_applications(everyone())
    return {
        read_instance: {
            instance.name: InstanceReading(InstanceState.READY) for one in applications for instance in one.instances
        },
        resolve_application_name: {
            (server.name, one.dns_name): DnsReading(tuple(i.address for i in one.instances if i.active), 5)
            for one in applications
            for server in one.dns_servers
        },
    }


def changed(reader: Reader, **responses: Any) -> Readings:
    """Return the healthy readings with some responses of a probe replaced; `_` in a keyword stands for `-`."""
    return swapped(reader, {name.replace("_", "-"): response for name, response in responses.items()})


def swapped(reader: Reader, responses: Mapping[Any, Any], base: Readings | None = None) -> Readings:
    """Return readings in which these responses of a probe are replaced."""
    readings = base or well()
    return replace(readings, responses={**readings.responses, reader: {**readings.of(reader), **responses}})


def dark(*sites: str) -> Readings:
    """Return the readings taken while the given sites are unreachable."""
    lost = {host.name for host in everyone().hosts if host.site in sites}

    def mask(key: Any, response: Any) -> Any:
        return SILENT if (key if isinstance(key, str) else key[0]) in lost else response

    readings = well().responses.items()
    return Readings(
        {reader: {key: mask(key, response) for key, response in responses.items()} for reader, responses in readings}
    )


def patroni(host: str, **changes: Any) -> PatroniReading:
    """Return the healthy Patroni reading of a database server with some fields changed."""
    return replace(_build_patroni_readings()[host], **changes)


def _build_patroni_readings() -> dict[str, PatroniReading]:
    base = PatroniReading(
        "citizen-db", "primary", "running", 1, "4.1.5", 150020, 1000, None, None, None, False, False, (), AT
    )
    followers = (StreamingStandby(STANDBY, "streaming", "sync"), StreamingStandby(REMOTE, "streaming", "async"))
    replica = replace(base, role="replica", state="streaming", written=None, received=1000, replayed=1000)
    replica = replace(replica, replayed_at=AT - timedelta(seconds=90))
    return {
        PRIMARY: replace(base, followers=followers),
        STANDBY: replace(replica, synchronous=True),
        REMOTE: replace(replica, scope="citizen-db-changle", role="standby_leader"),
    }


def _build_etcd_reading(host: str, members: list[dict[str, str]]) -> EtcdReading:
    return EtcdReading(f"id of {host}", f"id of {members[0]['name']}", 3, "3.4.23", 40960, False, ())


def _build_host_reading(host: Host) -> HostReading:
    site, stanzas = host.site, host._variables.get("backup_stanzas", [])
    trips = {}
    for pair, milliseconds in ROUND_TRIP_MS.items():
        if site in pair:
            trips[pair[0] if pair[1] == site else pair[1]] = RoundTrip(milliseconds / 1000, 5.0)
    backups = {stanza["name"]: BackupAges(full=86_400, incremental=1200, archived=30) for stanza in stanzas}
    watches = WatchReading(dict.fromkeys(WATCH_UNITS, 2.0))
    return HostReading(
        0.1,
        "1.5.0",
        trips,
        backups,
        {"/": 9e9},
        failover=AgentReading(2.0),
        etcd_filter_up=True,
        running_units=frozenset(list_units(host)),
        watches=watches,
    )
