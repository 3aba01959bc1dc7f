"""The RPO with the reader `rbd` under steady writes, and the time until Nova starts a copy on Ceph.

The data volume is empty apart from what the test writes, because emulated movers need long to copy a full one.
"""

import random
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from threading import Event

import pytest

from dr_drills.evidence.journal.file import read_events
from govcloud.polling import poll
from stacks.recovery_points.catalogue import Manifest, parse_points
from stacks.recovery_points.storage import build_storage_name
from tests.lab.whole_servers.estate import (
    DEPARTMENT,
    SOURCE,
    TARGET,
    Connection,
    Estate,
    Guest,
    boot_guest,
    build_network,
    create_volume,
)
from tests.stock.two_sites import LIMIT_S, MARKS, add_route, choose_reader, move, open_stock_estate, run

pytestmark = [*MARKS, pytest.mark.bench]

RPO_S, SENT_PER_CHANGED, START_S = 60.0, 1.3, 60.0
POINTS = 5
BLOCK_BYTES, FIRST_FREE_BLOCK, WRITE_INTERVAL_S = 64 << 10, 256, 0.5


@pytest.fixture(scope="module")
def estate(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Estate]:
    with open_stock_estate(tmp_path_factory.mktemp("estate")) as built:
        yield built


def add_guest(estate: Estate, name: str, size_gb: int) -> Guest:
    """Boot a guest with a data volume of this size in a subnet of its own, and protect it with an RPO of 60 s."""
    cloud, prefix = estate.connect(), f"10.209.{size_gb}"
    network = build_network(estate.city.connect(SOURCE), cloud, f"{prefix}.0/24", add_route)
    volumes = [create_volume(cloud, f"{name}-root", image_id=estate.image), create_volume(cloud, name, size_gb)]
    guest = boot_guest(cloud, name, network, f"{prefix}.10", volumes)
    choose_reader(estate, "rbd")
    with estate.city.edit() as data:
        applications = data["departments"][DEPARTMENT]["applications"]
        applications[name] = applications["registry"] | {"servers": [guest.id], "tier": "urgent"}
    guest.wait_until_ready()
    return guest


@contextmanager
def keep_writing(guest: Guest, size_gb: int) -> Iterator[list[datetime]]:
    """Overwrite random blocks of the data disk, none of them twice. Yield the times of the acknowledgements."""
    stop, times = Event(), list[datetime]()

    def write() -> None:
        blocks = range(FIRST_FREE_BLOCK, (size_gb << 30) // BLOCK_BYTES)
        for block in random.Random(size_gb).sample(blocks, len(blocks)):
            if stop.wait(WRITE_INTERVAL_S):
                return
            assert guest.request("POST", f"overwrite?{block}")[0] == 200
            times.append(datetime.now(UTC))

    with ThreadPoolExecutor(1) as threads:
        writing = threads.submit(write)
        try:
            yield times
        finally:
            stop.set()
        writing.result()


def watch_points(estate: Estate, guest: Guest, after: int) -> list[tuple[Manifest, datetime]]:
    """Return the next points with numbers above `after`, each with the time at which the target first listed it."""
    target: Connection = estate.city.connect(TARGET)
    name, seen = build_storage_name(estate.city.cloud.name, guest.id, "point"), dict[int, tuple[Manifest, datetime]]()
    for _ in poll(LIMIT_S, 1.0):
        rows = target.block_storage.get("/snapshots/detail", raise_exc=True).json()["snapshots"]
        for point in parse_points([row for row in rows if row["name"].endswith(name)]):
            if point.is_usable and point.manifest.number > after:
                seen.setdefault(point.manifest.number, (point.manifest, datetime.now(UTC)))
        if len(seen) >= POINTS:
            return list(seen.values())
    raise AssertionError(f"only {len(seen)} points were made")


@pytest.mark.parametrize("size_gb", [1, 10])
def test_rpo_and_start_meet_their_targets(estate: Estate, size_gb: int) -> None:
    name = f"ledger-{size_gb}"
    guest, application = add_guest(estate, name, size_gb), f"{DEPARTMENT}-{name}"
    selected = ("--application", application)
    first = run(estate, "protect run", *selected).document["servers"][guest.id]["point"]
    run(estate, "protect verify", *selected)  # otherwise the service begins with its daily verification

    with keep_writing(guest, size_gb) as writes:
        service = estate.city.govcloud.start("protect", "run", estate.city.path, *selected, "--forever")
        try:
            points = watch_points(estate, guest, first["number"])
        finally:
            service.signal(signal.SIGINT)
            print(service.wait().out)
    # A site that is lost just before a point is complete loses everything since the previous point was taken.
    ages = [(listed - older.taken).total_seconds() for (older, _), (_, listed) in pairwise(points)]
    changed = BLOCK_BYTES * sum(points[0][0].taken < at <= points[-1][0].taken for at in writes)
    disks = [disk for manifest, _ in points[1:] for disk in manifest.disks]
    sent = sum(disk.sent_bytes for disk in disks)
    print(f"{size_gb} GiB: RPO {[round(age) for age in ages]} s; sent {sent} bytes for {changed} that were written")
    assert not any(disk.digest for disk in disks), "a disk was scanned"

    guest.append("before-the-move")
    record = move(estate, application)
    # A planned move first copies, stops and copies the server again. From the commit on, it does what a failover does.
    steps = read_events(Path(record["journal"]))
    started_s = record["servers"][guest.id]["seconds"]
    failover_s = started_s - (next(one.clock_s for one in steps if one.row == "commit") - steps[0].clock_s)
    print(f"{size_gb} GiB: Nova started the copy {started_s} s after the approval, {failover_s:.1f} s after the commit")
    guest.wait_until_ready()
    assert guest.read_ledger() == ["before-the-move"]

    measured = {"RPO": max(ages), "sent": sent / changed, "start": failover_s}
    targets = {"RPO": RPO_S, "sent": SENT_PER_CHANGED, "start": START_S}
    assert not {key: value for key, value in measured.items() if value > targets[key]}
