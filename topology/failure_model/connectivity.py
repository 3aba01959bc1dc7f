"""Computes which sites are up and reach each other after site and link failures."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from topology.derived.distances import round_trips_over
from topology.derived.links import link_names
from topology.failure_model.components import FailureEffect
from topology.model import Cloud


@dataclass(frozen=True, eq=False)
class Connectivity:
    """The connectivity between sites: `near` maps each site that is up to the sites it reaches, including itself.

    Instances are interned per cloud, so they are compared and cached by identity.
    """

    near: Mapping[str, frozenset[str]]

    def are_connected(self, one: str, other: str) -> bool:
        """Return whether two sites are up and reach each other. A site reaches itself."""
        return other in self.near.get(one, ())


class ConnectivityCache:
    """Computes and caches which sites reach each other after failures. Equal results share one Connectivity object."""

    def __init__(self, cloud: Cloud) -> None:
        self._sites = tuple(cloud.sites)
        self._lines = link_names(cloud)
        self._known: dict[object, Connectivity] = {}

    def compute_after(self, *effects: FailureEffect) -> Connectivity:
        """Return the connectivity after the given failures; full connectivity if there are none."""
        failed_sites = frozenset[str]().union(*(effect.sites for effect in effects))
        cut = frozenset[str]().union(*(effect.lines for effect in effects))
        if (failed_sites, cut) not in self._known:
            near = self._compute_reachability([site for site in self._sites if site not in failed_sites], cut)
            # Different sets of failed links that leave the same reachability share one object.
            self._known[failed_sites, cut] = self._known.setdefault(tuple(near.items()), Connectivity(near))
        return self._known[failed_sites, cut]

    def _compute_reachability(self, up: list[str], cut: Iterable[str]) -> dict[str, frozenset[str]]:
        lines = [line for name, line in self._lines.items() if name not in cut and {*line.between} <= {*up}]
        routes = round_trips_over(up, lines)
        return {
            site: frozenset(other for other in up if other == site or frozenset({site, other}) in routes) for site in up
        }
