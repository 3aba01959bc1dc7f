"""Forks all Swift processes of a server from one interpreter, so that they share the imports and their memory."""

from __future__ import annotations

import gc
import os
import socket
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial

from swift.account.auditor import AccountAuditor
from swift.account.replicator import AccountReplicator
from swift.common.daemon import run_daemon
from swift.common.utils import monkey_patch, systemd_notify
from swift.common.wsgi import run_wsgi
from swift.container.auditor import ContainerAuditor
from swift.container.replicator import ContainerReplicator
from swift.container.updater import ContainerUpdater
from swift.obj.updater import ObjectUpdater

from playbooks.host.object_store.auditor import Auditor
from playbooks.host.object_store.bucket_cache import cache_bucket_lookups
from playbooks.host.object_store.deletions import keep_undelivered_deletions
from playbooks.host.object_store.listings import forbid_stale_listings
from playbooks.host.object_store.promises import accept_final_timestamps
from playbooks.host.object_store.replicator import Replicator
from playbooks.host.object_store.rings import forbid_handoff_writes, shorten_ring_reload, write_rings
from playbooks.host.object_store.settings import CONFIGURATION, load_settings
from playbooks.host.object_store.superseded import keep_saving_superseded, link_superseded_files
from playbooks.host.object_store.upkeep import keep_accounts, keep_expiring_history

DAEMONS = {
    "account": {"replicator": AccountReplicator, "auditor": AccountAuditor},
    "container": {"replicator": ContainerReplicator, "auditor": ContainerAuditor, "updater": ContainerUpdater},
    "object": {"replicator": Replicator, "auditor": Auditor, "updater": ObjectUpdater},
    "proxy": {},
    "site-proxy": {},
}
RSYNC = ["rsync", "--daemon", "--no-detach", f"--config={CONFIGURATION}/rsyncd.conf"]
SETTLE_SECONDS = 0.5
"""Seconds for the other servers to notice that this server is back, before a rolling restart stops the next one."""


def list_processes() -> Iterator[tuple[str, Callable[[], object]]]:
    for server, daemons in DAEMONS.items():
        path = str(CONFIGURATION / f"{server}.conf")
        yield server, partial(run_wsgi, path, f"{server.removeprefix('site-')}-server")
        for job, daemon in daemons.items():
            yield f"{server}-{job}", partial(run_daemon, daemon, path, f"{server}-{job}")
    yield "rsync", partial(os.execv, "/usr/bin/rsync", RSYNC)
    yield "accounts", keep_accounts
    yield "history", keep_expiring_history
    yield "superseded", keep_saving_superseded


def start(run: Callable[[], object]) -> int:
    if pid := os.fork():
        return pid
    os.environ.pop("NOTIFY_SOCKET", None)
    run()
    sys.exit()


def is_listening(address: str, port: int) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex((address, port)) == 0


def reap(children: dict[int, str], options: int = 0) -> None:
    """Exit if a child has ended; systemd then restarts all of them."""
    pid, status = os.waitpid(-1, options)
    if pid:
        sys.exit(f"{children[pid]} ended with status {os.waitstatus_to_exitcode(status)}")


def main() -> None:
    settings = load_settings()
    write_rings(settings)
    cache_bucket_lookups()
    forbid_handoff_writes()
    forbid_stale_listings()
    accept_final_timestamps()
    keep_undelivered_deletions()
    link_superseded_files()
    shorten_ring_reload()
    monkey_patch()
    gc.freeze()
    children = {start(run): name for name, run in list_processes()}
    for port in settings.ports.values():
        while not is_listening(settings.own.loopback, port):  # bounded by the unit's TimeoutStartSec
            reap(children, os.WNOHANG)
            time.sleep(0.1)
    time.sleep(SETTLE_SECONDS)
    systemd_notify()
    while True:
        reap(children)


if __name__ == "__main__":
    main()
