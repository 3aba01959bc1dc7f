"""Errors that a failover action raises when it is certain that the action changed nothing."""

from govcloud.errors import GateRefused


class Refused(GateRefused):
    """A failover action was not performed and will not take effect later.

    Any other error from an action leaves it unknown whether the action took effect.
    """


class NeedsOperator(Refused):
    """A plan step failed and a retry cannot help. The plan is aborted; the message says what the operator must do."""
