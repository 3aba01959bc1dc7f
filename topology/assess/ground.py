"""Computes which sites are up and reach each other after site and link failures."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from topology.assess.parts import Effect
from topology.derived.distances import round_trips_over
from topology.derived.links import link_names
from topology.model import Cloud


@dataclass(frozen=True, eq=False)
class Ground:
    """The connectivity between sites: `near` maps each site that is up to the sites it reaches, including itself.

    Instances are interned per cloud, so they are compared and cached by identity.
    """

    near: Mapping[str, frozenset[str]]

    def joined(self, one: str, other: str) -> bool:
        """Return whether two sites are up and reach each other. A site reaches itself."""
        return other in self.near.get(one, ())


class Grounds:
    """Creates and interns the Connectivity objects of one cloud."""

    def __init__(self, cloud: Cloud) -> None:
        self._sites = tuple(cloud.sites)
        self._lines = link_names(cloud)
        self._known: dict[object, Ground] = {}

    def after(self, *effects: Effect) -> Ground:
        """Return the connectivity after the given failures; full connectivity if there are none."""
        dark = frozenset[str]().union(*(effect.sites for effect in effects))
        cut = frozenset[str]().union(*(effect.lines for effect in effects))
        if (dark, cut) not in self._known:
            near = self._near([site for site in self._sites if site not in dark], cut)
            # Different sets of failed links that leave the same reachability share one object.
            self._known[dark, cut] = self._known.setdefault(tuple(near.items()), Ground(near))
        return self._known[dark, cut]

    def _near(self, up: list[str], cut: Iterable[str]) -> dict[str, frozenset[str]]:
        lines = [line for name, line in self._lines.items() if name not in cut and {*line.between} <= {*up}]
        ways = round_trips_over(up, lines)
        return {
            site: frozenset(other for other in up if other == site or frozenset({site, other}) in ways) for site in up
        }
