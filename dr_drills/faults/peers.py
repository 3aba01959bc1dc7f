"""Verifies a network cut: endpoints that other hosts and this machine reached before must now be unreachable."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Self

from dr_drills.faults.effects import PROBE_PORTS
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from inventories.connections import is_forwarded, resolve_endpoint
from inventories.fleet import Host
from playbooks.controller.connections import HostConnections
from playbooks.host.tcp_probe import ProbeEndpoints

CONTROLLER = "(controller)"
SSH_PORT = 22
BASELINE_TIMEOUT_S, MIN_TIMEOUT_S, SLOWDOWN_FACTOR = 1.0, 0.3, 3.0
ANSWER_TIMEOUT_S = 10.0
BASELINE_ROUNDS = 2


@dataclass(frozen=True)
class PeerBaseline:
    """The endpoints that each probing host (peer) could reach before a fault, with each connection time."""

    sessions: HostConnections
    reached: Mapping[str, Mapping[str, float]]

    @classmethod
    def measure(cls, sessions: HostConnections, probes: Mapping[str, Sequence[Host]], *, with_controller: bool) -> Self:
        """Probe the hosts from each peer. Peers that reach nothing, or do not answer, are left out."""
        endpoints = {
            peer: [f"{host.address}:{port}" for host in hosts for port in PROBE_PORTS] for peer, hosts in probes.items()
        }
        if with_controller:
            addresses = {host.address for hosts in probes.values() for host in hosts}
            # The local end of a tunnel accepts every connection.
            direct = (resolve_endpoint(address, SSH_PORT) for address in addresses if not is_forwarded(address))
            endpoints[CONTROLLER] = [f"{end.host}:{end.port}" for end in direct]
        # The first round's times include resolving neighbours, and would lengthen the wait in `find_leaks`.
        for _ in range(BASELINE_ROUNDS):
            results = _probe(sessions, endpoints, BASELINE_TIMEOUT_S)
            reached = {peer: found for peer, found in results.items() if isinstance(found, dict) and found}
            endpoints = {peer: list(times) for peer, times in reached.items()}
        return cls(sessions, reached)

    def count_endpoints(self) -> dict[str, int]:
        return {peer: len(endpoints) for peer, endpoints in self.reached.items()}

    def find_leaks(self) -> dict[str, Text]:
        """Return a message for each peer that can still reach a target despite the network cut.

        If no peer responds, the cut is unconfirmed, and the peers' errors are returned instead.
        """
        slowest_s = max(taken for times in self.reached.values() for taken in times.values())
        endpoints = {peer: list(times) for peer, times in self.reached.items()}
        results = _probe(self.sessions, endpoints, max(MIN_TIMEOUT_S, SLOWDOWN_FACTOR * slowest_s))
        silent = {peer: found.reason for peer, found in results.items() if isinstance(found, Unknown)}
        if len(silent) == len(results):
            return silent
        return {
            peer: Text(f"still reaches {', '.join(found)}", f"仍能访问 {'、'.join(found)}")
            for peer, found in results.items()
            if not isinstance(found, Unknown) and found
        }


def _probe(
    sessions: HostConnections, endpoints: Mapping[str, Sequence[str]], seconds: float
) -> dict[str, dict[str, float] | Unknown]:
    def probe(peer: str) -> dict[str, float]:
        # A refusal does not count, because a fence on the probing host produces one too.
        call = ProbeEndpoints(endpoints[peer], seconds, counts_refusals=False)
        return call.run() if peer == CONTROLLER else sessions.call(peer, call, ANSWER_TIMEOUT_S)

    return call_parallel({peer: partial(probe, peer) for peer in endpoints}, ANSWER_TIMEOUT_S + 1)
