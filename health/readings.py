"""The responses of one round of probes, from which the health rules and the failover observer work."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from govcloud.parallel import Unknown


@dataclass(frozen=True)
class Readings:
    """The responses from probing every host once, or for each failed probe the reason.

    `responses` is keyed by probe function, then by host. `slow` has the response times of slow hosts in seconds.
    """

    responses: Mapping[Callable[..., Any], Mapping[Any, Any]] = field(default_factory=dict)
    slow: Mapping[str, float] = field(default_factory=dict)

    def of[Response](self, reader: Callable[..., Response]) -> Mapping[Any, Response | Unknown]:
        """Return the results of one probe function, by the key of each call (usually the host name)."""
        return self.responses.get(reader, {})
