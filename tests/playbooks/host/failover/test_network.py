"""Real pings and connection resets, in a network namespace of the test's own."""

import json
import os
import subprocess
import sys

import pytest

from playbooks.controller.plays import PLAYBOOKS_DIR

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a network namespace needs root")


def run_isolated(program):
    """Run a program where loopback is the only interface, and return the JSON that it prints."""
    prelude = "import json, socket, subprocess, time\nfrom playbooks.host.failover.network import *\n"
    prelude += "subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)\n"
    ended = subprocess.run(
        ["unshare", "--net", sys.executable, "-B", "-c", prelude + program],
        env={**os.environ, "PYTHONPATH": str(PLAYBOOKS_DIR.parent)},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert ended.returncode == 0, ended.stderr
    return json.loads(ended.stdout)


def test_missed_rounds_are_counted_for_the_silent_host_only() -> None:
    """One reply resets the count."""
    counts = run_isolated("""
def ping(rounds):
    for _ in range(rounds):
        time.sleep(0.02)
        missed = pinger.run_round()
    return missed
pinger = Pinger(['127.0.0.2', '127.0.0.3'])
drop = 'table inet t { chain i { type filter hook input priority 0; ip daddr 127.0.0.3 drop; }; }'
subprocess.run(['nft', drop], check=True)
during = ping(8)
subprocess.run(['nft', 'delete table inet t'], check=True)
print(json.dumps([during, ping(2)]))
""")

    assert counts == [{"127.0.0.2": 0, "127.0.0.3": 7}, {"127.0.0.2": 0, "127.0.0.3": 0}]


def test_only_etcd_connections_to_the_unreachable_host_are_rejected() -> None:
    """PostgreSQL's port and other hosts stay open, and the rejection ends when the host is back."""
    results = run_isolated("""
servers = [socket.create_server(('', port)) for port in (2379, 5432)]
def connects(*target):
    with socket.socket() as client:
        client.settimeout(5)
        return client.connect_ex(target) == 0
reject_connections(['127.0.0.3'])
during = [connects('127.0.0.3', 2379), connects('127.0.0.3', 5432), connects('127.0.0.2', 2379)]
reject_connections([])
print(json.dumps([during, connects('127.0.0.3', 2379)]))
""")

    assert results == [[False, True, True], True]
