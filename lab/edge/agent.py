"""A site's network agent: keeps the edge and router namespaces in sync with Neutron for the booted servers."""

import json
import socket
import sys
import threading
import time
import traceback
from dataclasses import dataclass
from pathlib import Path

from lab.daemons import daemonize, hold_lock, signal_ready
from lab.edge.api import NeutronClient
from lab.edge.firewall import render_security_groups
from lab.edge.plan import plan_site_network
from lab.edge.program import NetworkConfigurator
from lab.edge.reading import SnapshotReader
from lab.edge.snapshot import NeutronSnapshot
from lab.namespaces import call_in_namespace
from lab.passwords import write_private
from lab.wan.reconcile import read_wiring, reroute

DEBOUNCE_S = 0.5
"""How long to wait for more change notifications, because OpenStack makes changes in bursts."""
COOLDOWN_FACTOR, MAX_COOLDOWN_S = 4.0, 10.0
"""The pause between two network reconciliations, as a multiple of the duration of the last one.

The delay is at most MAX_COOLDOWN_S. It limits the load on Neutron while a cloud is being deployed. A booting host's
sync request never waits.
"""
RESYNC_INTERVAL_S = 180.0
RETRY_S = 1.0
SYNC_TIMEOUT_S = 60.0


@dataclass(frozen=True)
class NetworkAgentSpec:
    """Startup configuration of a site's agent. `mark` is the router namespace prefix and `passwords` a file path."""

    site: str
    control: str
    edge: str
    mark: str
    address: str
    passwords: str
    run: str

    @property
    def folder(self) -> Path:
        """The site's runtime directory, which holds the network agent's lock file and sockets."""
        return Path(self.run) / self.site


class NetworkAgent:
    """Reconciles a site's network on a change notification, on a sync request, and every three minutes."""

    def __init__(self, spec: NetworkAgentSpec) -> None:
        self._spec = spec
        self._reader = SnapshotReader(NeutronClient(spec.address, Path(spec.passwords)).list_objects)
        self._programmer = NetworkConfigurator(spec.edge, spec.mark)
        self._state = threading.Condition()
        self._last_requested = self._last_completed = 0
        self._has_changes = True
        self._snapshot = NeutronSnapshot()
        self._notified_ids: set[str] = set()
        self._announced: tuple[str, ...] | None = None

    def notify_change(self, message: str) -> None:
        """Handle a Neutron change notification: trigger a reconciliation if booted servers use the changed object."""
        ids = set(message.split())
        with self._state:
            self._notified_ids |= {word for word in ids if ":" not in word}
            if self._snapshot.list_watched_keys() & ids:
                self._has_changes = True
                self._state.notify_all()

    def sync(self) -> bool:
        """Wait until the site's network matches Neutron's current state. Return False on timeout."""
        with self._state:
            self._last_requested += 1
            mine = self._last_requested
            self._state.notify_all()
            return self._state.wait_for(lambda: self._last_completed >= mine, SYNC_TIMEOUT_S)

    def run_forever(self) -> None:
        """Run the reconciliation loop forever."""
        cooldown = 0.0
        while True:
            asked = self._wait(cooldown)
            began = time.monotonic()
            try:
                self._reconcile()
            except Exception:  # noqa: BLE001 - errors from Neutron or the kernel may be transient, so retry
                traceback.print_exc()
                self._schedule_retry(RETRY_S)
            else:
                with self._state:
                    self._last_completed = asked
                    self._state.notify_all()
            cooldown = min(MAX_COOLDOWN_S, COOLDOWN_FACTOR * (time.monotonic() - began))

    def _wait(self, cooldown: float) -> int:
        """Wait until the next reconciliation is due and return the number of the latest sync request."""
        with self._state:
            self._state.wait_for(self._has_sync_request, cooldown)
            self._state.wait_for(lambda: self._has_changes or self._has_sync_request(), RESYNC_INTERVAL_S)
            self._state.wait_for(self._has_sync_request, DEBOUNCE_S)
            self._has_changes = False
            return self._last_requested

    def _has_sync_request(self) -> bool:
        return self._last_requested > self._last_completed

    def _schedule_retry(self, seconds: float) -> None:
        time.sleep(seconds)
        with self._state:
            self._has_changes = True

    def _reconcile(self) -> None:
        began = time.monotonic()
        with self._state:
            ids, self._notified_ids = self._notified_ids, set()
        self._reader.cache_ids(ids)
        snapshot = call_in_namespace(self._spec.control, lambda: self._reader.read(self._programmer.list_taps()))
        plan = plan_site_network(snapshot, self._spec.mark)
        self._programmer.apply(plan, render_security_groups(snapshot))
        with self._state:
            self._snapshot = snapshot
        self._announce(plan.announced)
        print(f"applied {len(snapshot.ports)} port(s) in {time.monotonic() - began:.2f} s", file=sys.stderr, flush=True)

    def _announce(self, prefixes: tuple[str, ...]) -> None:
        """Publish the IP prefixes that this site serves and update the lab's routes, if the prefixes have changed."""
        if prefixes != self._announced:
            wiring = read_wiring(Path(self._spec.run))
            write_private(wiring.announced_path(self._spec.site), json.dumps(prefixes))
            reroute(wiring)
            self._announced = prefixes


def _receive_notifications(agent: NetworkAgent, path: Path) -> None:
    with _bind_socket(path, socket.SOCK_DGRAM) as notifications:
        while True:
            agent.notify_change(notifications.recv(65536).decode(errors="replace"))


def _bind_socket(path: Path, kind: socket.SocketKind) -> socket.socket:
    path.unlink(missing_ok=True)
    made = socket.socket(socket.AF_UNIX, kind)
    made.bind(str(path))
    return made


def _handle_request(agent: NetworkAgent, connection: socket.socket) -> None:
    """Reply to one request: `ok` once a `sync` is applied, `late` if it times out, `what?` to anything else."""
    with connection:
        connection.settimeout(SYNC_TIMEOUT_S)
        try:
            word = connection.recv(64).decode(errors="replace").strip()
            reply = ("ok" if agent.sync() else "late") if word == "sync" else "what?"
            connection.sendall(f"{reply}\n".encode())
        except OSError:
            return  # the client disconnected


def main() -> None:
    """Run the network agent of one site until the process is killed."""
    spec = NetworkAgentSpec(**json.loads(Path(sys.argv[1]).read_text()))
    daemonize()
    hold_lock(spec.folder / "net.lock")
    agent = NetworkAgent(spec)
    listener = _bind_socket(spec.folder / "net.sock", socket.SOCK_STREAM)
    listener.listen(64)
    threading.Thread(target=_receive_notifications, args=(agent, spec.folder / "net.nudge"), daemon=True).start()
    threading.Thread(target=agent.run_forever, daemon=True).start()
    signal_ready()
    while True:
        connection, _ = listener.accept()
        threading.Thread(target=_handle_request, args=(agent, connection), daemon=True).start()


if __name__ == "__main__":
    main()
