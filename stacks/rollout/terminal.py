"""The user interface that planning and deployment depend on."""

from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Protocol

from govcloud.errors import GateRefused
from govcloud.text import Text

if TYPE_CHECKING:
    from stacks.rollout.plan import PlanReport
    from stacks.rollout.progress import ProgressBoard


class Prompter(Protocol):
    """Informs the operator and asks for confirmation."""

    def note(self, text: Text) -> None:
        """Print an informational message that is not part of the command's result."""

    def confirm(self, question: Text, expect: str) -> bool:
        """Return whether the user typed `expect`. Raises GateRefused in a non-interactive session."""


class Terminal(Prompter, Protocol):
    """Also shows plans and the progress of a build."""

    def show(self, plan: PlanReport) -> None:
        """Show the plan that is about to be confirmed."""

    def watch(self, board: ProgressBoard) -> AbstractContextManager[None]:
        """Display the progress while the block runs."""


def confirm_action(terminal: Prompter, what: Text, *, yes: bool) -> None:
    """Ask the user to confirm the action `what`, or only announce it with --yes. Raises GateRefused if declined."""
    if yes:
        terminal.note(what)
    elif not terminal.confirm(Text(f"{what.en}. Type yes to continue:", f"{what.zh}。输入 yes 继续："), "yes"):
        raise GateRefused(Text(f"not confirmed: {what.en}", f"未确认：{what.zh}"), code="not-confirmed")
