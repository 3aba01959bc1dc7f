"""Every combination of three members' data and states, as the probe readings that each engine would give."""

import json
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from itertools import product
from types import SimpleNamespace

from dr_drills.failover.observe.cluster_state import PollSnapshot, build_cluster_state
from dr_drills.failover.observe.mysql import build_group_state
from dr_drills.failover.observe.services import find_databases
from health.probes.mysql import read_member
from health.probes.patroni import read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.readings import Readings
from playbooks.host.database.patroni_leadership import LeaderCandidate
from playbooks.host.mysql import group
from tests.dr_drills import city
from tests.dr_drills.failover.observe.test_cluster_state import CITY as CITY_SCOPE
from tests.dr_drills.failover.observe.test_cluster_state import DR as DR_SCOPE
from tests.dr_drills.failover.observe.test_cluster_state import UNFENCED, build_dr_keys, build_keys

SITES = FIRST, SECOND, DR = ("donghai", "anxi", "changle")
FORK = 10
"""The writes up to this number are on the first timeline, or in the first group. A failover then began the second."""
WRITES = {
    "newest": frozenset(range(1, 21)),
    "stale": frozenset(range(1, 16)),
    "diverged": frozenset((*range(1, FORK + 1), *range(101, 113))),
    "reverted": frozenset(range(1, 6)),
    "empty": frozenset(),
}
"""Each kind of data by the numbers of its writes. A diverged copy has the most, but missed the failover."""
LOST = ("host-lost", "site-lost")
BYTES_PER_WRITE = 1000
PATRONI_HOSTS = dict(zip(SITES, (city.PRIMARY, city.STANDBY, city.REMOTE), strict=True))


def get_commit_time(write):
    return datetime(2026, 11, 22, tzinfo=UTC) + timedelta(seconds=write if write < 100 else FORK + (write - 100) / 100)


@dataclass(frozen=True)
class Case:
    """The data and the state of the member at each site."""

    data: dict[str, str]
    states: dict[str, str]

    def get_writes(self, site):
        return WRITES[self.data[site]]

    def get_age(self, site):
        """Return a number that is lower for newer data."""
        return list(WRITES).index(self.data[site])

    def list_sites(self, *states):
        return [site for site in SITES if self.states[site] in states]

    @property
    def intact(self):
        return [site for site in SITES if self.states[site] not in LOST and self.data[site] != "empty"]

    @property
    def primary(self):
        return min(self.list_sites("serving"), key=self.get_age, default="")

    @property
    def trusted(self):
        """The active sites that the cluster's records list as up to date, which they were before they lost data."""
        return [site for site in (FIRST, SECOND) if self.data[site] in {"newest", "reverted", "empty"}]


def list_cases():
    """Yield the combinations that can occur. Some active site was the primary, and nothing serves without data."""
    for data, states in product(product(WRITES, repeat=3), product(("serving", "stuck", *LOST), repeat=3)):
        case = Case(dict(zip(SITES, data, strict=True)), dict(zip(SITES, states, strict=True)))
        serving = case.list_sites("serving")
        has_quorum = len(case.list_sites("site-lost")) < 2
        if case.trusted and (not serving or (has_quorum and set(serving) <= set(case.intact))):
            yield case


class Postgresql:
    """The readings of Patroni and etcd. A copy's surplus is measured in WAL."""

    per_write = BYTES_PER_WRITE

    def observe(self, case):
        statuses = {PATRONI_HOSTS[site]: self._read_patroni(case, site) for site in SITES}
        readings = city.swapped(read_patroni, statuses, city.dark(*case.list_sites("site-lost")))
        keys, has_quorum = self._build_keys(case), len(case.list_sites("site-lost")) < 2
        dr_keys = build_dr_keys(config={"ttl": 20}) if case.primary == DR else build_dr_keys()
        linearizable = {
            CITY_SCOPE: keys if has_quorum else city.SILENT,
            DR_SCOPE: city.SILENT if case.states[DR] in LOST else dr_keys,
        }
        if case.primary == DR:
            routed = ProxyReading({"citizen-db-write": (city.REMOTE,)})
            readings = city.swapped(
                read_proxy,
                {host: routed for host, one in readings.of(read_proxy).items() if one != city.SILENT},
                readings,
            )
        snapshot = PollSnapshot(readings, linearizable, UNFENCED, records={CITY_SCOPE: keys})
        return build_cluster_state(city.everyone(), find_databases(city.everyone())[CITY_SCOPE], snapshot)

    def list_elected(self, case):
        """Return the sites whose leader guard lets them take the vacant lease."""
        keys = {name: (entry.text, entry.revision) for name, entry in self._build_keys(case).entries.items()}
        running = [site for site in case.intact if site != DR and len(case.list_sites("site-lost")) < 2]
        missing = {site: "it lacks recorded WAL" * (case.data[site] == "reverted") for site in running}
        guards = {
            site: LeaderCandidate(PATRONI_HOSTS[site], "", keys, "replica", lambda: 2, missing[site])
            for site in running
        }
        return [site for site, guard in guards.items() if not guard.find_refusal()]

    def _read_patroni(self, case, site):
        if case.states[site] in LOST:
            return city.SILENT
        status, writes = city.patroni(city.STANDBY, synchronous=False, streams=False), case.get_writes(site)
        if not writes:
            return replace(
                status,
                role="uninitialized",
                state="stopped",
                timeline=None,
                received=None,
                replayed=None,
                replayed_at=None,
            )
        end, timeline = len(writes) * BYTES_PER_WRITE, 2 if FORK + 1 in writes else 1
        status = replace(
            status,
            state="running",
            timeline=timeline,
            received=end,
            replayed=end,
            replayed_at=get_commit_time(max(writes)),
        )
        if site == case.primary:
            return replace(status, role="primary", written=end, received=None, replayed=None, replayed_at=None)
        return replace(status, role="standby_leader" if site == DR else "replica")

    def _build_keys(self, case):
        names, members = [PATRONI_HOSTS[site] for site in case.trusted], {}
        for site in set(case.intact) - {DR}:
            status = self._read_patroni(case, site)
            tags = {
                "govcloud_reverted": case.data[site] == "reverted",
                "govcloud_complete": case.data[site] == "newest",
            }
            members[f"members/{PATRONI_HOSTS[site]}"] = {
                "timeline": status.timeline,
                "xlog_location": status.replayed,
                "tags": tags,
            }
        return build_keys(
            leader=PATRONI_HOSTS[case.primary] if case.primary not in {"", DR} else None,
            sync={"leader": names[0], "sync_standby": ",".join(names[1:])},
            config={"synchronous_mode": True},
            status={"optime": len(WRITES["newest"]) * BYTES_PER_WRITE},
            history=json.dumps([[1, FORK * BYTES_PER_WRITE, "no recovery target specified"]]),
            **members,
        )


class Mysql:
    """The statuses of the members' agents. A reverted member's records are as old as its data."""

    per_write = 1
    groups = ("00000001-0000-4000-8000-000000000001", "00000002-0000-4000-8000-000000000002")
    hosts = tuple(
        SimpleNamespace(name=site, site=site, active=site != DR, service="content", kind="mysql") for site in SITES
    )
    fleet = SimpleNamespace(
        sites=SITES, hosts=(*hosts, *(SimpleNamespace(name=f"proxy-{site}", site=site) for site in SITES))
    )

    def observe(self, case):
        members = self._read_members(case)
        proxies = {
            f"proxy-{site}": city.SILENT if case.states[site] == "site-lost" else ProxyReading({}) for site in SITES
        }
        readings = Readings(
            {read_member: {site: members.get(site, city.SILENT) for site in SITES}, read_proxy: proxies}
        )
        return build_group_state(self.fleet, self.hosts, PollSnapshot(readings, fences=UNFENCED))

    def list_elected(self, case):
        """Return the sites whose agent starts a group by itself."""
        members = self._read_members(case)
        decisions = {
            site: group.decide(own, {name: one for name, one in members.items() if name != site}, list(SITES))
            for site, own in members.items()
        }
        return [site for site, one in decisions.items() if one.action is group.Action.START_GROUP]

    def _read_members(self, case):
        return {site: self._read_member(case, site) for site in SITES if case.states[site] not in LOST}

    def _read_member(self, case, site):
        writes = case.get_writes(site)
        counts = (sum(not FORK < one < 100 for one in writes), sum(FORK < one < 100 for one in writes))
        gtids = ",".join(f"{name}:1-{count}" for name, count in zip(self.groups, counts, strict=True) if count)
        applied_at = get_commit_time(max(writes)).timestamp() if writes else 0.0
        status = group.MemberStatus(
            site,
            site == DR,
            group.OFFLINE,
            executed=gtids,
            transactions=gtids,
            last_view=sorted(SITES) if writes else [],
            applied_at=applied_at,
            was_running=bool(writes),
        )
        if case.states[site] != "serving":
            return status
        is_primary, view = site == case.primary, dict.fromkeys(case.list_sites("serving"), group.ONLINE)
        permits = [group.ALONE] * (len(view) == 1) + [group.AT_DR] * (site == DR and is_primary)
        return replace(
            status,
            state=group.ONLINE,
            group=self.groups[counts[1] > 0],
            members=view,
            primary=case.primary,
            is_writable=is_primary,
            is_serving=is_primary,
            permits=permits,
        )
