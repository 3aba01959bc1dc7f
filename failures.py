"""The exceptions of the public Python API. They are defined in `govcloud.errors`."""

from govcloud.errors import (
    AnswerNo, GateRefused, GovcloudError, InputInvalid, Interrupted, OutcomeUnknown, OutsideFailed, SiteUnreachable,
    StateMissing, TopologyInvalid, WrongUsage,
)
