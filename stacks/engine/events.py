"""Progress events and the final result of an engine run."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Literal

from govcloud.errors import GovcloudError


class Op(StrEnum):
    SAME = "same"
    CREATE = "create"
    UPDATE = "update"
    REPLACE = "replace"
    DELETE = "delete"
    READ = "read"
    IMPORT = "import"
    ADOPT = "adopt"
    """Event: crash recovery found the object that an interrupted create had made, and added it to the state."""
    FORGET = "forget"
    """Event: a refresh found that an OpenStack object no longer exists, and removed it from the state."""


@dataclass(frozen=True)
class ResourceChange:
    """One resource operation; `keys` are the input keys that differ, `replace_keys` those that force replacement."""

    op: Op
    urn: str
    type: str
    id: str = ""
    keys: tuple[str, ...] = ()
    replace_keys: tuple[str, ...] = ()


@dataclass(frozen=True)
class ProgressEvent:
    """A progress event of one resource operation. `seconds` is its duration once it has ended."""

    phase: Literal["start", "done", "failed"]
    change: ResourceChange
    seconds: float = 0.0
    error: str = ""


@dataclass(frozen=True)
class ResourceFailure:
    """A failed resource operation. `unknown` is set if its outcome could not be determined.

    `meaning` is the localized error with a suggested fix, if the cause is known.
    """

    urn: str
    op: Op
    error: str
    unknown: bool = False
    meaning: GovcloudError | None = None


@dataclass
class RunOutcome:
    """The result of one engine operation (such as a preview, update or destroy) on one stack.

    `ok` is true only if nothing failed and the operation was not interrupted.
    """

    changes: list[ResourceChange] = field(default_factory=list)
    failures: list[ResourceFailure] = field(default_factory=list)
    outputs: Mapping[str, Any] = field(default_factory=dict)
    interrupted: bool = False
    api_calls: int = 0

    @property
    def ok(self) -> bool:
        return not self.failures and not self.interrupted


ProgressListener = Callable[[ProgressEvent], None]


def ignore_progress(_: ProgressEvent) -> None:
    """Discard a progress event; this is the default listener."""
