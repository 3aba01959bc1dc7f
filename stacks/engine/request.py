"""The parameters of one operation of the embedded Pulumi engine on one stack."""

import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from stacks.engine.events import ProgressListener, ignore_progress
from stacks.engine.provider import CloudObject, Properties, ProviderFactory

RunMode = Literal["preview", "update", "recover", "destroy", "refresh"]
"""The operation to run. `recover` rebuilds a lost state from existing objects and does not create missing ones."""
StackOutputReader = Callable[[str], Mapping[str, Any] | None]
"""Returns another stack's outputs with secrets marked, or None if that stack does not exist."""


@dataclass(frozen=True)
class RecoveredValues:
    """Values that an API returns only at creation, such as a private key, recovered when a lost state is rebuilt.

    The fields are empty if no such value is known.

    If `inputs` is set, the existing object is unusable and is re-created with these inputs added to the program's.
    """

    outputs: Properties = field(default_factory=dict)
    inputs: Properties = field(default_factory=dict)


ObjectChooser = Callable[[str, str, Sequence[CloudObject]], CloudObject | None]
"""A function that picks, among existing objects, the one for a resource type and name, or returns None.

It raises ResourceError if the choice is ambiguous.
"""
ValueRecoverer = Callable[[str, Properties], RecoveredValues]
"""A function that takes an object's type and outputs, and returns its creation-only values, such as a private key."""


def _choose_first(_: str, __: str, found: Sequence[CloudObject]) -> CloudObject | None:
    return found[0] if found else None


def _recover_nothing(_: str, __: Properties) -> RecoveredValues:
    return RecoveredValues()


def _nothing_stateful(_: str) -> bool:
    return False


def _no_references(_: str) -> None:
    return None


def _default_timeout(_: str, __: str) -> float:
    return 600.0


@dataclass(frozen=True)
class RunRequest:
    """The parameters of one engine operation (preview, update, recover, destroy or refresh) on one stack.

    `config` uses Pulumi's namespaced keys; `secret_config_keys` lists those with secret values.
    `stateful` identifies the types that may be replaced or deleted only if their URN is in `allow`.
    `budgets` returns the timeout in seconds for a type and operation (create, read, update, delete, find, invoke).
    `parallel` limits concurrent operations. `settle` is the seconds to wait for an interrupted create's object.
    `choose` and `recall` are used in `recover` mode.
    """

    project: str
    connect: ProviderFactory
    mode: RunMode
    config: Mapping[str, str] = field(default_factory=dict)
    secret_config_keys: frozenset[str] = frozenset()
    parallel: int = 8
    refresh: bool = False
    allow: frozenset[str] = frozenset()
    stateful: Callable[[str], bool] = _nothing_stateful
    listen: ProgressListener = ignore_progress
    cancel: threading.Event = field(default_factory=threading.Event)
    references: StackOutputReader = _no_references
    budgets: Callable[[str, str], float] = _default_timeout
    root_directory: str = "."
    organization: str = "organization"
    settle: float = 4.0
    choose: ObjectChooser = _choose_first
    recall: ValueRecoverer = _recover_nothing
