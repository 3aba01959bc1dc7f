"""The messages and operations of etcd's JSON gateway, for the hosts and the controller."""

from __future__ import annotations

from abc import ABC, abstractmethod
from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

Message = dict[str, Any]


@dataclass(frozen=True)
class EtcdKeyValue:
    """A key's value, the revisions of its last change and its creation, and its lease id, which may be empty."""

    text: str
    revision: int
    created: int = 0
    key: str = ""
    lease: str = ""


@dataclass(frozen=True)
class TransactionResult:
    """Whether a transaction's comparisons held, etcd's revision after it, and the keys that it read."""

    succeeded: bool
    revision: int
    rows: tuple[EtcdKeyValue, ...]


class EtcdApi(ABC):
    """Operations on an etcd cluster. A subclass chooses the member, the route and the timeout of each request."""

    @abstractmethod
    def call(self, method: str, body: Mapping[str, Any]) -> Message:
        """Send a request, such as `kv/range`, and return the response.

        It raises if there is none, so no operation can mistake silence for a missing key or a rejected write.
        """

    def transact(
        self, compare: Sequence[Message], do: Sequence[Message], otherwise: Sequence[Message] = ()
    ) -> TransactionResult:
        """Run `do` atomically if all comparisons hold, else `otherwise`."""
        response = self.call("kv/txn", {"compare": compare, "success": do, "failure": otherwise})
        reads = (part.get("response_range", {}) for part in response.get("responses") or ())
        rows = tuple(row for read in reads for row in parse_range(read))
        return TransactionResult(bool(response.get("succeeded")), int(response["header"]["revision"]), rows)

    def get_key(self, key: str) -> EtcdKeyValue | None:
        """Read one key linearizably, and return None if it does not exist."""
        return next(iter(parse_range(self.call("kv/range", build_range(key)))), None)

    def grant_lease(self, seconds: int) -> str:
        return str(self.call("lease/grant", {"TTL": str(seconds)})["ID"])

    def renew_lease(self, lease: str) -> bool:
        """Renew a lease, and return whether it still existed."""
        return int((self.call("lease/keepalive", {"ID": lease}).get("result") or {}).get("TTL") or 0) > 0


def encode_base64(text: str) -> str:
    return b64encode(text.encode(errors="surrogateescape")).decode()


def build_range(key: str, end: str = "") -> Message:
    """Select one key, or the keys from `key` up to but excluding `end`."""
    return {"key": encode_base64(key), **({"range_end": encode_base64(end)} if end else {})}


def build_prefix_range(prefix: str, start: str = "") -> Message:
    """Select the keys with a prefix, or only those from `start` on."""
    return build_range(start or prefix, prefix[:-1] + chr(ord(prefix[-1]) + 1))


def parse_range(response: Mapping[str, Any]) -> list[EtcdKeyValue]:
    """Return the keys of a range response. A key that is not UTF-8 keeps its bytes, so a next page can follow it."""
    return [
        EtcdKeyValue(
            text=b64decode(row.get("value", "")).decode(errors="replace"),
            revision=int(row.get("mod_revision") or 0),
            created=int(row.get("create_revision") or 0),
            key=b64decode(row["key"]).decode(errors="surrogateescape"),
            lease=str(row.get("lease") or ""),
        )
        for row in response.get("kvs") or ()
    ]


def compare_revision(key: str, revision: int) -> Message:
    """Build a comparison that holds if the key was last changed at `revision`; 0 means that it does not exist."""
    return {"target": "MOD", "result": "EQUAL", "key": encode_base64(key), "mod_revision": str(revision)}


def compare_create_revision(key: str, revision: int) -> Message:
    """Build a comparison that holds if the key was created at `revision`; 0 means that it does not exist."""
    return {"target": "CREATE", "result": "EQUAL", "key": encode_base64(key), "create_revision": str(revision)}


def build_get_op(keys: Message) -> Message:
    return {"requestRange": keys}


def build_put_op(key: str, text: str, lease: str = "") -> Message:
    return {"requestPut": {"key": encode_base64(key), "value": encode_base64(text), "lease": lease or "0"}}


def build_delete_op(keys: Message) -> Message:
    return {"requestDeleteRange": keys}
