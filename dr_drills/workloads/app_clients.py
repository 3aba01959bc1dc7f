"""Test clients that go through DNS (GSLB): one only resolves a name, the other also calls the application."""

import time
from collections.abc import Mapping, Sequence
from itertools import count
from typing import NamedTuple

from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, Attempt, AttemptOutcome, ClientKind
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.application import NotReceived, submit_form
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient, RequestTimeouts

DNS_TIMEOUT_S = 0.4
"""The timeout for one DNS server before the next is tried."""
CONNECT_TIMEOUT_S = 0.25
"""The connect timeout for one address before the next is tried, as browsers do (RFC 8305)."""


class ResolvedAddresses(NamedTuple):
    """A DNS answer: the index of the server that gave it, and the addresses."""

    server: int
    addresses: tuple[str, ...]


def resolve_with_fallback(servers: Sequence[str], name: str, first: int) -> ResolvedAddresses:
    """Query the DNS servers in order from index `first` until one returns addresses. Raises NoAnswer if none does."""
    reason = Text("no DNS server returned an address", "没有 DNS 服务器返回地址")
    for step in range(len(servers)):
        server = (first + step) % len(servers)
        try:
            addresses = resolve_name(servers[server], name, DNS_TIMEOUT_S).addresses
        except NoAnswer as error:
            reason = error.what
            continue
        if addresses:
            return ResolvedAddresses(server, addresses)
    raise NoAnswer(reason, code="dns-resolution-failed")


class DnsClient:
    """A test client that queries the DNS servers round-robin, falling back to the next if one does not respond."""

    kind = ClientKind.RESOLVER

    def __init__(self, name: str, service: str, servers: Mapping[str, str], fqdn: str) -> None:
        """`servers` maps each DNS server's address to its site; `fqdn` is the name to resolve."""
        self.name, self.service = name, service
        self._servers, self._fqdn = servers, fqdn
        self._attempt_counter = count()

    def attempt(self, marker: str) -> Attempt:  # noqa: ARG002 - a DNS query writes no marker
        began_s = time.monotonic()
        addresses = tuple(self._servers)
        try:
            result = resolve_with_fallback(addresses, self._fqdn, next(self._attempt_counter))
        except NoAnswer as error:
            return Attempt(self.name, "", began_s, time.monotonic(), AttemptOutcome.REFUSED, detail=error.what.en)
        where, answer = self._servers[addresses[result.server]], ", ".join(result.addresses)
        return Attempt(self.name, "", began_s, time.monotonic(), AttemptOutcome.ACKNOWLEDGED, where, answer)

    def close(self) -> None:
        """Do nothing: this client keeps no connections."""


class ApplicationClient:
    """A test client that acts as an end user: it resolves the application's name and submits a request.

    The attempt's unique ID (marker) is sent as the request's key. Each attempt starts at a different address and uses
    the first reachable one. A request that was sent is never retried; without a response, its outcome is indeterminate.
    """

    kind = ClientKind.CITIZEN

    def __init__(
        self, name: str, service: str, servers: Sequence[str], fqdn: str, client: ProbeClient, label: str, port: int
    ) -> None:
        """`servers` are DNS server addresses, of which the last to respond is tried first.

        `label` is stored with every record that the client writes. `port` is the application's port.
        """
        self.name, self.service = name, service
        self._servers, self._fqdn = servers, fqdn
        self._http, self._label, self._port = client, label, port
        self._attempt_counter, self._dns_server_index = count(), 0

    def attempt(self, marker: str) -> Attempt:
        began_s = time.monotonic()
        outcome, where, detail = self._submit(marker)
        return Attempt(self.name, marker, began_s, time.monotonic(), outcome, where, detail)

    def close(self) -> None:
        """Do nothing: the HTTP pool owns the connections."""

    def _submit(self, marker: str) -> tuple[AttemptOutcome, str, str]:
        try:
            self._dns_server_index, addresses = resolve_with_fallback(self._servers, self._fqdn, self._dns_server_index)
        except NoAnswer as error:
            return AttemptOutcome.REFUSED, "", f"DNS: {error.what.en}"
        first, until_s = next(self._attempt_counter) % len(addresses), time.monotonic() + ATTEMPT_TIMEOUT_S
        for address in (*addresses[first:], *addresses[:first]):
            result = self._submit_to(
                address, marker, RequestTimeouts(CONNECT_TIMEOUT_S, max(until_s - time.monotonic(), CONNECT_TIMEOUT_S))
            )
            if result:
                return result
        return AttemptOutcome.REFUSED, "", f"cannot connect to {', '.join(addresses)}"

    def _submit_to(
        self, address: str, marker: str, timeouts: RequestTimeouts
    ) -> tuple[AttemptOutcome, str, str] | None:
        """Submit the request to one address. Return (outcome, site, detail), or None if it is unreachable."""
        try:
            receipt = submit_form(self._http, address, marker, self._label, self._port, timeouts)
        except NotReached:
            return None
        except NoAnswer as error:
            outcome = AttemptOutcome.REFUSED if isinstance(error, NotReceived) else AttemptOutcome.INDETERMINATE
            return outcome, "", f"{address}: {error.what.en}"
        return AttemptOutcome.ACKNOWLEDGED, receipt.site, ""
