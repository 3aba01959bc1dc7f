"""Gives a tested application empty caches on its own test server, as it would find them after a takeover."""

from operations.isolated_failover.plan import PlannedTestServer
from operations.isolated_failover.roles import RoleRunner, build_application_variables
from topology.derived.applications import ResolvedNeed

PACKAGES: tuple[str, ...] = ("redis-tools",)
TIMEOUT_S = 120.0
# The program is the server when it is called by that name.
START = """set -e; umask 077; cat >"/run/$0.conf"; ln -sf /usr/bin/redis-check-rdb /usr/local/bin/redis-server
exec systemd-run --unit="$0" -p DynamicUser=yes -p StandardInput="file:/run/$0.conf" /usr/local/bin/redis-server -"""
SETTINGS = """bind 127.0.0.1
port {port}
save ""
maxmemory {memory_mb}mb
maxmemory-policy volatile-lru
notify-keyspace-events "{events}"
user default on >{password} ~* &* +@all -@admin
"""


def start_cache(need: ResolvedNeed, copy: PlannedTestServer, roles: RoleRunner) -> None:
    """Start a server on the port where production has the cache's proxy. Raises OutsideFailed."""
    passwords = roles.credentials.passwords
    variables = build_application_variables(roles.inventory.registry, roles.plan, copy, passwords)
    port = next(one["port"] for one in variables["application_needs"] if one["key"] == need.key)
    events, password = need.spec.keyspace_events or "", passwords[need.secret_name]
    text = SETTINGS.format(port=port, memory_mb=need.spec.memory_mb, events=events, password=password)
    roles.hosts.runner.run(copy.name, ("sh", "-c", START, f"cache-{need.storage_name}"), TIMEOUT_S, text)
