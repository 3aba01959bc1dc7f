"""Runs Swift's object replicator on demand and reports its state; also watches for peer failures and DR takeovers."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Callable
from typing import Any

import eventlet
import swift
from eventlet import wsgi
from eventlet.green.http import client
from swift.obj.replicator import ObjectReplicator

from playbooks.host.metrics import format_sample
from playbooks.host.object_store.auditor import read_audit_time
from playbooks.host.object_store.deletions import SyncRecord, read_sync_time, set_aside_outdated_data
from playbooks.host.object_store.replicas import SETTLED
from playbooks.host.object_store.rings import write_rings_of
from playbooks.host.object_store.schedule import Peers, Schedule
from playbooks.host.object_store.settings import DEVICE, Server, load_settings
from playbooks.host.object_store.takeover import is_takeover
from playbooks.host.object_store.upkeep import HISTORY_STATE
from playbooks.host.object_store.volume_watch import is_volume_writable

POLL_SECONDS = 5
PASS_SECONDS = 20


class Replicator(ObjectReplicator):
    """An object replicator that pushes only changed partitions; Swift's own loop compares all of them every 30 s."""

    def run_forever(self, *_: Any, **__: Any) -> None:
        self.settings, self.started = load_settings(), time.time()
        self.others = [server for server in self.settings.servers if server != self.settings.own]
        self.peers: Peers = dict.fromkeys(server.name for server in self.others)
        self.takeover, self.record = False, SyncRecord()
        self.schedule = Schedule(DEVICE / "objects", self._push)
        self._read_states()  # the other servers use this one only once its status port is open
        listener = eventlet.listen((self.settings.own.loopback, self.settings.ports["status"]))
        tasks = eventlet.spawn(wsgi.server, listener, self._status, log_output=False), eventlet.spawn(self._watch)
        next_pass = 0.0
        while not any(task.dead for task in tasks):
            eventlet.sleep(1)
            if self.peers != self.schedule.compared_with or time.monotonic() >= next_pass:
                self.schedule.run(self.peers, time.monotonic())
                next_pass = time.monotonic() + PASS_SECONDS

    def _push(self, partitions: set[int]) -> bool:
        self._zero_stats()
        self.replicate(override_partitions=partitions)
        return not self.total_stats.failure

    def _watch(self) -> None:
        while True:
            states = self._read_states()
            self.peers = {name: state.get("started") for name, state in zip(self.peers, states, strict=True)}
            if all(state.get("in_sync") and not state["alone"] for state in states):
                SETTLED.touch()
                if self.schedule.in_sync(self.peers):
                    self.record.advance()
            else:
                SETTLED.unlink(missing_ok=True)
            self._follow_takeover()
            eventlet.sleep(1 if None in self.peers.values() else POLL_SECONDS)

    def _follow_takeover(self) -> None:
        """Switch the Swift proxy to rings with only this site's servers during a DR takeover, and back afterwards."""
        unreachable = [name for name, started in self.peers.items() if started is None]
        databases = self.settings.databases if unreachable else {}
        promoted = dict(zip(databases, eventlet.GreenPool().imap(self._is_primary, databases.values()), strict=True))
        takeover = is_takeover(self.settings, unreachable, promoted)
        if takeover != self.takeover:
            write_rings_of("proxy", self.settings, site_only=takeover or self.settings.alone)
            self.takeover = takeover
            self.logger.warning("DR takeover: single-copy writes are %s", "on" if takeover else "off")

    def _is_primary(self, tunnel: str) -> bool:
        """Return whether the database host behind `tunnel` is a primary, according to Patroni's /primary endpoint.

        Patroni answers 200 only on a primary that holds the leader lease, never on the leader of a standby cluster.
        """
        connection = client.HTTPConnection(tunnel, timeout=POLL_SECONDS)
        try:
            connection.request("GET", "/primary")
            return bool(connection.getresponse().status == client.OK)
        except (OSError, client.HTTPException):
            return False
        finally:
            connection.close()

    def _read_states(self) -> list[dict[str, Any]]:
        """Return the status of each other server, or restart this one if they show that its data is outdated."""
        states = list(eventlet.GreenPool().imap(self._read_state, self.others))
        if set_aside_outdated_data(state.get("in_sync_at", 0) for state in states):
            print(
                "This volume is over 30 days behind. Its objects are now in outdated-*, and are refilled.", flush=True
            )
            os._exit(1)  # Swift's loop would catch an exception
        return states

    def _read_state(self, server: Server) -> dict[str, Any]:
        connection = client.HTTPConnection(server.loopback, self.settings.ports["status"], timeout=POLL_SECONDS)
        try:
            connection.request("GET", "/_status")
            return dict(json.load(connection.getresponse()))
        except (OSError, client.HTTPException, ValueError):
            return {}
        finally:
            connection.close()

    def _status(self, request: dict[str, str], respond: Callable[..., object]) -> list[bytes]:
        disk = shutil.disk_usage(DEVICE)
        state = {
            "version": swift.__version__,
            "started": self.started,
            "unreachable": [name for name, started in self.peers.items() if started is None],
            "in_sync": self.schedule.in_sync(self.peers),
            "in_sync_at": read_sync_time(),
            "free_bytes": max(0, disk.free - disk.total * self.settings.reserve_percent // 100),
            "alone": self.settings.alone or self.takeover,
            "takeover": self.takeover,
            "writable": is_volume_writable(),
            "audited_at": read_audit_time(),
            "history_percent": int(HISTORY_STATE.read_text()) if HISTORY_STATE.exists() else 0,
        }
        if request.get("QUERY_STRING") == "format=prometheus":
            values = {name: state[name] for name in ("in_sync", "free_bytes", "alone", "takeover", "history_percent")}
            values["audit_timestamp_seconds"] = state["audited_at"]
            values["unreachable_servers"] = list(self.peers.values()).count(None)
            respond("200 OK", [("Content-Type", "text/plain; version=0.0.4")])
            return [format_sample(f"govcloud_objects_{name}", int(value)).encode() for name, value in values.items()]
        respond("200 OK", [("Content-Type", "application/json")])
        return [json.dumps(state).encode()]
