"""A small etcd client for the drill journal: reads, transactions, and failover between members."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import call_etcd, encode_base64
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet

REQUEST_TIMEOUT_S = 1.0
PAGE_SIZE = 200


@dataclass(frozen=True)
class EtcdKeyValue:
    """An etcd key-value pair. `created` and `changed` are revisions; `lease` is the lease id, or empty."""

    key: str
    text: str
    created: int
    changed: int
    lease: str


class EtcdClient:
    """A client for one etcd cluster. Each request times out after `seconds` per member."""

    def __init__(
        self, name: str, addresses: tuple[str, ...], keys: ProbeCredentials, seconds: float = REQUEST_TIMEOUT_S
    ) -> None:
        self.name, self.addresses, self.keys = name, addresses, keys
        self._web = ProbeClient(keys, seconds)
        self._first = 0

    def call(self, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Send a request to the etcd members in turn until one responds. Raises NoAnswer if none does.

        The member that answered the previous request is tried first.
        """
        first, reason = self._first, Text("no members are configured", "未配置成员")
        for attempt in range(len(self.addresses)):
            number = (first + attempt) % len(self.addresses)
            try:
                response = call_etcd(self._web, self.addresses[number], method, dict(body))
            except NoAnswer as error:
                reason = error.what
            else:
                self._first = number
                return response
        what = Text(f"etcd cluster {self.name}: {reason.en}", f"etcd 集群 {self.name}：{reason.zh}")
        raise NoAnswer(what, code="journal-etcd-unavailable")

    def transact(
        self, compare: list[dict[str, Any]], do: list[Any], otherwise: list[Any] | None = None
    ) -> EtcdTransactionResult:
        """Run `do` atomically if all comparisons hold, else `otherwise`. Raises NoAnswer if the outcome is unknown."""
        response = self.call("kv/txn", {"compare": compare, "success": do, "failure": otherwise or []})
        reads = [answer["response_range"] for answer in response.get("responses") or () if "response_range" in answer]
        entries = tuple(entry for read in reads for entry in parse_range_response(read))
        return EtcdTransactionResult(bool(response.get("succeeded")), int(response["header"]["revision"]), entries)

    def get_key(self, key: str) -> EtcdKeyValue | None:
        """Read one key with a linearizable read; return None if it does not exist. Raises NoAnswer."""
        return next(parse_range_response(self.call("kv/range", {"key": encode_base64(key)})), None)

    def get_prefix(self, prefix: str) -> tuple[EtcdKeyValue, ...]:
        """Read all keys under a prefix, sorted by key, at one revision. Needs quorum. Raises NoAnswer."""
        entries: list[EtcdKeyValue] = []
        revision = "0"
        while True:
            response = self.call(
                "kv/range", build_range_request(prefix, entries[-1].key + "\0" if entries else prefix, revision)
            )
            revision = response["header"]["revision"] if revision == "0" else revision
            entries += parse_range_response(response)
            if not response.get("more"):
                return tuple(entries)

    def get_prefix_from_member(self, address: str, prefix: str) -> tuple[int, tuple[EtcdKeyValue, ...]]:
        """Return one member's revision and its keys under a prefix, with a serializable read that needs no quorum."""
        entries: list[EtcdKeyValue] = []
        while True:
            request = build_range_request(prefix, entries[-1].key + "\0" if entries else prefix, "0")
            response = call_etcd(self._web, address, "kv/range", {**request, "serializable": True})
            entries += parse_range_response(response)
            if not response.get("more"):
                return int(response["header"]["revision"]), tuple(entries)

    def document(self) -> dict[str, Any]:
        return {"name": self.name, "addresses": list(self.addresses)}


@dataclass(frozen=True)
class EtcdTransactionResult:
    """The result of an etcd transaction: whether its comparisons held, its revision and the keys it read."""

    succeeded: bool
    revision: int
    rows: tuple[EtcdKeyValue, ...]


def build_range_request(prefix: str, start: str, revision: str) -> dict[str, Any]:
    """Build the range request for one page of the keys under a prefix."""
    after = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    return {
        "key": encode_base64(start),
        "range_end": encode_base64(after),
        "limit": str(PAGE_SIZE),
        "revision": revision,
    }


def parse_range_response(response: Mapping[str, Any]) -> Iterator[EtcdKeyValue]:
    """Yield the key-value pairs of a range response."""
    for entry in response.get("kvs") or ():
        yield EtcdKeyValue(
            b64decode(entry["key"]).decode(),
            b64decode(entry.get("value", "")).decode(),
            int(entry.get("create_revision") or 0),
            int(entry.get("mod_revision") or 0),
            str(entry.get("lease") or ""),
        )


def compare_create_revision(key: str, revision: int) -> dict[str, Any]:
    """Build a comparison that holds if the key was created at `revision`; 0 means that the key does not exist."""
    return {"target": "CREATE", "result": "EQUAL", "key": encode_base64(key), "create_revision": str(revision)}


def build_put_op(key: str, text: str, lease: str = "0") -> dict[str, Any]:
    """Build a transaction operation that writes a key."""
    return {"requestPut": {"key": encode_base64(key), "value": encode_base64(text), "lease": lease}}


def build_get_op(key: str) -> dict[str, Any]:
    """Build a transaction operation that reads a key."""
    return {"requestRange": {"key": encode_base64(key)}}


def build_etcd_clients(fleet: Fleet, keys: ProbeCredentials) -> tuple[EtcdClient, ...]:
    """Return clients for a cloud's etcd clusters: the one shared between sites first, then the single-site ones."""
    clusters = fleet.etcd_clusters()
    shared = sorted(clusters, key=lambda name: len({host.site for host in clusters[name]}), reverse=True)
    return tuple(EtcdClient(name, tuple(host.etcd.address for host in clusters[name]), keys) for name in shared)
