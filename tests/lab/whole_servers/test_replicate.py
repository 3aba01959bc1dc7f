"""Copying a running guest while its controller and a mover die.

GOVCLOUD_TEST_ESTATE may name the folder of a running estate.
"""

import signal
from collections.abc import Iterator

import pytest

from govcloud.polling import wait_until
from tests.lab.command import RunningCommand
from tests.lab.whole_servers.estate import LAB_MARKS, SOURCE, TARGET, TIMEOUT_S, Estate, open_estate

pytestmark = [*LAB_MARKS, pytest.mark.extended, pytest.mark.timeout(1800)]

APPLICATION = ("--application", "health-registry", "--json")
CHANGED_AT_MOST = 4 << 20


@pytest.fixture(scope="module")
def estate() -> Iterator[Estate]:
    """A scan first reports progress after 5 s. At 1 Mbit/s, the hashes of 3 GiB take 12 s on any machine."""
    with open_estate(data_gb=3) as built:
        deploy(built)
        copy(built)
        deploy(built, bandwidth_mbps=1)
        yield built


def deploy(estate: Estate, **protect: int) -> None:
    with estate.city.edit() as data:
        estate.add_to_topology(data, **protect)
    estate.city.govcloud.run("deploy", estate.city.path, "--yes")


def start(estate: Estate) -> RunningCommand:
    return estate.city.govcloud.start("protect", "run", estate.city.path, *APPLICATION)


def copy(estate: Estate) -> dict:
    ended = start(estate).wait(2 * TIMEOUT_S)
    assert ended.code == 0, ended.text
    return ended.document["servers"][estate.registry.id]["point"]


def list_own_storage(estate: Estate) -> list:
    storage = estate.city.connect(SOURCE).block_storage
    return [one.name for one in (*storage.volumes(), *storage.snapshots()) if estate.registry.id in one.name]


def test_copy_resumes_after_its_controller_and_then_its_mover_died(estate: Estate) -> None:
    before, compute = estate.describe_resources(), estate.connect().compute
    ledger = [*estate.registry.read_ledger(), "before-the-deaths"]
    estate.registry.append(ledger[-1])

    def has_status(status: str) -> bool:
        return compute.get_server(estate.registry.id).status == status

    running = start(estate)
    assert wait_until(lambda: has_status("PAUSED"), TIMEOUT_S, 0.05)
    running.signal(signal.SIGKILL)
    assert has_status("PAUSED")
    assert wait_until(lambda: has_status("ACTIVE"), 60, 0.2)
    assert running.wait().code == -signal.SIGKILL

    running, target = start(estate), estate.city.connect(TARGET).compute
    running.wait_for_stderr("MiB")
    (mover,) = target.servers(name="govcloud-mover")
    target.delete_server(mover)
    ended = running.wait(TIMEOUT_S)
    assert ended.document["servers"][estate.registry.id]["point"] is None
    assert ended.code == 5

    ledger.append("after-the-deaths")  # the interrupted copy may already have sent the earlier record
    estate.registry.append(ledger[-1])
    point = copy(estate)

    assert 0 < sum(disk["changed_bytes"] for disk in point["disks"]) < CHANGED_AT_MOST
    estate.city.govcloud.run("protect", "verify", estate.city.path, *APPLICATION, limit=2 * TIMEOUT_S)
    assert estate.registry.read_ledger() == ledger
    assert wait_until(lambda: not list_own_storage(estate), 60, 1)
    assert estate.describe_resources() == before
