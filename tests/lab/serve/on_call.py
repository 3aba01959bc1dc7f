"""An on-call operator who runs govcloud as in production, without lab shortcuts, and the approvers who sign."""

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import cycle
from pathlib import Path
from typing import Any

from lab.layout import LabLayout
from lab.namespaces import NETNS
from tests.lab.command import Govcloud

HIDE = ("unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none "$0"; exec "$@"')
LIMIT_S, BACK_S = 900.0, 180.0


def without_lab(place: LabLayout, seat: str = "") -> tuple[str, ...]:
    """Return a wrapper argv that hides the lab's files and sockets; `seat` is a site namespace to run in."""
    return (*HIDE, str(place.run), *(("nsenter", f"--net={NETNS / seat}", "--") if seat else ()))


@dataclass(frozen=True)
class OnCallOperator:
    """An operator who runs `recover`. `people` holds the approvers' private keys, and `options` go to every run."""

    govcloud: Govcloud
    topology: Path
    people: Mapping[str, Path]
    options: tuple[str, ...] = ()

    def plan_recovery(self) -> dict[str, Any]:
        """Return the JSON document of `recover --plan-only`."""
        ended = self.govcloud.run("recover", self.topology, "--plan-only", "--json", *self.options, expect=None)
        assert ended.code in {0, 1}, ended.text
        return ended.document

    def wait_for_recovery_plan(self) -> dict[str, Any]:
        """Wait until `recover` has observed enough to offer a recovery plan, and return the plan."""
        until = time.monotonic() + BACK_S
        while (told := self.plan_recovery())["way_out"] is None:
            assert time.monotonic() < until, told
        found: dict[str, Any] = told["way_out"]
        return found

    def recover(self, code: int, *off: str, signed: bool = False) -> dict[str, Any]:
        """Run `recover`, with attestations for the sites in `off` and an approval of data loss if needed."""
        way = self.wait_for_recovery_plan() if off or signed else {}
        words = (*self.options, *(self._sign_plan(way["plan_sha256"], off) if way else ()))
        ended = self.govcloud.run("recover", self.topology, "--yes", "--json", *words, expect=None, limit=LIMIT_S)
        assert ended.code == code, ended.text
        for run in ended.document["runs"]:
            print(
                f"  {run['run']}: {run['verdict']}, {run['rows']}, {_format_step_times(Path(run['folder']))}",
                flush=True,
            )
        return ended.document

    def _sign_plan(self, plan: str, off: tuple[str, ...]) -> tuple[str | Path, ...]:
        folder, words = self.topology.parent, list[str | Path]()
        for site, (who, key) in zip(off, cycle(self.people.items()), strict=False):
            word = folder / f"{site}.off"
            self.govcloud.run("vouch", self.topology, "--site", site, "--as", who, "--key", key, "--output", word)
            words += ["--vouched", word]
        who, key = next(iter(self.people.items()))
        signed = folder / f"{plan[:12]}.approval"
        self.govcloud.run("approve", self.topology, "--plan", plan, "--as", who, "--key", key, "--output", signed)
        return (*words, "--plan", plan, "--approval", signed, "--allow-data-loss")


def _format_step_times(run: Path) -> str:
    """Return the predicted and measured durations of a run's steps."""
    steps = [one for one in json.loads((run / "report.json").read_text())["steps"] if one["began_t"] is not None]
    told = ", ".join(f"{one['rule']} {one['measured_s']:.1f}" for one in steps)
    predicted, took = (sum(one[name] for one in steps) for name in ("predicted_s", "measured_s"))
    return f"predicted {predicted:.1f} s, took {took:.1f} s: {told}"
