"""Three real Redis hosts with their Sentinels and agents, from the role's own files. The client is redis-cli."""

import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from inventories.derive import derive_inventory
from playbooks.host.paths import TLS
from tests.inventories import clouds
from tests.playbooks.host import local_hosts
from tests.playbooks.host.applications.hosts import build_topology
from tests.playbooks.host.local_hosts import LocalHost, wait_for
from topology.kinds.redis import CHECK_PORT, SENTINEL_PORT

HOME = "/var/lib/redis"
SESSIONS, QUEUE = CACHES = "sessions", "queue"
PASSWORDS = {name: f"secret-of-{name}" for cache in CACHES for name in (cache, f"govcloud/{cache}")}
TIMEOUTS = {"TIMEOUT_S = 0.8": 30}
"""A busy machine must not look like a lost host, which here refuses connections at once."""
DOWN_AFTER = "down-after-milliseconds"


class CommandRefused(Exception):
    """redis-cli failed. The argument is its output, which starts with Redis's error code if the server answered."""


def _parse_entry(entry: list[str]) -> dict[str, str]:
    return dict(zip(entry[::2], entry[1::2], strict=True))


@dataclass(frozen=True)
class RedisHost:
    """One of the hosts. `ports` has the port of each cache."""

    host: LocalHost
    ports: dict[str, int]
    _down_after: dict[str, str] = field(default_factory=dict)

    def start_watchers(self) -> None:
        self.host.start_unit("govcloud-sentinel")
        self.host.start_unit("govcloud-redis-agent")

    def start_servers(self) -> None:
        for cache in CACHES:
            self.host.start_unit("govcloud-redis@", cache)

    def run_client(self, port: int, *argv: str, tls: bool = True) -> Any:
        """Return the reply to a command, which client options may precede. Raises CommandRefused."""
        trust = ["--tls", "--cacert", self.host.locate_file(TLS / "ca.crt")] if tls else []
        client = ["redis-cli", "-2", "--json", "-e", "--no-auth-warning", "-h", self.host.address, "-p", str(port)]
        done = subprocess.run(
            [*client, *trust, *argv],
            env=local_hosts.ENVIRONMENT,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        if done.returncode:
            raise CommandRefused(done.stderr + done.stdout)
        return json.loads(done.stdout)

    def query(self, cache: str, *command: str) -> Any:
        """Run a command as the cache's application."""
        return self.run_client(self.ports[cache], "--pass", PASSWORDS[cache], *command)

    def query_sentinel(self, *command: str) -> Any:
        return self.run_sentinel_command("SENTINEL", *command)

    def run_sentinel_command(self, *command: str) -> Any:
        certificate, key = (str(self.host.locate_file(TLS / name)) for name in ("host.crt", "host.key"))
        return self.run_client(SENTINEL_PORT, "--cert", certificate, "--key", key, *command)

    def is_serving(self, cache: str) -> bool:
        """Ask the agent, as an application's proxy does."""
        with suppress(ConnectionError), socket.create_connection((self.host.address, CHECK_PORT), 60) as connection:
            connection.sendall(f"{cache}\n".encode())
            return connection.recv(100) == b"primary\n"
        return False

    def suspend_failovers(self) -> None:
        """Keep this Sentinel from replacing a primary that a busy machine has stalled."""
        for cache in CACHES:
            self._down_after.setdefault(cache, _parse_entry(self.query_sentinel("MASTER", cache))[DOWN_AFTER])
            self.query_sentinel("SET", cache, DOWN_AFTER, "600000")

    def resume_failovers(self) -> None:
        """Give this Sentinel back the timeouts that the agent chose."""
        for cache, milliseconds in self._down_after.items():
            self.query_sentinel("SET", cache, DOWN_AFTER, milliseconds)

    def has_agents_timeouts(self) -> bool:
        """Return whether a restarted agent has set them again, which would undo an earlier suspension."""
        found = {cache: _parse_entry(self.query_sentinel("MASTER", cache))[DOWN_AFTER] for cache in CACHES}
        return found == self._down_after

    def _list_peers(self, kind: str, cache: str) -> list[dict[str, str]]:
        """Return the SENTINELS or REPLICAS that this host's Sentinel knows."""
        return [_parse_entry(entry) for entry in self.query_sentinel(kind, cache)]

    def is_failover_possible(self, cache: str) -> bool:
        """Return whether this Sentinel is connected to both other Sentinels and to two replicas that are in sync."""
        with suppress(CommandRefused):  # it does not watch the cache yet
            peers = self._list_peers("SENTINELS", cache) + self._list_peers("REPLICAS", cache)
            states = [(peer["flags"], peer.get("master-link-status")) for peer in peers]
            return states == [("sentinel", None)] * 2 + [("slave", "ok")] * 2
        return False

    def wait_for_value(self, cache: str, key: str, value: str | None) -> None:
        def has_value() -> bool:
            with suppress(CommandRefused):  # it is starting, or loading the primary's data
                return self.query(cache, "GET", key) == value
            return False

        wait_for(has_value)


def wait_for_primary(hosts: list[RedisHost], cache: str) -> RedisHost:
    """Return the host to which the proxies would route, and fail if there are several."""
    (primary,) = wait_for(lambda: [one for one in hosts if one.is_serving(cache)])
    return primary


def write_replicated_key(hosts: list[RedisHost], cache: str, key: str) -> None:
    wait_for_primary(hosts, cache).query(cache, "SET", key, "泉州")
    for one in hosts:
        one.wait_for_value(cache, key, "泉州")


def wait_for_sentinels(hosts: list[RedisHost]) -> None:
    """Wait until every Sentinel could replace a primary, and then suspend its failovers."""
    for one in hosts:
        for cache in CACHES:
            wait_for(partial(one.is_failover_possible, cache))
        one.suspend_failovers()


def _derive_variables() -> dict[str, dict[str, Any]]:
    needs = {name: {"cache": "caches", "name": name, "memory_mb": 64} for name in CACHES}
    needs[SESSIONS]["keyspace_events"] = "Egx"
    data = build_topology(needs=needs)
    data["services"]["caches"] = clouds.service("redis")
    variables = derive_inventory(clouds.hosts(data)).variables
    names = (f"caches-{site}-1" for site in ("east", "west", "far"))
    return {name: {**variables[name], "cache_passwords": {"caches": PASSWORDS}} for name in names}


def _configure_host(host: LocalHost, files: list[dict[str, Any]], caches: list[dict[str, Any]], watcher: str) -> None:
    host.install_files(files)
    host.create_folders("redis", HOME)
    servers = [*caches, {"path": f"{HOME}/sentinel.conf", "owner": "redis", "mode": "0600", "content": watcher}]
    # Peers know each other by their source addresses, which on loopback would be those of the destinations.
    host.install_files(file | {"content": f"{file['content']}\nbind-source-addr {host.address}\n"} for file in servers)


@contextmanager
def run_redis_hosts() -> Iterator[list[RedisHost]]:
    """Yield the hosts, the DR site's last, with failovers suspended. The block runs in their private network."""
    local_hosts.require_files("/usr/bin/redis-check-rdb", local_hosts.DEBIAN_LIBRARIES / "redis")
    variables, hosts = _derive_variables(), list[RedisHost]()
    files = local_hosts.render_role_variables("redis", variables, "[redis_files, redis_cache_files, redis_sentinel]")
    with local_hosts.enter_private_network(one["govcloud_address"] for one in variables.values()), ExitStack() as stack:
        for name, own in variables.items():
            host = stack.enter_context(local_hosts.run_host(own["govcloud_address"], TIMEOUTS))
            _configure_host(host, *files[name])
            hosts.append(RedisHost(host, {cache["name"]: cache["port"] for cache in own["redis_caches"]}))
        for one in hosts:
            one.start_watchers()
        for one in hosts:
            one.start_servers()
        wait_for_sentinels(hosts)
        yield hosts
