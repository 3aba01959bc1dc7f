"""The object store of a deployed cloud under site loss, a partition, a full disk and bad uploads."""

import json
import os
import secrets
import shlex
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPSConnection
from pathlib import Path

import pytest
from obstore import sign

from dr_drills.workloads.objects import CONNECT_TIMEOUT_S, ObjectUploader
from govcloud.parallel import NoAnswer
from health.probes import objects
from health.probes.application import NotReceived, fetch_scan, submit_form
from health.probes.credentials import create_tls_context
from health.probes.http_client import ProbeClient
from health.probes.objects import get_local_object, list_object_stores, put_object
from inventories.fleet import Host
from lab.injector import FILL_DISK_SCRIPT
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB
from tests.lab.test_drills import run_drill
from topology.model import SiteRole

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(2400)]

VOLUME = "/var/lib/pgbackrest"
REPLICATION_INTERVAL_S = 20
"""PASS_SECONDS of playbooks/host/object_store/replicator.py, which can be imported only where Swift is installed."""
PARTITION = ("--link=north-south-one", "--link=north-south-two")


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    with deployed(DeployedCity(tmp_path_factory.mktemp("objects"), SMALL_CITY.with_name("objects.yaml"))) as made:
        yield made


@pytest.fixture
def web(city: DeployedCity) -> ProbeClient:
    return ProbeClient(city.credentials, 30.0, 2.0)


def server(city: DeployedCity, site: str) -> Host:
    return next(place for place in list_object_stores(city.fleet)["files"] if place.site == site)


def shell(city: DeployedCity, site: str, line: str) -> str:
    return city.govcloud.run("lab", "shell", city.path, f"files-{site}-1", "--", "bash", "-ec", line).out


def until(holds: Callable[[], bool], seconds: float = 400.0) -> float:
    began = time.monotonic()
    while not holds():
        assert time.monotonic() - began < seconds
        time.sleep(1)
    return time.monotonic() - began


def healed(city: DeployedCity) -> float:
    web, places = ProbeClient(city.credentials, 30.0), list_object_stores(city.fleet)["files"]

    def is_in_sync() -> bool:
        try:
            return all(objects.read_object_server(web, place).in_sync for place in places)
        except NoAnswer:  # a host that was just reconnected may not answer yet
            return False

    return until(is_in_sync)


def status(city: DeployedCity) -> str:
    return json.dumps(city.govcloud.run("status", city.path, "--json", expect=None).document)


@contextmanager
def cut(city: DeployedCity, *targets: str) -> Iterator[None]:
    try:
        for target in targets:
            city.govcloud.run("lab", "cut", city.path, target)
        yield
    finally:
        city.govcloud.run("lab", "heal", city.path)


@contextmanager
def upload(city: DeployedCity, name: str, size: int, secret: str = "") -> Iterator[HTTPSConnection]:
    """Yield a connection on which a signed PUT of `size` bytes was announced."""
    place = server(city, "north")
    endpoint = objects._endpoint(place)
    url = sign(
        objects._bucket(endpoint, secret or city.credentials.passwords["files/operator"]),
        "PUT",
        name,
        objects.SIGNATURE_LIFETIME,
    )
    with closing(
        HTTPSConnection(place.address, 8080, timeout=30, context=create_tls_context(city.credentials))
    ) as line:
        line.request("PUT", url.removeprefix(endpoint), headers={"Content-Length": str(size)})
        yield line


@pytest.mark.parametrize("count", [1000, pytest.param(10_000, marks=pytest.mark.bench)])
def test_objects_survive_a_site_loss_and_a_partition(city: DeployedCity, count: int) -> None:
    """Faults start and end while eight clients write; afterwards every object is read at every site."""
    client = ObjectUploader(
        list_object_stores(city.fleet)["files"],
        ProbeClient(city.credentials, 15.0, CONNECT_TIMEOUT_S),
        secrets.token_hex(4),
    )
    with ThreadPoolExecutor(8) as pool:
        writes = [pool.submit(client.attempt, str(number)) for number in range(count)]
        writes[count // 5].result()
        with cut(city, "--site=north"):
            writes[count * 2 // 5].result()
        writes[count * 4 // 5].result()
        with cut(city, *PARTITION):
            attempts = [write.result() for write in writes]
    seconds, ledger = healed(city), client.verify_objects(attempts)
    print(f"written in {attempts[-1].ended_s - attempts[0].began_s:.0f} s, healed in {seconds:.0f} s: {ledger}")

    assert ledger["acknowledged"] == ledger["at_every_site"] == count


def test_large_object_throughput_is_compared_with_the_disk(city: DeployedCity, web: ProbeClient) -> None:
    """Prints the MB/s for 64 objects of 4 MB, four at a time, and for direct writes to the volume."""
    north, content, names = server(city, "north"), os.urandom(4_000_000), [f"large/{n}" for n in range(64)]
    with ThreadPoolExecutor(4) as pool:
        began = time.monotonic()
        list(pool.map(lambda name: put_object(web, north, name, content), names))
        written = time.monotonic()
        assert all(pool.map(lambda name: get_local_object(web, north, name) == content, names))
    print(f"write {256 / (written - began):.0f} MB/s, read {256 / (time.monotonic() - written):.0f} MB/s")
    print(shell(city, "north", f"dd if=/dev/zero of={VOLUME}/dd bs=4MB count=64 oflag=dsync 2>&1; rm {VOLUME}/dd"))
    # The servers compare these objects in their next pass, which would otherwise run during the next test.
    time.sleep(REPLICATION_INTERVAL_S)
    healed(city)


def test_isolated_site_writes_only_when_an_operator_allows(city: DeployedCity, web: ProbeClient) -> None:
    """Those writes are replicated to the other sites later."""
    away, name = server(city, "away"), secrets.token_hex(4)
    put_object(web, away, "before", b"before")
    with cut(city, "--link=north-away-two", "--link=south-away-three"):
        with pytest.raises(NoAnswer, match="503"):
            put_object(web, away, name, b"refused")
        with pytest.raises(NoAnswer, match="503"):
            objects._send_s3_request(web, away, "GET", "before", {200})
        assert get_local_object(web, away, "before") == b"before"
        shell(city, "away", "touch /etc/govcloud/objects-alone; systemctl restart govcloud-objects")
        put_object(web, away, name, b"alone")
        assert objects._send_s3_request(web, away, "GET", "before", {200}).body == b"before"
    told = status(city)
    shell(city, "away", "rm /etc/govcloud/objects-alone; systemctl restart govcloud-objects")
    healed(city)

    assert '"S56"' in told
    assert get_local_object(web, server(city, "north"), name) == b"alone"


def try_put(web: ProbeClient, place: Host, name: str, content: bytes) -> bool:
    """Return whether a write was acknowledged."""
    try:
        put_object(web, place, name, content)
    except NoAnswer:
        return False
    return True


def test_promoted_dr_site_writes_alone_and_converges_after_failback(city: DeployedCity, web: ProbeClient) -> None:
    """Its writes and deletions reach the active sites; after failback, an isolated DR site refuses writes."""
    places = list_object_stores(city.fleet)["files"]
    (dr,) = (place for place in places if city.cloud.sites[place.site].role is SiteRole.DR)
    others, prefix = [place for place in places if place != dr], secrets.token_hex(4)
    isolation = [f"--host={place.name}" for place in others]
    expected: dict[str, bytes | None] = {f"{prefix}/{number}": os.urandom(4096) for number in range(50)}
    overwritten, deleted, *_ = expected
    try:
        city.govcloud.run("switchover", city.path, "--to", dr.site, "--yes", expect=None)
        for name in (overwritten, deleted):
            put_object(web, dr, name, b"old")
        assert any(get_local_object(web, place, overwritten) == b"old" for place in others)
        assert not objects.read_object_server(web, dr).alone
        with cut(city, *isolation):
            print(f"writable after {until(lambda: try_put(web, dr, f'{prefix}/first', b'first'), 60):.1f} s")
            for name, content in expected.items():
                put_object(web, dr, name, content or b"")
                assert objects._send_s3_request(web, dr, "GET", name, {200}).body == content
            objects.delete_object(web, dr, deleted)
            expected[deleted] = None
            assert '"S56"' in status(city)
        print(f"in sync {healed(city):.1f} s after healing")
        assert not objects.read_object_server(web, dr).alone
    finally:
        city.govcloud.run("switchover", city.path, "--to", others[0].site, "--yes", expect=None)

    for place in places:
        assert {name: get_local_object(web, place, name) for name in expected} == expected
    with cut(city, *isolation):
        until(lambda: len(objects.read_object_server(web, dr).unreachable) == len(others), 60)
        time.sleep(3)  # a wrong switch would have taken effect by now
        with pytest.raises(NoAnswer, match="503"):
            put_object(web, dr, f"{prefix}/refused", b"refused")
    healed(city)


def test_full_disk_at_one_site_is_reported_and_writes_continue(city: DeployedCity, web: ProbeClient) -> None:
    """Writes succeed even through the full server, which catches up once it has space."""
    south, name, ballast = server(city, "south"), secrets.token_hex(4), f"{VOLUME}/ballast"
    shell(city, "south", f"mountpoint {VOLUME}; {shlex.join(['sh', '-c', FILL_DISK_SCRIPT, 'fill', ballast])}")
    try:
        put_object(web, south, name, b"kept")
        assert [get_local_object(web, server(city, site), name) for site in ("north", "away")] == [b"kept", b"kept"]
        assert "disk is full" in status(city)
    finally:
        shell(city, "south", f"rm {ballast}")
    until(lambda: get_local_object(web, south, name) == b"kept", 120)


def test_bad_uploads_are_refused_and_overwrite_nothing(city: DeployedCity, web: ProbeClient) -> None:
    """The cases are a truncated file, an oversized file, and another account's secret key."""
    put_object(web, server(city, "north"), "whole", b"whole")
    with upload(city, "whole", 2_000_000) as line:
        line.send(bytes(1_000_000))
    with upload(city, "whole", 6 << 30) as line:
        assert b"EntityTooLarge" in line.getresponse().read()
    with upload(city, "whole", 0, city.credentials.passwords["files/app-permits"]) as line:
        assert b"SignatureDoesNotMatch" in line.getresponse().read()

    assert {get_local_object(web, place, "whole") for place in list_object_stores(city.fleet)["files"]} == {b"whole"}


def test_application_without_a_scan_needs_no_object_store(city: DeployedCity, web: ProbeClient) -> None:
    """Scans use another site while the local server is down, and are refused without a quorum."""
    app, scan, key = city.fleet.of_kind("app")[0].address, b"%PDF-" + os.urandom(3_000_000), secrets.token_hex(8)
    until(lambda: web.get(f"http://{app}:8080/health").status == 200)
    with cut(city, "--host=files-south-1"):
        number = submit_form(web, app, key, "张三", scan=scan).number
        assert fetch_scan(web, app, number, key).body == scan
        with cut(city, "--host=files-north-1"):
            with pytest.raises(NotReceived, match="scans_unavailable"):
                submit_form(web, app, f"{key}-2", "张三", scan=scan)
            assert submit_form(web, app, f"{key}-2", "张三").number
    healed(city)


def test_drill_counts_objects_as_well_as_rows(city: DeployedCity) -> None:
    """Objects appear in the result and the report, but the uploader does not count toward the RTO."""
    city.wait_until_healthy()
    # Only south has a proxy, so clients are served in a partition only if the primary is there too.
    city.govcloud.run("switchover", city.path, "--to", "south", "--yes", expect=None)
    document = run_drill(city, "city-partition")

    (store,) = document["objects"]
    assert store["acknowledged"] == store["at_every_site"] > 0
    assert "uploader" not in {row["kind"] for row in document["clients"]}
    assert "read back" in (Path(document["folder"]) / "report.html").read_text(encoding="utf-8")
