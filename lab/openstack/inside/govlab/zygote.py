"""Imports one OpenStack service once and forks one process of it into each site's network namespace."""

from __future__ import annotations

import ctypes
import fcntl
import gc
import importlib
import json
import os
import sys
import time
import traceback
from dataclasses import dataclass

import setproctitle

CLONE_NEWNET = 0x40000000


@dataclass(frozen=True)
class ServiceProcessSpec:
    """The settings of one service process at one site; the process holds `lock` while it runs."""

    namespace: str
    title: str
    etc: str
    address: str
    port: int
    lock: str
    log: str


def hold_lock(path: str) -> bool:
    """Lock `path` for the life of this process; return False if another process already holds it."""
    lock = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    for _ in range(20):
        try:
            fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            time.sleep(0.05)
        else:
            return True
    return False


def enter_site(spec: ServiceProcessSpec) -> None:
    """Start a new session, redirect output to the log, and join the site's network namespace."""
    os.setsid()
    log = os.open(spec.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    os.dup2(log, 1)
    os.dup2(log, 2)
    os.close(log)
    namespace = os.open(f"/run/netns/{spec.namespace}", os.O_RDONLY)
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.setns(namespace, CLONE_NEWNET):
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), spec.namespace)
    os.close(namespace)
    setproctitle.setproctitle(spec.title)


def run_service(service: str, spec: ServiceProcessSpec, ready: int) -> None:
    """Run an OpenStack service for one site until the process is killed.

    On failure, exit immediately: RPC threads would otherwise keep a half-started process alive.
    """
    try:
        held = hold_lock(spec.lock)
        os.close(ready)
        if held:
            enter_site(spec)
            importlib.import_module(f"govlab.{service}_service").serve(spec)
    except BaseException:  # noqa: BLE001 - log any error before the process exits
        traceback.print_exc()
    finally:
        sys.stderr.flush()
        os._exit(1)


def main() -> None:
    """Import one OpenStack service, fork a child for each site listed in the JSON on stdin, and exit."""
    service = sys.argv[1]
    specs = [ServiceProcessSpec(**spec) for spec in json.load(sys.stdin)]
    sys.argv = [f"govlab-{service}"]
    gc.disable()  # re-enabled when serving starts; imports produce no garbage
    importlib.import_module("govlab.lean").cache_signatures()  # before other modules import the original
    importlib.import_module(f"govlab.{service}_service")
    importlib.import_module("govlab.round_trips").skip_needless_round_trips()
    waiting, ready = os.pipe()
    for spec in specs:
        if os.fork() == 0:
            run_service(service, spec, ready)
    os.close(ready)
    os.read(waiting, 1)  # returns once every child holds its lock, so a free lock then means that the child died


if __name__ == "__main__":
    main()
