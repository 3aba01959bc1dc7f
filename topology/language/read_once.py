"""Keeps what a command first read of a topology and of the files that it names, so that later edits cannot reach it."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path
from typing import Any, TypeVarTuple

from govcloud.errors import InputInvalid

Arguments = TypeVarTuple("Arguments")
_scopes: list[dict[tuple[object, ...], tuple[Callable[[], Any], Any]]] = []
"""The reader and first result of each input. It is no context variable, because a command's threads must share it."""


@contextmanager
def freeze_inputs() -> Iterator[None]:
    """Make each `read_once` function repeat its first result or error during the block. Blocks may be nested."""
    _scopes.append(_scopes[-1] if _scopes else {})
    try:
        yield
    finally:
        _scopes.pop()


def read_once[*Arguments, Result](read: Callable[[*Arguments], Result]) -> Callable[[*Arguments], Result]:
    """Decorate a function that reads files and returns an immutable value, or raises InputInvalid."""

    @wraps(read)
    def read_frozen(*arguments: *Arguments) -> Result:
        if not _scopes:
            return read(*arguments)
        inputs, key, call = _scopes[-1], (read, *arguments), partial(read, *arguments)
        result: Result | InputInvalid = (inputs.get(key) or inputs.setdefault(key, (call, _attempt(call))))[1]
        if isinstance(result, InputInvalid):
            raise result
        return result

    return read_frozen


@read_once
def read_optional_file(path: Path) -> bytes | None:
    return path.read_bytes() if path.is_file() else None


def reread(path: Path) -> None:
    """Accept the present content of a file that this command has just written."""
    for inputs in _scopes[-1:]:
        inputs.update({key: (call, _attempt(call)) for key, (call, _) in inputs.items() if path in key})


def have_inputs_changed() -> bool:
    """Return whether any file differs from what was first read in the current `freeze_inputs` block."""
    return any(_describe(_attempt(call)) != _describe(first) for one in _scopes[-1:] for call, first in [*one.values()])


def _attempt[Result](call: Callable[[], Result]) -> Result | InputInvalid:
    try:
        return call()
    except InputInvalid as error:
        return error


def _describe(result: object) -> object:
    return result.code if isinstance(result, InputInvalid) else result
