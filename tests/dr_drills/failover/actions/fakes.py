"""Fakes for running commands, controlling power and fencing sites."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from dr_drills.failover.hosts.interfaces import FenceStatus
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text

OTHERS = {"donghai": ("anxi", "changle"), "anxi": ("donghai", "changle"), "changle": ("donghai", "anxi")}


@dataclass
class FakeCommandRunner:
    """A fake command runner. `dark` hosts are unreachable, commands on `failing` ones fail, others print `said`."""

    outputs: Mapping[str, str] = field(default_factory=dict)
    unreachable: frozenset[str] = frozenset()
    failing: frozenset[str] = frozenset()
    ran: list[tuple[str, str]] = field(default_factory=list)

    def run(self, host: str, argv: Sequence[str], seconds: float) -> str:
        if host in self.unreachable:
            raise NoAnswer(Text("no route", "无路由"))
        self.ran.append((host, argv[-1]))
        if host in self.failing:
            raise OutsideFailed(Text("it failed (1)", "执行失败"))
        return self.outputs.get(host, "")


@dataclass
class FakePower:
    """A fake power control. If `stuck` is set, shutting off has no effect."""

    is_off: bool = False
    stuck: bool = False

    def off(self, host: str) -> bool:
        return self.is_off

    def shut_off(self, host: str) -> bool:
        self.is_off = self.is_off or not self.stuck
        return self.is_off

    def start(self, host: str) -> None:
        self.is_off = False


@dataclass
class FakeFencer:
    """A fake fencer. The firewalls of `deaf` sites ignore all changes."""

    deaf: frozenset[str] = frozenset()
    refused: set[tuple[str, str]] = field(default_factory=set)

    def fence(self, site: str) -> FenceStatus:
        self.refused |= {(other, site) for other in OTHERS[site] if other not in self.deaf}
        return self.read_fences()[site]

    def unfence(self, site: str) -> FenceStatus:
        self.refused -= {(other, site) for other in OTHERS[site] if other not in self.deaf}
        return self.read_fences()[site]

    def read_fences(self) -> dict[str, dict[str, bool | None]]:
        return {site: {other: (other, site) in self.refused for other in others} for site, others in OTHERS.items()}
