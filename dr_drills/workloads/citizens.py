"""Test clients that go through DNS (GSLB): one only resolves a name, the other also calls the application."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from itertools import count
from typing import NamedTuple

from dr_drills.workloads.attempts import CALL_S, Attempt, Kind, Outcome
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.application import NotReceived, apply
from health.probes.entrance import resolve
from health.probes.web import Patience, Web

SERVER_S = 0.4
"""The timeout for one DNS server before the next is tried."""
REACH_S = 0.25
"""The connect timeout for one address before the next is tried, as browsers do (RFC 8305)."""


class Told(NamedTuple):
    """A DNS answer: the index of the server that gave it, and the addresses."""

    server: int
    addresses: tuple[str, ...]


def ask_in_turn(servers: Sequence[str], name: str, first: int) -> Told:
    """Query the DNS servers in order from index `first` until one returns addresses. Raises NoAnswer if none does."""
    reason = Text("no DNS server returned an address", "没有 DNS 服务器返回地址")
    for step in range(len(servers)):
        server = (first + step) % len(servers)
        try:
            addresses = resolve(servers[server], name, SERVER_S).addresses
        except NoAnswer as error:
            reason = error.what
            continue
        if addresses:
            return Told(server, addresses)
    raise NoAnswer(reason, code="dns-resolution-failed")


class Resolver:
    """A test client that queries the DNS servers round-robin, falling back to the next if one does not respond."""

    kind = Kind.RESOLVER

    def __init__(self, name: str, service: str, servers: Mapping[str, str], asked: str) -> None:
        """`servers` maps each DNS server's address to its site; `fqdn` is the name to resolve."""
        self.name, self.service = name, service
        self._servers, self._asked = servers, asked
        self._turns = count()

    def attempt(self, marker: str) -> Attempt:  # noqa: ARG002 - a DNS query writes no marker
        began_s = time.monotonic()
        addresses = tuple(self._servers)
        try:
            told = ask_in_turn(addresses, self._asked, next(self._turns))
        except NoAnswer as error:
            return Attempt(self.name, "", began_s, time.monotonic(), Outcome.REFUSED, detail=error.what.en)
        where, said = self._servers[addresses[told.server]], ", ".join(told.addresses)
        return Attempt(self.name, "", began_s, time.monotonic(), Outcome.ACKNOWLEDGED, where, said)

    def close(self) -> None:
        """Do nothing: this client keeps no connections."""


class Citizen:
    """A test client that acts as an end user: it resolves the application's name and submits a request.

    The marker is the request's key. Each attempt starts at a different address and uses the first reachable one. A
    request that was sent is never retried; without a response, its outcome is indeterminate.
    """

    kind = Kind.CITIZEN

    def __init__(
        self, name: str, service: str, servers: Sequence[str], asked: str, web: Web, applicant: str, port: int
    ) -> None:
        """`servers` are DNS server addresses (the last to respond is tried first); `port` is the application's port."""
        self.name, self.service = name, service
        self._servers, self._asked = servers, asked
        self._web, self._applicant, self._port = web, applicant, port
        self._turns, self._server = count(), 0

    def attempt(self, marker: str) -> Attempt:
        began_s = time.monotonic()
        outcome, where, detail = self._apply(marker)
        return Attempt(self.name, marker, began_s, time.monotonic(), outcome, where, detail)

    def close(self) -> None:
        """Do nothing: the HTTP pool owns the connections."""

    def _apply(self, marker: str) -> tuple[Outcome, str, str]:
        try:
            self._server, addresses = ask_in_turn(self._servers, self._asked, self._server)
        except NoAnswer as error:
            return Outcome.REFUSED, "", f"DNS: {error.what.en}"
        first, until_s = next(self._turns) % len(addresses), time.monotonic() + CALL_S
        for address in (*addresses[first:], *addresses[:first]):
            told = self._apply_at(address, marker, Patience(REACH_S, max(until_s - time.monotonic(), REACH_S)))
            if told:
                return told
        return Outcome.REFUSED, "", f"cannot connect to {', '.join(addresses)}"

    def _apply_at(self, address: str, marker: str, patience: Patience) -> tuple[Outcome, str, str] | None:
        """Submit the request to one address. Return (outcome, site, detail), or None if it is unreachable."""
        try:
            receipt = apply(self._web, address, marker, self._applicant, self._port, patience)
        except NotReached:
            return None
        except NoAnswer as error:
            outcome = Outcome.REFUSED if isinstance(error, NotReceived) else Outcome.INDETERMINATE
            return outcome, "", f"{address}: {error.what.en}"
        return Outcome.ACKNOWLEDGED, receipt.site, ""
