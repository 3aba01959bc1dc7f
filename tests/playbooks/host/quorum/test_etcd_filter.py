"""The etcd access filter between a real etcd and the hosts' own client code, and its nftables rules."""

import http.client
import json
import os
import shutil
import ssl
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest
from jinja2 import Environment

from health.probes.exporter import parse_host_metrics
from inventories.operator_credentials import OPERATOR
from playbooks.host.database import patroni_boot, patroni_restore
from playbooks.host.etcd import Transaction
from playbooks.host.etcd_api import encode_base64
from playbooks.host.failover.agent import Observer, Reachability
from playbooks.host.failover.lease import Member
from tests.dr_drills.pretence import AUTHORITY
from tests.playbooks.host.quorum.etcd_filter_site import (
    HOSTS,
    LOOPBACK,
    MEMBER,
    VARIABLES,
    render,
    run_filtered_etcd,
    wait_until,
)
from tests.repository.sources import ROOT

pytestmark = pytest.mark.slow

SCOPE, PRIMARY, STANDBY, DR = "citizen-db", "citizen-db-east-1", "citizen-db-west-1", "citizen-db-far-1"
PROXY, MONITOR = "entrance-east-1", "watch-east-1"
LEADER = {"key": encode_base64(f"/service/{SCOPE}/leader")}
FOREIGN = {"key": encode_base64("/service/archive/leader")}
BASE_RULES = ROOT / "playbooks" / "roles" / "base" / "templates" / "nftables.conf.j2"


@pytest.fixture(scope="module")
def running_site(etcd_program, tmp_path_factory):
    with run_filtered_etcd(etcd_program, tmp_path_factory.mktemp("filter")) as site:
        yield site


@pytest.fixture
def site(running_site):
    running_site.call(OPERATOR, "kv/deleterange", {"key": "AA==", "range_end": "AA=="})
    return running_site


def test_refused_write_changes_nothing_and_names_host_and_key(site):
    """The same write succeeds for the operator, and a write to its own key for the database host."""
    nested = {"success": [{"request_txn": {"success": [{"request_put": FOREIGN}]}}]}
    for host, method, message in ((PRIMARY, "kv/txn", nested), (MONITOR, "kv/txn", nested), (PROXY, "kv/put", LEADER)):
        status, response = site.call(host, method, message)
        assert (status, response["code"]) == (403, 14)
        assert host in response["error"]
        assert "/service/" in response["error"]
    assert "kvs" not in site.call(OPERATOR, "kv/range", {"key": "AA==", "range_end": "AA=="})[1]

    assert site.call(OPERATOR, "kv/txn", nested)[0] == site.call(PRIMARY, "kv/put", LEADER)[0] == 200
    assert site.call(OPERATOR, "kv/range", {"key": "AA==", "range_end": "AA=="})[1]["count"] == "2"


def test_failover_agents_hand_the_lease_over_and_the_proxy_sees_it(site):
    """Every request of a handover passes the filter, also from the DR site."""
    cluster = {
        "scope": SCOPE,
        "databases": [{**HOSTS.by_name[host].peer, "site": host} for host in (PRIMARY, STANDBY)],
        "etcd": [{"name": MEMBER, "address": LOOPBACK, "site": ""}],
    }
    network = Reachability(7, {HOSTS.by_name[PRIMARY].address: 7})
    agents = [
        Observer({"name": h, "site": h, "etcd_timeout_seconds": 30}, cluster, network, lambda _, h=h: site.connect(h))
        for h in (STANDBY, DR)
    ]
    keys = {
        "leader": PRIMARY,
        "config": json.dumps({"synchronous_mode": True}),
        "sync": json.dumps({"leader": PRIMARY, "sync_standby": STANDBY}),
        f"members/{STANDBY}": json.dumps({"state": "running", "role": "replica"}),
    }
    agents[0].etcd.commit(Transaction({}, puts=tuple((f"/service/{SCOPE}/{k}", v, "") for k, v in keys.items())))
    with closing(site.connect(PROXY)) as connection, closing(agents[0].etcd), closing(agents[1].etcd):
        proxy = Member(SCOPE, LOOPBACK, lambda _: connection)
        assert proxy.read_lease().holder == PRIMARY

        assert [agents[0].check_primary() for _ in range(2)] == ["not-confirmed"] * 2
        assert agents[1].check_primary() == "handed-over"

        assert proxy.read_lease().holder is None
        agents[0].refresh_metrics()
        assert f'govcloud_failovers_total{{scope="{SCOPE}"}} 1\n' in agents[0].metrics


def test_boot_check_and_restore_have_the_access_they_need(site, monkeypatch):
    """Both use a new connection for each request."""
    monkeypatch.setattr("playbooks.host.etcd.PORT", site.port)
    monkeypatch.setattr("playbooks.host.etcd.create_tls_context", lambda: site.create_context(PRIMARY))
    monkeypatch.setattr(patroni_restore.PatroniNode, "read", lambda: SimpleNamespace(scope=SCOPE))
    config = {"key": encode_base64(f"/service/{SCOPE}/config"), "value": encode_base64('{"standby_cluster": {}}')}
    site.call(PRIMARY, "kv/put", config)
    cluster = patroni_boot.ClusterAddresses(SCOPE, [], [LOOPBACK, "lost"], [])

    assert patroni_boot.is_standby_cluster(cluster, LOOPBACK)
    assert patroni_boot.query_member(LOOPBACK, "cluster/member/list", {})["members"]
    for system in ("7", ""):
        patroni_restore.ResetClusterKeys(system, [LOOPBACK]).run(None)
    assert "kvs" not in site.call(PRIMARY, "kv/range", config)[1]


def test_watch_delivers_each_event_at_once(site):
    """Patroni learns of a handover this way."""
    with closing(site.connect(STANDBY)) as connection:
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {**LEADER, "filters": []}}))
        stream = connection.getresponse()
        assert json.loads(stream.readline())["result"]["created"]

        site.call(PRIMARY, "kv/put", LEADER)
        assert json.loads(stream.readline())["result"]["events"][0]["kv"]["key"] == LEADER["key"]


def test_each_request_of_a_connection_is_checked(site):
    """Monitoring reads the metrics and then tries to read a key."""
    with closing(site.connect(MONITOR)) as connection:
        connection.request("GET", "/metrics")
        assert b"etcd_server_has_leader 1" in connection.getresponse().read()
        connection.request("POST", "/v3/kv/range", json.dumps(LEADER))
        assert connection.getresponse().status == 403


@pytest.mark.parametrize(
    "head",
    [
        "PRI * HTTP/2.0",
        "POST /v3/kv/put HTTP/1.1\r\nTransfer-Encoding: chunked",
        "POST /v3/kv/put HTTP/1.1\r\nContent-Length: -1",
        "POST /v3/kv/put HTTP/1.1\r\nContent-Length: 99999999",
    ],
)
def test_request_that_the_filter_cannot_read_is_refused(site, head):
    """That includes gRPC, which etcdctl uses."""
    with closing(site.connect(PRIMARY)) as connection:
        connection.send(f"{head}\r\n\r\n".encode())
        assert connection.sock.recv(12) == b"HTTP/1.1 403"


def test_client_without_a_certificate_gets_no_answer(site):
    """Not even the status is public."""
    context = ssl.create_default_context(cadata=AUTHORITY.certificate)
    connection = http.client.HTTPSConnection(LOOPBACK, site.port, timeout=30, context=context)
    with closing(connection), pytest.raises((ssl.SSLError, ConnectionError)):  # noqa: PT012 - either call may fail
        connection.request("GET", "/version")
        connection.getresponse()


def test_new_account_and_certificate_apply_without_closing_connections(site):
    """A deployment that adds a database host does not disturb the other clients."""

    def read_certificate():
        with closing(site.connect(PROXY)) as fresh:
            fresh.connect()
            return fresh.sock.getpeercert(binary_form=True)

    added = {"hosts": ["archive-east-1"], "read": [], "write": ["/service/archive/"]}
    with closing(site.connect(PROXY)) as connection:
        connection.connect()
        before = read_certificate()
        assert site.call("archive-east-1", "kv/put", FOREIGN)[0] == 403

        site.issue_files(MEMBER)
        site.write_settings(etcd_accounts=[*VARIABLES[MEMBER]["etcd_accounts"], added])

        wait_until(lambda: site.call("archive-east-1", "kv/put", FOREIGN)[0] == 200)
        assert read_certificate() != before
        assert Member(SCOPE, LOOPBACK, lambda _: connection).read_lease().holder is None


def test_filter_serves_without_quorum_and_hangs_up_without_etcd(etcd_program, tmp_path):
    """Clients then try another member at once, as if etcd had closed the connection."""
    with run_filtered_etcd(etcd_program, tmp_path, has_quorum=False) as site:
        assert site.call(PRIMARY, "kv/range", {**LEADER, "serializable": True})[0] == 200
        assert site.call(PRIMARY, "kv/range", {**FOREIGN, "serializable": True})[0] == 403
        assert len(site.call(PRIMARY, "cluster/member/list", {})[1]["members"]) == 2
        with closing(site.connect(PRIMARY)) as waiting:
            waiting.request("POST", "/v3/kv/put", json.dumps(LEADER))
            site.processes["etcd"].kill()
            with pytest.raises((ssl.SSLError, ConnectionError)):
                waiting.getresponse()
        with pytest.raises((ssl.SSLError, ConnectionError)):
            site.call(PRIMARY, "maintenance/status", {})


def test_unit_publishes_the_metric_that_status_reads():
    """A host that never ran the filter has no such metric."""
    unit = render("etcd-filter.service.j2", etcd_filter_metrics="file")
    started, stopped = (line.split("echo ")[1].split(" >")[0] for line in unit.splitlines() if "echo " in line)

    pages = (f"node_time_seconds 1\n{line}\n" for line in (started, stopped, ""))
    assert [parse_host_metrics(page, 1).etcd_filter_up for page in pages] == [True, False, None]


ROUTES_PROGRAM = """
import ctypes, json, select, socket, subprocess, sys
rules, sources = json.loads(sys.argv[1])
def run(prefix, *commands):
    for command in commands:
        subprocess.run([*prefix, *command.split()], check=True)
def connect(source, port):
    client = socket.socket()
    client.settimeout(20)
    client.bind((source, 0))
    if client.connect_ex(("10.0.0.1", port)) == 0:
        return client, select.select(listeners, [], [], 20)[0][0].accept()[0]
def is_open(client, server):
    client.send(b"x")
    return select.select([client, server], [], [], 20)[0] == [server]
listeners = [socket.create_server(("", port)) for port in (2378, 2379, 2380)]
holder = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
member = ["nsenter", "--net", f"--target={holder.pid}"]
assert ctypes.CDLL(None).unshare(0x40000000) == 0
run([], f"ip link add eth0 type veth peer name eth1 netns {holder.pid}", "ip link set eth0 up")
run([], *(f"ip address add {source}/8 dev eth0" for source in sources))
run(member, "ip address add 10.0.0.1/8 dev eth1", "ip link set eth1 up", f"nft -f {rules}/base")
earlier = {source: connect(source, 2379) for source in sources}
run(member, f"nft -c -f {rules}/filter", f"nft -f {rules}/filter", f"nft -f {rules}/filter", f"nft -f {rules}/base")
found = {source: [bool(pair and is_open(*pair))] for source, pair in earlier.items()}
for source in sources:
    found[source] += [(pair := connect(source, port)) and pair[1].getsockname()[1] for port in (2378, 2379, 2380)]
print(json.dumps(found))
"""


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("nft"), reason="needs root and nft")
@pytest.mark.parametrize(("member", "direct", "filtered"), [(MEMBER, "quorum-west-1", DR), (DR, DR, MEMBER)])
def test_only_members_and_operators_reach_etcd_itself(tmp_path, member, direct, filtered):
    """Two private network namespaces show whether an earlier connection stays open, and where each port leads."""
    variables = {"base_platform_ports": [], "base_management_here": [], **VARIABLES[member]}
    base = Environment(trim_blocks=True).from_string(BASE_RULES.read_text()).render(variables)
    (tmp_path / "base").write_text(base.replace("/var/lib/govcloud", str(tmp_path)) + "\n")
    (tmp_path / "filter").write_text(render("etcd-filter.nft.j2", member) + "\n")
    address = {name: host.address for name, host in HOSTS.by_name.items()}
    expected = {
        **{source: [True, None, 2379, 2380] for source in ("10.250.0.1", address[direct])},
        **{address[host]: [False, 2378, 2378, None] for host in (filtered, PRIMARY, PROXY, MONITOR)},
        address["permits-east-1"]: [False, None, None, None],
    }

    argv = ["unshare", "--net", sys.executable, "-c", ROUTES_PROGRAM, json.dumps([str(tmp_path), list(expected)])]
    assert json.loads(subprocess.run(argv, stdout=subprocess.PIPE, timeout=120, check=True).stdout) == expected
