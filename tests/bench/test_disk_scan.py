"""A scan between two movers on this machine, beside a plain read and rsync. GOVCLOUD_BENCH_DISK_GIB lists the sizes."""

import os
import re
import resource
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

import pytest

from tests.playbooks.host.disks.conftest import lease, movers
from tests.playbooks.host.disks.movers import KIB, MIB

__all__ = ["lease", "movers"]  # fixtures
pytestmark = [pytest.mark.bench, pytest.mark.timeout(3600)]
SIZES = [int(size) for size in os.environ.get("GOVCLOUD_BENCH_DISK_GIB", "1 10").split()]
EXTENT, TIMEOUT_S = 64 * KIB, 1800


def scan_disk(movers, lease, source, target):
    """Return the result, and the peak MiB of the larger end."""
    peak = 0
    with (
        movers.receive(lease, target) as (receiver, port),
        movers.send(source, port) as sender,
        ThreadPoolExecutor() as pool,
    ):
        results = [pool.submit(receiver.resume), pool.submit(sender.wait)]
        while wait(results, 0.05).not_done:
            for end in (receiver, sender):
                with suppress(OSError):
                    sizes = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{end.process.pid}/status").read_text())
                    peak = max([peak, *(int(size) >> 10 for size in sizes)])
    assert results[0].result() == results[1].result()
    return results[0].result(), peak


def read_plainly(*files):
    argvs = (["dd", f"if={file}", "of=/dev/null", "bs=4M", "iflag=direct", "status=none"] for file in files)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda argv: subprocess.run(argv, check=True, timeout=TIMEOUT_S), argvs))


@pytest.fixture
def disks(movers, gib):
    """A disk of random data, and an empty one."""
    source, target = movers.attach(gib << 30), movers.attach(gib << 30)
    for offset in range(0, source.size, 16 * MIB):
        movers.write(source, offset, os.urandom(16 * MIB))
    yield source, target
    for disk in (source, target):
        movers.locate(disk).unlink()


@pytest.mark.parametrize("gib", SIZES)
def test_scan_of_few_changes_keeps_up_with_the_disk_for_half_the_cpu_of_rsync(movers, lease, disks, gib):
    """Both ends share one device here, so the plain read covers both disks at once. CPU is that of both ends."""
    (source, target), files = disks, [movers.locate(disk) for disk in disks]
    seconds, cpu = {}, {}
    offsets = Random(1).sample(range(0, source.size, EXTENT), source.size // 100 // EXTENT)

    @contextmanager
    def measure(step):
        for file in files:
            with file.open("rb") as cached:
                os.fsync(cached)
                os.posix_fadvise(cached.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        began, used = time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        yield
        seconds[step], cpu[step] = (
            time.monotonic() - began,
            sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - used,
        )
        print(f"\n{gib} GiB, {step}: {seconds[step]:.2f} s, {cpu[step]:.2f} s of CPU", end="")

    def change_source():
        for offset in offsets:
            movers.write(source, offset, os.urandom(EXTENT))

    with measure("first copy"):
        _, first_peak = scan_disk(movers, lease, source, target)
    change_source()
    with measure("rsync"):
        subprocess.run(["rsync", "--inplace", "--no-whole-file", "-I", *files], check=True, timeout=TIMEOUT_S)
    change_source()
    with measure("read of one disk"):
        read_plainly(files[0])
    with measure("read of both"):
        read_plainly(*files)
    with measure("scan"):
        copied, peak = scan_disk(movers, lease, source, target)
    subprocess.run(["cmp", *files], check=True, timeout=TIMEOUT_S)

    speed, cost, memory = seconds["read of both"] / seconds["scan"], cpu["scan"] / cpu["rsync"], max(peak, first_peak)
    print(f"\n{speed:.0%} of the read's speed, {cost:.0%} of rsync's CPU, {memory} MiB")
    print(f"sent {copied.sent / copied.changed:.2f} times the bytes changed")
    assert copied.changed == len(offsets) * EXTENT
    assert (speed >= 0.8, cost <= 0.5, 0 < memory < 200) == (True, True, True)
