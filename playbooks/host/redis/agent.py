"""The agent of a Redis host. It tells the applications' proxies whether this host has a cache's primary.

Sentinel elects the primary. Only when the other two hosts are gone, and a database serves at this site, does the agent
promote its own servers: the applications then run here, and cannot work without a cache.
"""

from __future__ import annotations

import re
import shutil
import socketserver
import subprocess
import threading
import time
from contextlib import suppress
from http.server import ThreadingHTTPServer
from typing import Any

import redis

from playbooks.host.files import replace_text, set_marker
from playbooks.host.metrics import format_sample
from playbooks.host.paths import METRICS_FOLDER
from playbooks.host.redis.caches import (
    CHECK_PORT,
    HOME,
    PLATFORM_USER,
    STATUS_PORT,
    Settings,
    find_elected,
    is_candidate,
    load_settings,
    read_opinion,
)
from playbooks.host.status_http import create_status_handler, fetch_status
from playbooks.host.systemd import notify_ready, notify_watchdog, systemctl

INTERVAL_S, STALE_S, ALONE_S, METRICS_S = 0.4, 3.0, 10.0, 15.0
SENTINEL_OPTIONS = {"down-after-milliseconds": 3000, "failover-timeout": 5000, "auth-user": PLATFORM_USER}


class Agent:
    """Keeps the Sentinels' latest opinions, and the state of each local server."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._sentinels = {member: settings.connect(member) for member in settings.members}
        self._servers = {cache: settings.connect(settings.address, cache) for cache in settings.ports}
        self._opinions: dict[str, tuple[float, dict[str, str]]] = dict.fromkeys(
            settings.members, (time.monotonic(), {})
        )
        self._states: dict[str, tuple[float, dict[str, Any]]] = {}
        self._wrong_since: dict[str, float] = {}
        self._configured: set[str] = set()

    def follow_sentinel(self, member: str) -> None:
        while True:
            if (opinion := read_opinion(self._sentinels[member])) is not None:
                self._opinions[member] = time.monotonic(), opinion
            time.sleep(INTERVAL_S)

    def read_states(self) -> dict[str, dict[str, Any]]:
        """Return the state of each local server that has answered lately."""
        return {cache: state for cache, (at, state) in list(self._states.items()) if time.monotonic() - at < STALE_S}

    def run_round(self) -> None:
        now, own = time.monotonic(), self._settings.address
        opinions = [opinion for at, opinion in self._opinions.values() if now - at < STALE_S]
        is_cut_off = all(now - at > ALONE_S for member, (at, _) in self._opinions.items() if member != own)
        may_take_over = is_cut_off and any(map(_is_database_serving, self._settings.databases))
        for cache, server in self._servers.items():
            with suppress(redis.RedisError, OSError):
                if cache not in self._states:
                    self._admit_password(cache)
            with suppress(redis.RedisError, OSError):
                self._watch(cache)
            with suppress(redis.RedisError, OSError):
                elected, info = find_elected(opinions, cache), server.info("replication")
                is_alone = self._follow_takeover(cache, elected, may_take_over=may_take_over)
                self._correct_role(cache, is_wrong=(is_alone or elected == own) and info["role"] != "master")
                self._states[cache] = (
                    now,
                    {
                        "is_serving": info["role"] == "master" and (is_alone or elected == own),
                        "is_replicating": info.get("master_link_status") == "up",
                    },
                )
                if elected == own and info.get("connected_slaves"):
                    self._hand_back(cache)

    def _admit_password(self, cache: str) -> None:
        """Make a running server accept and use the platform's new password, and accept the old one until it restarts.

        Otherwise the other hosts could not log in to a restarted primary, and would replace it while it serves.
        """
        started_with = (HOME / cache / "redis.conf").read_text(encoding="utf-8")
        old, new = re.search(r'(?m)^masterauth "?([^"\n]+)', started_with), self._settings.get_password(cache)
        if old and old[1] != new:
            with self._settings.connect(self._settings.address, cache, old[1]) as server:
                server.execute_command("ACL", "SETUSER", PLATFORM_USER, f">{new}")
                server.config_set("masterauth", new)
                # A Sentinel that tried the new password too early keeps its connection, and never logs in again.
                server.execute_command("CLIENT", "KILL", "USER", "default")

    def _hand_back(self, cache: str) -> None:
        """Move a primary away from the DR site. Sentinel can elect it after a takeover: a primary shows no priority."""
        if not is_candidate(self._servers[cache]):
            self._sentinels[self._settings.address].execute_command("SENTINEL", "FAILOVER", cache)

    def _watch(self, cache: str) -> None:
        """Make this host's Sentinel watch a cache, starting from the primary that another Sentinel names."""
        sentinel = self._sentinels[self._settings.address]
        if cache not in self._opinions[self._settings.address][1] and cache not in sentinel.sentinel_masters():
            # They are asked now, because an agent that has just started may not have heard them yet.
            opinions = (read_opinion(self._sentinels[peer]) or {} for peer in self._settings.peers)
            primary = next((one[cache] for one in opinions if cache in one), self._settings.members[0])
            self._configured.discard(cache)
            sentinel.sentinel_monitor(cache, primary, self._settings.ports[cache], 2)
        if cache not in self._configured:  # also after a start, because the password may be new or was never set
            for option, value in {**SENTINEL_OPTIONS, "auth-pass": self._settings.get_password(cache)}.items():
                sentinel.sentinel_set(cache, option, value)
            self._forget_former_hosts(cache)
            self._configured.add(cache)

    def _forget_former_hosts(self, cache: str) -> None:
        """Sentinel counts a replaced site's host for ever, so that two of the three would be no majority."""
        sentinel, members = self._sentinels[self._settings.address], self._settings.members
        peers = (*sentinel.sentinel_sentinels(cache), *sentinel.sentinel_slaves(cache))
        # It finds the others again through the primary.
        if sentinel.sentinel_master(cache)["ip"] in members and any(peer["ip"] not in members for peer in peers):
            sentinel.execute_command("SENTINEL", "RESET", cache)

    def _follow_takeover(self, cache: str, elected: str, *, may_take_over: bool) -> bool:
        """Return whether this host serves a cache alone. It is emptied before and after, as its keys are stale."""
        mark = HOME / cache / "alone"
        if may_take_over and not mark.exists():
            self._servers[cache].execute_command("REPLICAOF", "NO", "ONE")
            self._servers[cache].flushall()
            set_marker(mark, exists=True, wait_s=0)
        elif elected and mark.exists():
            self._settings.connect(elected, cache).flushall()
            set_marker(mark, exists=False, wait_s=0)
        return mark.exists()

    def _correct_role(self, cache: str, *, is_wrong: bool) -> None:
        """Promote a server that started as a replica because no Sentinels answered, although they name it."""
        if not is_wrong:
            self._wrong_since.pop(cache, None)
        elif time.monotonic() - self._wrong_since.setdefault(cache, time.monotonic()) > STALE_S:
            self._servers[cache].execute_command("REPLICAOF", "NO", "ONE")

    def remove_undeclared(self) -> None:
        for folder in HOME.iterdir():
            if (folder / "redis.conf").exists() and folder.name not in self._settings.ports:
                with suppress(redis.RedisError):
                    self._sentinels[self._settings.address].sentinel_remove(folder.name)
                with suppress(subprocess.SubprocessError):
                    systemctl("disable", "--now", f"govcloud-redis@{folder.name}")
                    shutil.rmtree(folder)

    def write_metrics(self) -> None:
        states, path = self.read_states(), METRICS_FOLDER / "govcloud_redis.prom"
        lines = (
            format_sample(f"govcloud_redis_{name}", int(states.get(cache, {}).get(f"is_{name}", 0)), cache=cache)
            for name in ("serving", "replicating")
            for cache in self._settings.ports
        )
        with suppress(OSError):
            replace_text(path, "".join(lines))


def _is_database_serving(address: str) -> bool:
    return fetch_status(f"{address}:{STATUS_PORT}", "/primary", 1) is not None


def _create_servers(agent: Agent, settings: Settings) -> list[socketserver.BaseServer]:
    class CheckHandler(socketserver.StreamRequestHandler):
        timeout = 2

        def handle(self) -> None:
            with suppress(OSError):
                state = agent.read_states().get(self.rfile.readline(100).decode(errors="replace").strip(), {})
                self.wfile.write(b"primary\n" if state.get("is_serving") else b"closed\n")

    class CheckServer(socketserver.ThreadingTCPServer):
        allow_reuse_address, daemon_threads, request_queue_size = True, True, 256

    handler = create_status_handler(lambda _: (200, dict.fromkeys(settings.ports) | agent.read_states()))
    status = ThreadingHTTPServer((settings.address, STATUS_PORT), handler)
    return [status, CheckServer((settings.address, CHECK_PORT), CheckHandler)]


def main() -> None:
    settings = load_settings()
    agent, written_at = Agent(settings), 0.0
    threads = [threading.Thread(target=agent.follow_sentinel, args=(one,), daemon=True) for one in settings.members]
    threads += [threading.Thread(target=one.serve_forever, daemon=True) for one in _create_servers(agent, settings)]
    for thread in threads:
        thread.start()
    notify_ready()
    agent.remove_undeclared()
    while all(thread.is_alive() for thread in threads):
        notify_watchdog()
        time.sleep(INTERVAL_S)
        agent.run_round()
        if time.monotonic() - written_at > METRICS_S:
            written_at = time.monotonic()
            agent.write_metrics()
    raise SystemExit(1)


if __name__ == "__main__":
    main()
