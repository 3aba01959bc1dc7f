"""The report of a state recovery."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from stacks.messages import deduplicate_errors
from stacks.rollout.drift import DriftItem
from stacks.rollout.report import error_document
from stacks.rollout.states import StackSummary, StatesReport


@dataclass(frozen=True)
class RecoverReport:
    """The result of `govcloud state recover`.

    `rows` are the rebuilt stacks. `unmanaged` are resources that are labelled as this cloud's but belong to no stack;
    they are left in place. `errors` are failures by site.
    """

    cloud: str
    rows: tuple[StackSummary, ...]
    unmanaged: tuple[DriftItem, ...] = ()
    errors: tuple[tuple[str, GovcloudError], ...] = ()
    interrupted: bool = False

    @property
    def exit_code(self) -> int:
        """The exit code: 130 if interrupted, otherwise the highest exit code of the errors.

        Without errors it is 1 if part of a state could not be recovered, and 0 otherwise.
        """
        if self.interrupted:
            return Interrupted.exit_code
        return max((error.exit_code for _, error in self.errors), default=StatesReport(self.rows).exit_code)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        found = list(deduplicate_errors(self.errors))
        if self.interrupted:
            what = Text(
                "interrupted; the rebuilt stacks are saved, run the command again to continue",
                "已中断；已重建的部分已保存，重新执行即可继续",
            )
            found.append(Interrupted(what, code="interrupted", where=self.cloud))
        return tuple(found)

    def document(self) -> dict[str, Any]:
        return {
            **StatesReport(self.rows).document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "in_no_stack": [{"site": item.site, "what": item.what, "detail": item.detail} for item in self.unmanaged],
            "errors": [error_document(error) for error in self.messages],
        }
