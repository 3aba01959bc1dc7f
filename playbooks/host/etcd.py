"""A host's requests to etcd: to one member, or with short timeouts and failover between members."""

from __future__ import annotations

import http.client
import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any

from playbooks.host.etcd_api import (
    EtcdApi,
    EtcdKeyValue,
    build_delete_op,
    build_get_op,
    build_prefix_range,
    build_put_op,
    build_range,
    compare_revision,
    parse_range,
)
from playbooks.host.tls import create_tls_context

PORT = 2379
TIMEOUT_S = 3.0
QUORUM_READ = ("kv/range", {"key": "AA=="})
"""A linearizable read. A member answers it only if it has a quorum and is up to date."""
Connect = Callable[[str], http.client.HTTPConnection]


class EtcdUnavailable(Exception):
    """An etcd request failed, timed out or reached a member without quorum. A write may still have been applied."""


@dataclass(frozen=True)
class Transaction:
    """An etcd transaction: deletes, then puts, applied only if every key in `expected` still has the given revision.

    Revision 0 means that the key does not exist. A put is a key, a value and a lease id, which may be empty.
    """

    expected: Mapping[str, int]
    deletes: tuple[str, ...] = ()
    puts: tuple[tuple[str, str, str], ...] = ()


def connect_with_host_certificate(address: str, timeout: float = TIMEOUT_S) -> http.client.HTTPConnection:
    """Return a mutual-TLS connection to an etcd member. Raises EtcdUnavailable while the certificate is being renewed.

    Certificates are reread each time, so renewals take effect.
    """
    try:
        return http.client.HTTPSConnection(address, PORT, timeout=timeout, context=create_tls_context())
    except OSError as error:
        raise EtcdUnavailable(f"cannot load the host's certificate: {error}") from error


def send_request(connection: http.client.HTTPConnection, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
    """Send one request, such as `kv/range`, and return the answer. Raises EtcdUnavailable."""
    try:
        connection.request("POST", f"/v3/{method}", json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read()
        if response.status == http.client.OK:
            return dict(json.loads(text))
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise EtcdUnavailable(str(error)) from error
    raise EtcdUnavailable(text[:200].decode(errors="replace").strip())


def query_member(address: str, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
    """Send one request over a new connection, and return the answer, or {} if the member gives none."""
    with suppress(EtcdUnavailable), closing(connect_with_host_certificate(address)) as connection:
        return send_request(connection, method, body)
    return {}


class AgentEtcdClient(EtcdApi):
    """An etcd client that switches to the next member after a failure. On EtcdUnavailable, the caller must retry.

    `list_members` returns the addresses of the members that are worth trying now, the nearest first.
    """

    def __init__(self, list_members: Callable[[], Sequence[str]], connect: Connect, timeout: float) -> None:
        self._list_members, self._connect, self._timeout = list_members, connect, timeout
        self._connections: dict[str, http.client.HTTPConnection] = {}
        self._member = ""
        self._failures = 0

    def read(self, prefixes: Sequence[str]) -> dict[str, EtcdKeyValue]:
        """Return all keys with these prefixes, linearizably and at one revision."""
        result = self.transact([], [build_get_op(build_prefix_range(prefix)) for prefix in prefixes])
        return {row.key: row for row in result.rows}

    def read_last(self, prefix: str) -> tuple[int, EtcdKeyValue | None]:
        """Return the number of keys with a prefix, and the one that was created last."""
        order = {"sort_order": "DESCEND", "sort_target": "CREATE", "limit": "1"}
        answer = self.call("kv/range", {**build_prefix_range(prefix), **order})
        return int(answer.get("count", 0)), next(iter(parse_range(answer)), None)

    def commit(self, transaction: Transaction) -> bool:
        """Send a transaction to etcd; return whether its revision checks passed and it was applied."""
        compare = [compare_revision(key, revision) for key, revision in transaction.expected.items()]
        deletes = [build_delete_op(build_range(key)) for key in transaction.deletes]
        puts = [build_put_op(key, text, lease) for key, text, lease in transaction.puts]
        return self.transact(compare, [*deletes, *puts]).succeeded

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
        self._connections.clear()

    def call(self, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
        members = self._list_members()
        if self._member not in members:
            self._member = members[0]
        try:
            answer = self._send(method, body)
        except EtcdUnavailable as error:
            failed, self._member = self._member, members[(members.index(self._member) + 1) % len(members)]
            self._failures += 1
            self.close()
            raise EtcdUnavailable(f"{failed}: {error}") from error
        self._failures = 0
        return answer

    def _send(self, method: str, body: Mapping[str, Any]) -> dict[str, Any]:
        if self._member not in self._connections:
            self._connections[self._member] = self._connect(self._member)
        connection = self._connections[self._member]
        # A request that was forwarded to a lost etcd leader is never answered, so the first attempts are short. Later
        # ones are longer, or an etcd that is merely slow would never be waited for.
        connection.timeout = self._timeout if self._failures < 6 else 5 * self._timeout
        if connection.sock is not None:
            connection.sock.settimeout(connection.timeout)
        return send_request(connection, method, body)
