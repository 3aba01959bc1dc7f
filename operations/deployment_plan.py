"""The result of `govcloud plan`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from govcloud.errors import GateRefused, GovcloudError

if TYPE_CHECKING:
    from playbooks.controller.application_data import DataChange
    from stacks.rollout.plan import PlanReport
    from topology.changes.defaults import ChangedDefault


@dataclass(frozen=True)
class DeploymentPlan:
    """The result of `govcloud plan`: stack changes and host changes. `hosts` is None if they could not be planned."""

    stacks: PlanReport
    hosts: list[dict[str, Any]] | None
    removed: list[dict[str, str]]
    data: Sequence[DataChange] = ()
    data_refusal: GateRefused | None = None
    defaults: Sequence[ChangedDefault] = ()

    @property
    def exit_code(self) -> int:
        return self.data_refusal.exit_code if self.data_refusal else self.stacks.exit_code

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return (*self.stacks.messages, self.data_refusal) if self.data_refusal else self.stacks.messages

    def document(self) -> dict[str, Any]:
        return {
            **self.stacks.document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "hosts": self.hosts,
            "removed": self.removed,
            "data": [change.document() for change in self.data],
            "defaults": [change._asdict() for change in self.defaults],
        }
