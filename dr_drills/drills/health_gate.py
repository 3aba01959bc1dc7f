"""The health gate: a drill starts only on a healthy cloud with no active faults. Real recoveries are exempt."""

from __future__ import annotations

from collections.abc import Sequence

from dr_drills.drills.operations import Operations
from govcloud.errors import GateRefused
from govcloud.text import Text

SHOWN = 5


def in_force(ops: Operations) -> tuple[str, ...]:
    """Return one line for each injected fault that is still active."""
    return tuple(f"active fault: {f.fault} {f.kind} {f.name}" for f in sorted(ops.injector.in_force()))


def refuse(found: Sequence[str]) -> None:
    """Raise GateRefused if there is any finding or active fault."""
    if found:
        told = "; ".join(found[:SHOWN]) + (f" (+{len(found) - SHOWN})" if len(found) > SHOWN else "")
        raise GateRefused(
            Text(f"a drill can only start on a healthy cloud: {told}", f"只能在健康的云上开始演练：{told}"),
            code="drill-cloud-unhealthy",
            fix=Text(
                "see `govcloud status`; undo leftover faults with `govcloud drill heal`",
                "请查看 `govcloud status`；用 `govcloud drill heal` 撤除遗留故障",
            ),
        )
