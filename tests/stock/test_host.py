"""Deploying, configuring and destroying a cloud with a real guest image on a stock OpenStack."""

import os
import shutil
import signal
import tempfile
from contextlib import suppress
from pathlib import Path

from tests.lab import census
from tests.lab.command import CommandResult, Govcloud
from tests.lab.login import wait_until
from tests.stock.conftest import STOCK, StockSite

pytestmark = STOCK

LIMIT = 3600.0
"""An emulated guest takes minutes to boot, and as many to install packages."""
SYNC_SECONDS = 300.0
SETS = 11
"""The town's sets of equal servers: one more than the server groups that Nova allows a project by default."""


def keys(memory: Path) -> list[str]:
    """Return the names of the unencrypted private keys. Unlike `rglob`, `os.walk` skips a directory being deleted."""
    return [name for _, _, names in os.walk(memory) for name in names if name.endswith(".key")]


def test_cloud_is_built_its_host_configured_and_nothing_left(stock: StockSite, tmp_path: Path) -> None:
    """A killed run leaves no key in memory; the rerun configures the host and verifies the service."""
    town, before = stock.write_town(tmp_path), stock.census()
    memory = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="gc-"))  # short: ssh keeps sockets there
    govcloud = Govcloud(stock.home, stock.clouds_yaml, XDG_RUNTIME_DIR=str(memory))

    def step(*words: str) -> CommandResult:
        ended = govcloud.run(*words[:1], town, *words[1:], limit=LIMIT)
        print(f"{' '.join(words)}: {ended.seconds / 60:.1f} min")
        return ended

    try:
        step("preflight")
        step("deploy", "--until", "build", "--yes")
        assert len(census.minus(stock.census(), before)["server groups"]) == SETS

        killed = govcloud.start("deploy", town, "--yes")
        wait_until("no key is used", lambda: keys(memory), LIMIT)
        assert killed.signal(signal.SIGKILL)
        killed.wait()
        wait_until("a key outlived the command", lambda: not keys(memory))

        assert "packages-pier-1" in step("deploy", "--yes").out
        wait_until("a key outlived the command", lambda: not keys(memory))
        # The host reports its time source only after chrony has chosen one and a timer has run.
        with suppress(AssertionError):  # the next step shows what is unhealthy
            wait_until("unhealthy", lambda: govcloud.run("status", town, expect=None).code == 0, SYNC_SECONDS)
        step("status")
        step("drift")
        assert "nothing to change" in step("deploy", "--yes").out
    finally:
        step("destroy", "--yes")
        shutil.rmtree(memory)
    assert stock.census() == before
