"""The exceptions of the public Python API, re-exported from `govcloud.errors` for programs that catch them."""

from govcloud.errors import (
    AnswerNo,
    GateRefused,
    GovcloudError,
    InputInvalid,
    Interrupted,
    OutcomeUnknown,
    OutsideFailed,
    SiteUnreachable,
    StateMissing,
    TopologyInvalid,
    WrongUsage,
)
from govcloud.text import NOTHING, Text

__all__ = [
    "NOTHING",
    "AnswerNo",
    "GateRefused",
    "GovcloudError",
    "InputInvalid",
    "Interrupted",
    "OutcomeUnknown",
    "OutsideFailed",
    "SiteUnreachable",
    "StateMissing",
    "Text",
    "TopologyInvalid",
    "WrongUsage",
]
