"""Readings of the Quanzhou cloud with a single fault each, and the findings that the fault must cause."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.probes.application import HealthReading, read_health
from health.probes.etcd import read_etcd, read_quota
from health.probes.exporter import AgentReading, BackupAges, BackupBudget, HostReading, read_host
from health.probes.gslb import DnsReading, resolve_name
from health.probes.patroni import StreamingStandby, read_patroni
from health.probes.postgresql import CommitSetting, ReplicationSlot, probe_pooler, read_postgres
from health.probes.proxy import ProxyReading, read_proxy
from health.probes.repository import RepositoryReading, read_repository
from health.readings import Readings
from tests.dr_drills.city import (
    AT,
    NAME,
    PRIMARY,
    REMOTE,
    SERVER,
    SHUT,
    SILENT,
    STANDBY,
    patroni,
    swapped,
    well,
)


def etcd_reading(host: str, **more: Any) -> Any:
    return replace(well().of(read_etcd)[host], **more)


def host_reading(name: str, **more: Any) -> HostReading:
    reading = well().of(read_host)[name]
    assert isinstance(reading, HostReading)
    return replace(reading, **more)


def readings_with_server(host: str, **more: Any) -> Readings:
    """Return healthy readings, except for these fields of one PostgreSQL server's reading."""
    return swapped(read_postgres, {host: replace(SERVER, **more)})


S08, S08_STANDBY = (("S08", "fail", "citizen-db", host) for host in (PRIMARY, STANDBY))
S10 = ("S10", "fail", "citizen-db", PRIMARY)
DNS_QUERY = ("entrance-anxi-1", NAME)
CASES: dict[str, tuple[Readings, set[tuple[str, str, str, str]]]] = {
    "two-primaries": (
        swapped(read_patroni, {STANDBY: patroni(PRIMARY, followers=())}),
        {("S01", "fail", "citizen-db", "")},
    ),
    "no-primary": (
        swapped(read_patroni, {PRIMARY: patroni(STANDBY, synchronous=False)}),
        {
            ("S01", "fail", "citizen-db", ""),
            ("S02", "unknown", "citizen-db", ""),
            ("S04", "unknown", "citizen-db", PRIMARY),
            ("S04", "unknown", "citizen-db", STANDBY),
            ("S04", "unknown", "citizen-db-changle", REMOTE),
        },
    ),
    "nobody-synchronous": (
        swapped(
            read_patroni, {PRIMARY: patroni(PRIMARY, followers=(StreamingStandby(STANDBY, "streaming", "async"),))}
        ),
        {("S02", "fail", "citizen-db", PRIMARY)},
    ),
    "database-stopped": (
        swapped(read_patroni, {STANDBY: patroni(STANDBY, state="stopped")}),
        {("S03", "fail", "citizen-db", STANDBY)},
    ),
    "database-shut": (swapped(read_patroni, {STANDBY: SHUT}), {("S03", "fail", "citizen-db", STANDBY)}),
    "far-behind": (
        swapped(read_patroni, {REMOTE: patroni(REMOTE, replayed=900, replayed_at=AT - timedelta(seconds=31))}),
        {("S04", "fail", "citizen-db-changle", REMOTE)},
    ),
    "twin-timelines": (
        swapped(read_patroni, {STANDBY: patroni(STANDBY, timeline=2)}),
        {("S05", "fail", "citizen-db", STANDBY)},
    ),
    "old-patroni": (
        swapped(read_patroni, {STANDBY: patroni(STANDBY, patroni="3.0.2")}),
        {("S06", "fail", "citizen-db", STANDBY)},
    ),
    "paused": (swapped(read_patroni, {PRIMARY: patroni(PRIMARY, paused=True)}), {("S07", "fail", "citizen-db", "")}),
    "copy-without-log": (
        swapped(read_patroni, {STANDBY: patroni(STANDBY, streams=False)}),
        {("S04", "fail", "citizen-db", STANDBY)},
    ),
    "other-rows": (
        swapped(read_patroni, {PRIMARY: patroni(PRIMARY, system="1"), REMOTE: patroni(REMOTE, system="2")}),
        {("S05", "fail", "citizen-db-changle", REMOTE)},
    ),
    "commits-wait-for-nobody": (
        readings_with_server(STANDBY, commits=(CommitSetting("SYSTEM", "local"),)),
        {S08_STANDBY},
    ),
    "reports-wait-for-nobody": (readings_with_server(PRIMARY, commits=(CommitSetting("ROLE reports", "off"),)), {S08}),
    "nobody-named": (readings_with_server(PRIMARY, standbys=""), {S08}),
    "too-many-connections": (
        swapped(read_postgres, {PRIMARY: SILENT}),
        {("S08", "unknown", "citizen-db", PRIMARY)},
    ),
    "archive-fails": (
        readings_with_server(PRIMARY, failures=7, unarchived=99 << 20),
        {("S09", "fail", "citizen-db", PRIMARY)},
    ),
    "archive-command-is-true": (
        readings_with_server(STANDBY, archive_command="/bin/true"),
        {("S09", "fail", "citizen-db", STANDBY)},
    ),
    "fsync-off": (readings_with_server(STANDBY, fsync=False), {S08_STANDBY}),
    "pooler-stopped": (
        swapped(probe_pooler, {PRIMARY: True, STANDBY: SHUT}),
        {("S18", "fail", "citizen-db", STANDBY)},
    ),
    "wraparound-near": (readings_with_server(PRIMARY, xid_age=1_100_000_000), {("S17", "fail", "citizen-db", PRIMARY)}),
    "connections-used-up": (
        swapped(read_postgres, {PRIMARY: Unknown(Text("FATAL: sorry, too many clients already", ""))}),
        {("S16", "fail", "citizen-db", PRIMARY)},
    ),
    "repository-away": (
        swapped(read_host, {PRIMARY: host_reading(PRIMARY, queued={"files-changle-1": 400.0, "files-donghai-1": 3.0})}),
        {("S09", "fail", "citizen-db", PRIMARY)},
    ),
    "archive-never-began": (
        readings_with_server(PRIMARY, archived=None, unarchived=None, failures=20),
        {("S09", "fail", "citizen-db", PRIMARY)},
    ),
    "slot-lost": (readings_with_server(PRIMARY, slots=(ReplicationSlot("citizen_db_changle", "lost", None),)), {S10}),
    "log-fills-the-disk": (
        readings_with_server(PRIMARY, slots=(ReplicationSlot("citizen_db_changle", "extended", 10**10),)),
        {S10},
    ),
    "no-majority": (
        swapped(read_etcd, {"quorum-anxi-1": etcd_reading("quorum-anxi-1", leader=""), "quorum-changle-1": SHUT}),
        {
            ("S11", "fail", "quorum", ""),
            ("S13", "fail", "quorum", "quorum-anxi-1"),
            ("S13", "fail", "quorum", "quorum-changle-1"),
        },
    ),
    "no-margin": (
        swapped(read_etcd, {"quorum-changle-1": SHUT}),
        {("S12", "fail", "quorum", ""), ("S13", "fail", "quorum", "quorum-changle-1")},
    ),
    "two-leaders": (
        swapped(read_etcd, {"quorum-changle-1": etcd_reading("quorum-changle-1", leader="other")}),
        {("S12", "fail", "quorum", ""), ("S13", "fail", "quorum", "quorum-changle-1")},
    ),
    "etcd-full": (
        swapped(read_etcd, {"quorum-anxi-1": etcd_reading("quorum-anxi-1", alarms=("NOSPACE",))}),
        {("S14", "fail", "quorum", "quorum-anxi-1")},
    ),
    "etcd-nearly-full": (
        swapped(read_quota, {"quorum-anxi-1": 50_000.0}),
        {("S15", "fail", "quorum", "quorum-anxi-1")},
    ),
    "etcd-filter-stopped": (
        swapped(read_host, {"quorum-anxi-1": host_reading("quorum-anxi-1", etcd_filter_up=False)}),
        {("S19", "fail", "quorum", "quorum-anxi-1")},
    ),
    "entrance-empty": (
        swapped(resolve_name, {DNS_QUERY: DnsReading((), None)}),
        {("S21", "fail", NAME, "entrance-anxi-1")},
    ),
    "entrance-to-a-stranger": (
        swapped(resolve_name, {DNS_QUERY: DnsReading(("192.0.2.1",), 5)}),
        {("S22", "fail", NAME, "entrance-anxi-1")},
    ),
    "entrance-slow-to-forget": (
        swapped(resolve_name, {DNS_QUERY: DnsReading(well().of(resolve_name)[DNS_QUERY].addresses, 60)}),  # type: ignore[union-attr]  # the good readings have no unknown
        {("S23", "fail", NAME, "entrance-anxi-1")},
    ),
    "proxy-nowhere": (
        swapped(read_proxy, {"entrance-anxi-1": ProxyReading({"citizen-db-write": ()})}),
        {("S24", "fail", "citizen-db", "entrance-anxi-1")},
    ),
    "proxy-to-the-old-primary": (
        swapped(read_proxy, {"entrance-anxi-1": ProxyReading({"citizen-db-write": (STANDBY,)})}),
        {("S25", "fail", "citizen-db", ""), ("S26", "fail", "citizen-db", "entrance-anxi-1")},
    ),
    "dr-not-waiting": (
        swapped(read_health, {"certificates-changle-1": HealthReading("unavailable", "changle", "")}),
        {("S31", "fail", "certificates", "certificates-changle-1")},
    ),
    "empty-repository": (
        swapped(read_repository, {"packages-anxi-1": RepositoryReading(0)}),
        {("S41", "fail", "packages", "packages-anxi-1")},
    ),
    "never-backed-up": (
        swapped(read_host, {"files-changle-1": host_reading("files-changle-1", backups={})}),
        {("S51", "fail", "citizen-db", "files-changle-1")},
    ),
    "log-not-archived": (
        swapped(
            read_host, {"files-changle-1": host_reading("files-changle-1", backups={"citizen-db": BackupAges(full=60)})}
        ),
        {("S51", "fail", "citizen-db", "files-changle-1")},
    ),
    "old-backup": (
        swapped(
            read_host,
            {"files-changle-1": host_reading("files-changle-1", backups={"citizen-db": BackupAges(9e5, 2e5, 1.0)})},
        ),
        {("S52", "fail", "citizen-db", "files-changle-1")},
    ),
    "backups-over-budget": (
        swapped(read_host, {"files-changle-1": host_reading("files-changle-1", backup_budget=BackupBudget(9, 9, 1))}),
        {("S63", "fail", "citizen-db", "files-changle-1")},
    ),
    "wal-dropped": (
        swapped(read_host, {PRIMARY: host_reading(PRIMARY, lost_wal={("files-changle-1", "dropped"): 1.0})}),
        {("S64", "fail", "citizen-db", "files-changle-1")},
    ),
    "failover-agent-frozen": (
        swapped(read_host, {"quorum-anxi-1": host_reading("quorum-anxi-1", failover=AgentReading(31.0))}),
        {("S91", "fail", "citizen-db", "quorum-anxi-1")},
    ),
    "wrong-clock": (
        swapped(read_host, {"quorum-anxi-1": host_reading("quorum-anxi-1", skew=-3600.0)}),
        {("S72", "fail", "hosts", "quorum-anxi-1")},
    ),
}
