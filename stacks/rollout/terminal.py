"""The user interface that planning and deployment depend on."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Protocol

from govcloud.text import Text

if TYPE_CHECKING:
    from stacks.rollout.plan import PlanReport
    from stacks.rollout.progress import ProgressBoard


class Terminal(Protocol):
    """Shows plans and progress to the operator and asks for confirmation."""

    def note(self, text: Text) -> None:
        """Print an informational message that is not part of the command's result."""

    def show(self, plan: PlanReport) -> None:
        """Show the plan that is about to be confirmed."""

    def confirm(self, question: Text, expect: str) -> bool:
        """Return whether the user typed `expect`. Raises GateRefused in a non-interactive session."""

    def watch(self, board: ProgressBoard) -> AbstractContextManager[None]:
        """Display the progress while the block runs."""
