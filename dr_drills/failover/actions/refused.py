"""What an action raises when the world will not change by it."""

from __future__ import annotations

from govcloud.errors import GateRefused


class Refused(GateRefused):
    """It was not done, and will not happen by itself; anything else an action raises leaves that open."""


class NeedsOperator(Refused):
    """Repeating the step cannot help: the plan ends, and the message says what a person has to do."""
