"""On deployed hosts, each client of etcd has the access of its account and no more."""

import json
import secrets

import pytest

from health.probes import etcd
from playbooks.host.etcd_api import encode_base64
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.timeout(1500)]

DATABASE, PROXY = "records-north-1", "entrance-south-1"
PROGRAM = """
import http.client, json, ssl, sys
context = ssl.create_default_context(cafile="/etc/govcloud/tls/ca.crt")
context.load_cert_chain("/etc/govcloud/tls/host.crt", "/etc/govcloud/tls/host.key")
def send(address, port, method, key):
    connection = http.client.HTTPSConnection(address, port, timeout=20, context=context)
    try:
        connection.request("POST", "/v3/kv/" + method, json.dumps({"key": key}))
    except ConnectionRefusedError:
        return 0
    return connection.getresponse().status
print(json.dumps([send(*request) for request in json.loads(sys.argv[1])]))
"""


def find_wrong_answers(city: DeployedCity, host: str, expected: dict[tuple[str, int, str, str], int]) -> dict[str, int]:
    """Send each (address, port, method, key) from a host; return the unexpected HTTP statuses, 0 for no connection."""
    requests = json.dumps([(*request, encode_base64(key)) for *request, key in expected])
    output = city.govcloud.run("lab", "shell", city.path, host, "--", "python3", "-c", PROGRAM, requests).out
    answers = zip(expected, json.loads(output), strict=True)
    return {str(request): status for request, status in answers if status != expected[request]}


def test_proxy_and_database_cannot_write_foreign_keys(small_city: DeployedCity) -> None:
    """Every member refuses them, and serves the same hosts their own keys."""
    clusters, name = small_city.fleet.etcd_clusters(), secrets.token_hex(4)
    members, standby = [host.address for host in clusters["quorum"]], clusters["records-away"][0].address
    own, foreign = f"/govcloud/failover/records/{name}", f"/service/other/{name}"
    database = {(standby, 2379, "put", foreign): 403}
    proxy = {**database, (standby, 2379, "range", "/service/records-away/leader"): 200}
    for member in members:
        refused = {(member, 2379, "put", foreign): 403, (member, 2380, "put", foreign): 0}
        database |= {**refused, (member, 2379, "put", own): 200, (member, 2379, "deleterange", own): 200}
        proxy |= {**refused, (member, 2379, "put", own): 403, (member, 2379, "range", "/service/records/leader"): 200}

    assert find_wrong_answers(small_city, DATABASE, database) == {}
    assert find_wrong_answers(small_city, PROXY, proxy) == {}
    assert [etcd.get(small_city.web, address, foreign) for address in (members[0], standby)] == [None, None]
