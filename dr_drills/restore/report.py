"""The report that each restore and rehearsal leaves in the cloud's folder, however it ends."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from threading import Event
from typing import Any

from dr_drills.approvals.people import operator_name
from dr_drills.journal.heads import put_whole
from dr_drills.restore.plan import Comparison
from dr_drills.restore.service import Service
from failures import GateRefused, GovcloudError, Interrupted, OutcomeUnknown, Text
from stacks.rollout.locks import hold
from stacks.store.sharing import look, shared


@dataclass
class Copy:
    """One scratch copy and how it compares."""

    repository: str
    backup: str
    at: str
    seconds: float
    tables: list[Comparison]


@dataclass
class Report:
    """`exit_code` stays "outcome unknown" in the report of a run that was killed."""

    report: str
    kind: str
    service: str
    operator: str
    began: str
    exit_code: int = OutcomeUnknown.exit_code
    seconds: float = 0.0
    copies: list[Copy] = field(default_factory=list)
    scratch: str | None = None
    plan_sha256: str | None = None
    approval: dict[str, Any] | None = None
    changes: list[dict[str, Any]] = field(default_factory=list)
    errors: list[dict[str, str]] = field(default_factory=list)

    def document(self) -> dict[str, Any]:
        return {"ok": not self.exit_code, **asdict(self)}

    def save(self) -> None:
        put_whole(Path(self.report), json.dumps(self.document(), ensure_ascii=False, indent=1) + "\n")

    def fail(self, error: GovcloudError) -> None:
        self.exit_code = error.exit_code
        self.errors.append({lang: error.say(lang) for lang in ("en", "zh")})

    def used_approvals(self) -> set[str]:
        """Return the signed statements with which earlier runs changed something, or may have."""
        earlier = (json.loads(file.read_bytes()) for file in Path(self.report).parent.glob("*-restore.json"))
        return {
            one["approval"]["statement"]
            for one in earlier
            if one["approval"] and any(change["state"] != "not-done" for change in one["changes"])
        }


@contextmanager
def reported(service: Service, kind: str) -> Iterator[Report]:
    """Yield the report of a run; an error ends the block and is recorded in it.

    The lock is that of this service's restores alone: a long restore must not hold up a failover.
    """
    home, now, began = service.home, datetime.now(UTC), time.monotonic()
    look(home, service.note)
    folder = home.folder / "restores" / service.name
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    file = folder / f"{now:%Y%m%dT%H%M%S.%fZ}-{kind}.json"
    report = Report(str(file), kind, service.name, operator_name(), now.isoformat(timespec="seconds"))
    with hold(folder / "lock", "restore"):
        report.save()
        try:
            yield report
        except GovcloudError as error:
            report.fail(error)
        except KeyboardInterrupt:
            report.fail(Interrupted(Text("interrupted; the command can be repeated", "已中断；可重新执行该命令")))
        report.exit_code = report.exit_code if report.errors else 0
        report.seconds = round(time.monotonic() - began, 1)
        report.save()
    # If another command holds the store, the report is shared by a later one.
    with (
        suppress(GateRefused),
        hold(home.lock, "restore"),
        shared(home, "restore", service.note, Event(), needed=False),
    ):
        pass
