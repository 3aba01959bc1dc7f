"""A small etcd client for the drill journal: reads, transactions, and failover between members."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import call, coded
from health.probes.fleet import Fleet
from health.probes.trust import Keys
from health.probes.web import Web

CALL_SECONDS = 1.0
PAGE = 200


@dataclass(frozen=True)
class Row:
    """An etcd key-value pair. `created` and `changed` are revisions; `lease` is the lease id, or empty."""

    key: str
    text: str
    created: int
    changed: int
    lease: str


class Quorum:
    """A client for one etcd cluster. Each request times out after `seconds` per member."""

    def __init__(self, name: str, addresses: tuple[str, ...], keys: Keys, seconds: float = CALL_SECONDS) -> None:
        self.name, self.addresses, self.keys = name, addresses, keys
        self._web = Web(keys, seconds)
        self._first = 0

    def call(self, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Send a request to each member until one responds, starting with the last that did. Raises NoAnswer."""
        first, reason = self._first, Text("no members are configured", "未配置成员")
        for turn in range(len(self.addresses)):
            number = (first + turn) % len(self.addresses)
            try:
                said = call(self._web, self.addresses[number], method, dict(body))
            except NoAnswer as error:
                reason = error.what
            else:
                self._first = number
                return said
        what = Text(f"etcd cluster {self.name}: {reason.en}", f"etcd 集群 {self.name}：{reason.zh}")
        raise NoAnswer(what, code="journal-etcd-unavailable")

    def transact(self, compare: list[dict[str, Any]], do: list[Any], otherwise: list[Any] | None = None) -> Answered:
        """Run `do` atomically if all comparisons hold, else `otherwise`. Raises NoAnswer if the outcome is unknown."""
        said = self.call("kv/txn", {"compare": compare, "success": do, "failure": otherwise or []})
        reads = [answer["response_range"] for answer in said.get("responses") or () if "response_range" in answer]
        rows = tuple(row for read in reads for row in rows_of(read))
        return Answered(bool(said.get("succeeded")), int(said["header"]["revision"]), rows)

    def row(self, key: str) -> Row | None:
        """Read one key with a linearizable read; return None if it does not exist. Raises NoAnswer."""
        return next(rows_of(self.call("kv/range", {"key": coded(key)})), None)

    def below(self, prefix: str) -> tuple[Row, ...]:
        """Read all keys under a prefix, sorted by key, at one revision. Needs quorum. Raises NoAnswer."""
        found: list[Row] = []
        revision = "0"
        while True:
            said = self.call("kv/range", ranged(prefix, found[-1].key + "\0" if found else prefix, revision))
            revision = said["header"]["revision"] if revision == "0" else revision
            found += rows_of(said)
            if not said.get("more"):
                return tuple(found)

    def remembered(self, address: str, prefix: str) -> tuple[int, tuple[Row, ...]]:
        """Return one member's revision and its keys under a prefix, with a serializable read that needs no quorum."""
        found: list[Row] = []
        while True:
            question = ranged(prefix, found[-1].key + "\0" if found else prefix, "0")
            said = call(self._web, address, "kv/range", {**question, "serializable": True})
            found += rows_of(said)
            if not said.get("more"):
                return int(said["header"]["revision"]), tuple(found)

    def document(self) -> dict[str, Any]:
        return {"name": self.name, "addresses": list(self.addresses)}


@dataclass(frozen=True)
class Answered:
    """The result of an etcd transaction: whether its comparisons held, its revision and the keys it read."""

    done: bool
    revision: int
    rows: tuple[Row, ...]


def ranged(prefix: str, start: str, revision: str) -> dict[str, Any]:
    """Build the range request for one page of the keys under a prefix."""
    after = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    return {"key": coded(start), "range_end": coded(after), "limit": str(PAGE), "revision": revision}


def rows_of(said: Mapping[str, Any]) -> Iterator[Row]:
    """Yield the key-value pairs of a range response."""
    for row in said.get("kvs") or ():
        yield Row(
            b64decode(row["key"]).decode(),
            b64decode(row.get("value", "")).decode(),
            int(row.get("create_revision") or 0),
            int(row.get("mod_revision") or 0),
            str(row.get("lease") or ""),
        )


def created_at(key: str, revision: int) -> dict[str, Any]:
    """Build a comparison that holds if the key was created at `revision`; 0 means that the key does not exist."""
    return {"target": "CREATE", "result": "EQUAL", "key": coded(key), "create_revision": str(revision)}


def putting(key: str, text: str, lease: str = "0") -> dict[str, Any]:
    """Build a transaction operation that writes a key."""
    return {"requestPut": {"key": coded(key), "value": coded(text), "lease": lease}}


def reading(key: str) -> dict[str, Any]:
    """Build a transaction operation that reads a key."""
    return {"requestRange": {"key": coded(key)}}


def quorums(fleet: Fleet, keys: Keys) -> tuple[Quorum, ...]:
    """Return clients for a cloud's etcd clusters: the one shared between sites first, then the single-site ones."""
    found = fleet.stores()
    shared = sorted(found, key=lambda name: len({place.site for place in found[name]}), reverse=True)
    return tuple(Quorum(name, tuple(str(p.own["etcd_address"]) for p in found[name]), keys) for name in shared)
