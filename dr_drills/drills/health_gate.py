"""The health gate: a drill starts only on a healthy cloud with no active faults. Real recoveries are exempt."""

from __future__ import annotations

from collections.abc import Sequence

from dr_drills.drills.operations import Operations
from govcloud.errors import GateRefused
from govcloud.text import Text

MAX_FINDINGS_SHOWN = 5


def describe_active_faults(ops: Operations) -> tuple[str, ...]:
    """Return one line for each injected fault that is still active."""
    return tuple(f"active fault: {f.fault} {f.kind} {f.name}" for f in sorted(ops.injector.in_force()))


def require_no_findings(findings: Sequence[str]) -> None:
    """Raise GateRefused if there is any finding or active fault."""
    if findings:
        summary = "; ".join(findings[:MAX_FINDINGS_SHOWN]) + (
            f" (+{len(findings) - MAX_FINDINGS_SHOWN})" if len(findings) > MAX_FINDINGS_SHOWN else ""
        )
        raise GateRefused(
            Text(f"a drill can only start on a healthy cloud: {summary}", f"只能在健康的云上开始演练：{summary}"),
            code="drill-cloud-unhealthy",
            fix=Text(
                "see `govcloud status`; undo leftover faults with `govcloud drill heal`",
                "请查看 `govcloud status`；用 `govcloud drill heal` 撤除遗留故障",
            ),
        )
