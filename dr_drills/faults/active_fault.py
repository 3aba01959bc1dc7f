"""The tuple that identifies an injected fault in drills and fault injectors."""

from typing import NamedTuple


class ActiveFault(NamedTuple):
    """Identifies an injected fault: its ID, the kind of its target, and the target's name."""

    fault: str
    kind: str
    name: str
