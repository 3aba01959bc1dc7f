"""Reads a Patroni cluster's keys from etcd in one linearizable read."""

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from dr_drills.failover.observe.services import PatroniCluster
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.probes.etcd import call_etcd
from health.probes.http_client import ProbeClient
from health.probing import ParallelCaller
from playbooks.host.database.patroni_leadership import WAIVER
from playbooks.host.etcd_api import EtcdKeyValue, build_prefix_range, parse_range
from topology.planning.cluster_state import NO_SITE


@dataclass(frozen=True)
class PatroniKeys:
    """A Patroni cluster's keys in etcd at one revision. `members` are the names of the etcd members."""

    scope: str
    revision: int
    entries: Mapping[str, EtcdKeyValue] = field(default_factory=dict)
    members: tuple[str, ...] = ()

    def get_text(self, name: str) -> str:
        """Return the value of one of the cluster's keys, such as `leader`, or an empty string if it is missing."""
        return self.entries[name].text if name in self.entries else ""

    def get_json(self, name: str) -> Any:
        """Return a key's value parsed as JSON, or None if it is missing. Raises NoAnswer if it is not JSON."""
        try:
            return json.loads(self.get_text(name)) if name in self.entries else None
        except ValueError as error:
            raise NoAnswer(
                Text(
                    f"the etcd key {self.scope}/{name} is not valid JSON",
                    f"etcd 键 {self.scope}/{name} 不是有效的 JSON",
                ),
                code="etcd-value-invalid",
            ) from error

    @property
    def leader(self) -> str:
        """The name of the Patroni member that holds the leader lease, or NO_SITE if no member holds it."""
        return self.get_text("leader") or NO_SITE

    @property
    def sync_state(self) -> tuple[str, frozenset[str]]:
        """The leader and its synchronous standbys according to the `sync` key; both are empty if it is missing."""
        response = self.get_json("sync") or {}
        names = str(response.get("sync_standby") or "").split(",")
        return str(response.get("leader") or NO_SITE), frozenset(name.strip() for name in names if name.strip())

    @property
    def is_standby_cluster(self) -> bool | None:
        """Whether the cluster is configured as a standby cluster; None if it has no configuration yet."""
        response = self.get_json("config")
        return bool(response.get("standby_cluster")) if isinstance(response, dict) else None

    @property
    def needs_partner(self) -> bool:
        """Whether the commits of the cluster's primary wait for a second site."""
        return bool((self.get_json("config") or {}).get("synchronous_mode_strict")) and not self.has_waiver

    @property
    def has_waiver(self) -> bool:
        return bool((self.get_json("config") or {}).get(WAIVER))


def build_key_path(scope: str, name: str) -> str:
    return f"/service/{scope}/{name}"


def read_patroni_keys(client: ProbeClient, address: str, scope: str, *, serializable: bool = False) -> PatroniKeys:
    """Read a cluster's keys through the etcd member at `address`. Raises NoAnswer.

    With `serializable`, that member answers from its own data without a quorum.
    """
    first = build_key_path(scope, "")
    response = call_etcd(client, address, "kv/range", {**build_prefix_range(first), "serializable": serializable})
    members = call_etcd(client, address, "cluster/member/list", {}).get("members") or []
    held = {row.key.removeprefix(first): row for row in parse_range(response)}
    names = tuple(sorted(str(entry.get("name", "")) for entry in members))
    return PatroniKeys(scope, int((response.get("header") or {}).get("revision") or 0), held, names)


def read_from_first_member(client: ProbeClient, cluster: PatroniCluster, site: str) -> tuple[str, PatroniKeys]:
    """Read Patroni's keys from the first etcd member that responds; return that member's address and the keys.

    Members at `site` are tried first. Raises NoAnswer if no member responds.
    """
    reason = Text("no etcd members are configured", "未配置任何成员")
    for address in cluster.sort_etcd_addresses(site):
        try:
            return address, read_patroni_keys(client, address, cluster.scope)
        except NoAnswer as error:
            reason = error.what
    raise NoAnswer(
        Text(f"cannot read {cluster.scope} from etcd: {reason.en}", f"无法从 etcd 读取 {cluster.scope}：{reason.zh}"),
        code="etcd-keys-unreadable",
    )


def read_from_all_members(
    client: ProbeClient,
    clusters: tuple[PatroniCluster, ...],
    seconds: float,
    run_calls: ParallelCaller = call_parallel,
    trusted: Collection[str] = (),
    *,
    serializable: bool = False,
) -> dict[str, PatroniKeys | Unknown]:
    """Read Patroni's keys from all etcd members in parallel; return the newest keys, or the error, by Patroni scope.

    If a member at a `trusted` address responds, the others are ignored: they may belong to a replaced etcd cluster.
    With `serializable`, each member answers from its own data, which may be stale.
    """
    calls = {
        (cluster.scope, address): partial(read_patroni_keys, client, address, cluster.scope, serializable=serializable)
        for cluster in clusters
        for address in cluster.etcd_addresses
    }
    responses = run_calls(calls, seconds)
    return {
        cluster.scope: _pick_newest(
            {address: responses[cluster.scope, address] for address in cluster.etcd_addresses}, trusted
        )
        for cluster in clusters
    }


def _pick_newest(answers: Mapping[str, PatroniKeys | Unknown], trusted: Collection[str]) -> PatroniKeys | Unknown:
    known = {address: response for address, response in answers.items() if isinstance(response, PatroniKeys)}
    if known:
        candidates = [response for address, response in known.items() if address in trusted] or list(known.values())
        return max(candidates, key=lambda response: response.revision)
    failure = next((response for response in answers.values() if isinstance(response, Unknown)), None)
    return failure or Unknown(Text("no etcd members are configured", "未配置任何 etcd 成员"))
