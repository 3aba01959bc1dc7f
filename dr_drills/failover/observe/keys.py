"""Reads a Patroni cluster's keys from etcd in one linearizable read."""

from __future__ import annotations

import json
from base64 import b64decode
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from dr_drills.failover.observe.services import Cluster
from govcloud.parallel import NoAnswer, Unknown, ask
from govcloud.text import Text
from health.probes.etcd import call, coded
from health.probes.web import Web
from health.status.readings import Ask
from topology.planning.world import NOBODY


@dataclass(frozen=True)
class Held:
    """The value of an etcd key, and the revision at which it was last modified."""

    text: str
    revision: int


@dataclass(frozen=True)
class StoreKeys:
    """A Patroni cluster's keys in etcd at one revision. `members` are the names of the etcd members."""

    scope: str
    revision: int
    held: Mapping[str, Held] = field(default_factory=dict)
    members: tuple[str, ...] = ()

    def text(self, name: str) -> str:
        """Return the value of one of the cluster's keys, such as `leader`, or an empty string if it is missing."""
        return self.held[name].text if name in self.held else ""

    def document(self, name: str) -> Any:
        """Return a key's value parsed as JSON, or None if it is missing. Raises NoAnswer if it is not JSON."""
        try:
            return json.loads(self.text(name)) if name in self.held else None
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
        """The name of the member that holds the leader lease, or NOBODY."""
        return self.text("leader") or NOBODY

    @property
    def promised(self) -> tuple[str, frozenset[str]]:
        """The leader and its synchronous standbys according to the `sync` key; both are empty if it is missing."""
        said = self.document("sync") or {}
        names = str(said.get("sync_standby") or "").split(",")
        return str(said.get("leader") or NOBODY), frozenset(name.strip() for name in names if name.strip())

    @property
    def follows(self) -> bool | None:
        """Whether the cluster is configured as a standby cluster; None if it has no configuration yet."""
        said = self.document("config")
        return bool(said.get("standby_cluster")) if isinstance(said, dict) else None


def path_of(scope: str, name: str) -> str:
    return f"/service/{scope}/{name}"


def read_keys(web: Web, address: str, scope: str, *, alone: bool = False) -> StoreKeys:
    """Read a cluster's keys through the etcd member at `address`. Raises NoAnswer.

    With `serializable`, that member answers from its own data without a quorum.
    """
    first = path_of(scope, "")
    asked = {"key": coded(first), "range_end": coded(first[:-1] + "0"), "serializable": alone}
    said = call(web, address, "kv/range", asked)
    rows = said.get("kvs") or []
    members = call(web, address, "cluster/member/list", {}).get("members") or []
    held = {
        b64decode(row["key"]).decode().removeprefix(first): Held(
            b64decode(row.get("value", "")).decode(), int(row.get("mod_revision") or 0)
        )
        for row in rows
    }
    names = tuple(sorted(str(row.get("name", "")) for row in members))
    return StoreKeys(scope, int((said.get("header") or {}).get("revision") or 0), held, names)


def read_first(web: Web, cluster: Cluster, site: str) -> tuple[str, StoreKeys]:
    """Return the address and keys of the first etcd member that responds, trying `site` first. Raises NoAnswer."""
    reason = Text("no members are configured", "未配置任何成员")
    for address in cluster.stores_from(site):
        try:
            return address, read_keys(web, address, cluster.scope)
        except NoAnswer as error:
            reason = error.what
    raise NoAnswer(
        Text(f"cannot read {cluster.scope} from etcd: {reason.en}", f"无法从 etcd 读取 {cluster.scope}：{reason.zh}"),
        code="etcd-keys-unreadable",
    )


def read_everywhere(
    web: Web,
    clusters: tuple[Cluster, ...],
    seconds: float,
    asking: Ask = ask,
    trusted: Collection[str] = (),
    *,
    alone: bool = False,
) -> dict[str, StoreKeys | Unknown]:
    """Query all etcd members of each cluster in parallel; return the newest keys, or the error, by scope.

    If a member at a `trusted` address responds, the others are ignored: they may belong to a replaced etcd cluster.
    With `serializable`, each member answers from its own data, which may be stale.
    """
    questions = {
        (cluster.scope, address): partial(read_keys, web, address, cluster.scope, alone=alone)
        for cluster in clusters
        for address in cluster.stores
    }
    told = asking(questions, seconds)
    return {
        cluster.scope: _newest({address: told[cluster.scope, address] for address in cluster.stores}, trusted)
        for cluster in clusters
    }


def _newest(answers: Mapping[str, StoreKeys | Unknown], trusted: Collection[str]) -> StoreKeys | Unknown:
    known = {address: said for address, said in answers.items() if isinstance(said, StoreKeys)}
    if known:
        believed = [said for address, said in known.items() if address in trusted] or list(known.values())
        return max(believed, key=lambda said: said.revision)
    silent = next((said for said in answers.values() if isinstance(said, Unknown)), None)
    return silent or Unknown(Text("no etcd members are configured", "未配置任何 etcd 成员"))
