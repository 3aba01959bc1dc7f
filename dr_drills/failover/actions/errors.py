"""Errors that an action raises when it definitely had no effect."""

from __future__ import annotations

from govcloud.errors import GateRefused


class Refused(GateRefused):
    """The action was not performed and will not take effect later. After any other error, its outcome is unknown."""


class NeedsOperator(Refused):
    """Retrying the step cannot help: the plan is aborted, and the message says what the operator must do."""
