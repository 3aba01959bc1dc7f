"""Lists and creates network namespaces, and runs code inside them."""

from __future__ import annotations

import ctypes
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO, TypeVar

from lab.commands import run_command

NETNS = Path("/run/netns")
CLONE_NEWNET = 0x40000000
T = TypeVar("T")


def list_namespaces(name_prefix: str) -> list[str]:
    """Return the names of the namespaces that begin with `name_prefix`."""
    return (
        sorted(entry.name for entry in NETNS.glob("*") if entry.name.startswith(name_prefix)) if NETNS.is_dir() else []
    )


def namespace_exists(namespace: str) -> bool:
    """Return whether the name refers to a network namespace rather than a leftover empty file."""
    try:
        return (NETNS / namespace).stat().st_dev == Path("/proc/self/ns/net").stat().st_dev
    except FileNotFoundError:
        return False


def ensure_namespace(namespace: str) -> bool:
    """Create the namespace, with its loopback up, unless it exists; return whether it was created."""
    if namespace_exists(namespace):
        return False
    (NETNS / namespace).unlink(missing_ok=True)  # left by a killed `ip netns add`
    run_command("ip", "netns", "add", namespace)
    run_command("ip", "-n", namespace, "link", "set", "lo", "up")
    return True


def namespace_inode(namespace: str) -> int:
    """Return the inode number that identifies the namespace."""
    return (NETNS / namespace).stat().st_ino


def run_in_namespace(namespace: str, *argv: str, stdin: str = "") -> str:
    """Run a command inside the namespace and return its stdout; raise OutsideFailed if it fails."""
    return run_command("nsenter", f"--net={NETNS / namespace}", *argv, stdin=stdin)


def is_in_lab_namespace(name_prefix: str) -> bool:
    """Return whether this thread runs in one of the lab's namespaces, where the machine's network is not visible."""
    here = Path("/proc/thread-self/ns/net").stat().st_ino
    return here in {namespace_inode(name) for name in list_namespaces(name_prefix) if namespace_exists(name)}


def call_in_namespace(namespace: str, work: Callable[[], T], seconds: float = 60.0) -> T:
    """Call `work` in a new thread inside the namespace and return its result; raise TimeoutError after `seconds`."""
    result: list[T] = []
    errors: list[BaseException] = []

    def enter() -> None:
        try:
            join_namespace(namespace)
            result.append(work())
        except BaseException as error:  # noqa: BLE001 - raised again in the caller's thread
            errors.append(error)

    thread = threading.Thread(target=enter, daemon=True)
    thread.start()
    thread.join(seconds)
    if errors:
        raise errors[0]
    if not result:
        raise TimeoutError(namespace)
    return result[0]


def join_namespace(namespace: str) -> None:
    """Move this thread, and only this one, into the namespace."""
    with (NETNS / namespace).open("rb") as handle:
        _setns(handle)


@contextmanager
def in_namespace(namespace: str) -> Iterator[None]:
    """Run the block with this thread, and any process or thread it starts, inside the namespace."""
    with Path("/proc/thread-self/ns/net").open("rb") as before:
        join_namespace(namespace)
        try:
            yield
        finally:
            _setns(before)


def _setns(handle: BinaryIO) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(handle.fileno(), CLONE_NEWNET):
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), handle.name)
