"""What a recovery came to: the stacks it rebuilt, what it could not, and marked objects that are in no stack."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from stacks.messages import distinct
from stacks.rollout.drift import Drifted
from stacks.rollout.report import error_document
from stacks.rollout.states import StackRow, StatesReport


@dataclass(frozen=True)
class RecoverReport:
    """`rows` are the stacks as they are known now, `left` marked objects that no program names; they stay.

    `troubles` are failures by site.
    """

    cloud: str
    rows: tuple[StackRow, ...]
    left: tuple[Drifted, ...] = ()
    troubles: tuple[tuple[str, GovcloudError], ...] = ()
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """130 when stopped; the worst trouble; 1 when something of a stack is lost for good; else 0."""
        if self.interrupted:
            return Interrupted.exit_code
        return max((error.exit_code for _, error in self.troubles), default=StatesReport(self.rows).exit_code)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        found = list(distinct(self.troubles))
        if self.interrupted:
            what = Text(
                "interrupted; what is rebuilt counts, run again to go on", "已中断；已重建的部分有效，重新执行即可继续"
            )
            found.append(Interrupted(what, where=self.cloud))
        return tuple(found)

    def document(self) -> dict[str, Any]:
        return {
            **StatesReport(self.rows).document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "in_no_stack": [{"site": row.site, "what": row.what, "detail": row.detail} for row in self.left],
            "errors": [error_document(error) for error in self.messages],
        }
