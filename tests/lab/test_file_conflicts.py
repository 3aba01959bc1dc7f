"""Files and objects on a lab are never silently wrong: simultaneous appends, a replica that is behind, an old volume."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from govcloud.parallel import NoAnswer
from health.probes import objects
from health.probes.http_client import ProbeClient
from lab.shell import build_shell_argv
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB
from tests.lab.test_objects import VOLUME, cut, healed, server, shell, until
from tests.playbooks.host.object_store.appends import APPEND, append_together

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(2400)]

HOSTS = ("town-hall-notes-north-1", "town-hall-notes-south-1")
UNIT = "[Service]\nUser=application\nExecStart=/usr/bin/python3 -m http.server --bind 127.0.0.1 --directory /srv/notes 8000\n"


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    folder = tmp_path_factory.mktemp("city")
    (units := folder / "notes/etc/systemd/system").mkdir(parents=True)
    (units / "notes.service").write_text(UNIT)
    with deployed(DeployedCity(folder, SMALL_CITY.with_name("folders.yaml"))) as made:
        yield made


@pytest.mark.parametrize("lost", [None, "files-north-1"])
def test_simultaneous_appends_lose_none_that_was_acknowledged(city: DeployedCity, lost: str | None) -> None:
    """Ten threads at each of two sites make 200 appends. One site's object server may be cut off meanwhile."""
    file = f"/srv/notes/log-{lost}"
    commands = [build_shell_argv(city.cloud, city.layout, host, ("python3", "-c", APPEND, file)) for host in HOSTS]
    with ThreadPoolExecutor() as pool:
        appending = pool.submit(append_together, commands, 10, 10)
        with cut(city, *([f"--host={lost}"] if lost else [])):
            assert not lost or not appending.done()
            acknowledged = appending.result()
    lines = city.govcloud.run("lab", "shell", city.path, HOSTS[0], "--", "cat", file).out.split()
    print(f"{len(acknowledged)} of 200 acknowledged, {len(lines)} stored")
    healed(city)

    assert len(acknowledged) >= 50
    assert acknowledged - set(lines) == set()


def test_a_replica_that_was_cut_off_serves_no_old_content(city: DeployedCity) -> None:
    """It is read while it is cut off from its peers, and from the moment at which it returns."""
    web, north, south = ProbeClient(city.credentials, 30.0, 2.0), server(city, "north"), server(city, "south")
    expected = {f"changed/{number}": b"new" if number % 2 else None for number in range(10)}

    def read(name: str) -> bytes | None:
        response = objects._send_s3_request(web, south, "GET", name, {200, 404})
        return response.body if response.status == 200 else None

    for name in expected:
        objects.put_object(web, north, name, b"old")
    with cut(city, "--link=north-south-one", "--link=south-away-three"):
        for name, content in expected.items():
            objects.put_object(web, north, name, content) if content else objects.delete_object(web, north, name)
        assert {objects.get_local_object(web, south, name) for name in expected} == {b"old"}
        with pytest.raises(NoAnswer, match="503"):
            read("changed/0")
    answers, deadline = list[bool](), time.monotonic() + 15
    while time.monotonic() < deadline:
        with suppress(NoAnswer):
            answers.extend(read(name) == content for name, content in expected.items())
    print(f"{answers.count(False)} of {len(answers)} answers were stale")
    healed(city)

    assert set(answers) == {True}


def test_an_outdated_volume_is_set_aside_and_refilled(city: DeployedCity) -> None:
    """Its record says that it was last in sync 40 days before the other servers."""
    web, away, record = ProbeClient(city.credentials, 30.0, 2.0), server(city, "away"), f"{VOLUME}/objects/in-sync"
    objects.put_object(web, away, "kept", b"kept")
    for site in ("north", "away"):
        shell(city, site, f"timeout 120 sh -c 'until test -e {record}; do sleep 1; done'")
    shell(city, "away", f"touch -d '40 days ago' {record}")

    def is_refilled() -> bool:
        with suppress(NoAnswer):
            is_set_aside = "outdated-" in shell(city, "away", f"ls {VOLUME}/objects")
            return is_set_aside and objects.get_local_object(web, away, "kept") == b"kept"
        return False

    print(f"refilled after {until(is_refilled):.0f} s")
    healed(city)
