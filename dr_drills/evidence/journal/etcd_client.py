"""The controller's client for an etcd cluster, with failover between members and reads of many keys."""

from collections.abc import Mapping, Sequence
from typing import Any

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import call_etcd
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet
from playbooks.host.etcd_api import EtcdApi, EtcdKeyValue, Message, build_prefix_range, parse_range

REQUEST_TIMEOUT_S = 1.0
PAGE_SIZE = 200


class EtcdClient(EtcdApi):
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

    def get_prefix(self, prefix: str) -> tuple[EtcdKeyValue, ...]:
        """Read all keys under a prefix, sorted by key, at one revision. Needs quorum. Raises NoAnswer."""
        entries: list[EtcdKeyValue] = []
        revision = "0"
        while True:
            response = self.call("kv/range", {**_build_page_request(prefix, entries), "revision": revision})
            revision = response["header"]["revision"] if revision == "0" else revision
            entries += parse_range(response)
            if not response.get("more"):
                return tuple(entries)

    def get_prefix_from_member(self, address: str, prefix: str) -> tuple[int, tuple[EtcdKeyValue, ...]]:
        """Return one member's revision and its keys under a prefix, with a serializable read that needs no quorum."""
        entries: list[EtcdKeyValue] = []
        while True:
            request = _build_page_request(prefix, entries)
            response = call_etcd(self._web, address, "kv/range", {**request, "serializable": True})
            entries += parse_range(response)
            if not response.get("more"):
                return int(response["header"]["revision"]), tuple(entries)

    def document(self) -> dict[str, Any]:
        return {"name": self.name, "addresses": list(self.addresses)}


def _build_page_request(prefix: str, known: Sequence[EtcdKeyValue]) -> Message:
    return {**build_prefix_range(prefix, known[-1].key + "\0" if known else ""), "limit": str(PAGE_SIZE)}


def build_etcd_clients(fleet: Fleet, keys: ProbeCredentials) -> tuple[EtcdClient, ...]:
    """Return clients for a cloud's etcd clusters: the one shared between sites first, then the single-site ones."""
    clusters = fleet.etcd_clusters()
    shared = sorted(clusters, key=lambda name: len({host.site for host in clusters[name]}), reverse=True)
    return tuple(EtcdClient(name, tuple(host.etcd.address for host in clusters[name]), keys) for name in shared)
