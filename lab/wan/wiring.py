"""The network layout of one lab: its sites' edge routers and WAN links, in one file that the lab's processes share."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Self


@dataclass(frozen=True)
class WanSite:
    """The network addresses of one lab site.

    On the link from the lab machine to the site's edge router, `gateway` is the router's end and `source` the machine's
    end. `seat` is the subnet of the site's operator workstation, and `api` the control plane's address.
    """

    name: str
    control: str
    edge: str
    operator_link: str
    gateway: str
    source: str
    seat: str
    api: str

    @property
    def static_prefixes(self) -> tuple[str, ...]:
        """The prefixes that this site always announces to the others."""
        return (self.seat, f"{self.api}/32")


@dataclass(frozen=True)
class WanLink:
    """A WAN link between two sites. Latency is one-way."""

    name: str
    ends: tuple[str, str]
    latency_ms: float
    bandwidth_mbps: float
    carrier: str
    transit: bool

    @property
    def device(self) -> str:
        """The link's interface name on both edge routers. It does not change when other links are added or removed."""
        return f"w-{hashlib.sha256(self.name.encode()).hexdigest()[:10]}"


@dataclass(frozen=True)
class Wiring:
    """The network layout of a lab: its sites and WAN links.

    `run` is the lab's runtime directory, and `zones` are the cloud's address ranges.
    """

    run: Path
    nodes: Mapping[str, WanSite]
    links: Mapping[str, WanLink]
    zones: tuple[str, ...] = ()

    def announced_path(self, node: str) -> Path:
        """Return the file in which a site's network agent lists the prefixes of its hosts."""
        return self.run / node / "announced.json"

    def socket_path(self, line: str) -> Path:
        """Return the control socket of a link's process. The name is short because socket paths are limited."""
        return self.run / "links" / f"{self.links[line].device}.sock"

    def spec_path(self, line: str) -> Path:
        """Return the startup configuration file of a link's process."""
        return self.run / "links" / f"{line}.json"

    def lock_path(self, line: str) -> Path:
        """Return the file that a link's process keeps locked while it runs."""
        return self.run / "links" / f"{line}.lock"

    def to_json(self) -> str:
        nodes, lines = (list(map(asdict, part.values())) for part in (self.nodes, self.links))
        return json.dumps({"run": str(self.run), "nodes": nodes, "lines": lines, "zones": self.zones}, indent=1)

    @classmethod
    def parse(cls, text: str) -> Self:
        """Build a Wiring from the JSON text that `to_json` produced."""
        read = json.loads(text)
        nodes = {row["name"]: WanSite(**row) for row in read["nodes"]}
        lines = {row["name"]: WanLink(**{**row, "ends": tuple(row["ends"])}) for row in read["lines"]}
        return cls(Path(read["run"]), nodes, lines, tuple(read.get("zones", ())))


def wiring_file(run: Path) -> Path:
    return run / "wiring.json"
