"""The cost of loading and validating a topology, compared with parsing alone, and its growth."""

import gc
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from math import log
from pathlib import Path

import pytest
import yaml

from tests.topology.addressing.test_addresses import EDGE, WIDE, list_subnets, make_cloud
from tests.topology.town import ROOT, render_large_topology
from topology.addressing.addresses import plan_addresses
from topology.load import read

pytestmark = [pytest.mark.slow, pytest.mark.bench]

# Seen 0.7 to 1.0 on two shared cores, 2.2 once in a process that held a large heap before it was frozen.
RATIO = 2.5
ROUNDS = 4


def spent(work: Callable[[], object]) -> float:
    """Return the CPU seconds of one run."""
    start = time.process_time()
    work()
    return time.process_time() - start


@pytest.fixture
def frozen_heap() -> Iterator[None]:
    """Keep what earlier tests left in memory out of the collector's rounds: it would be charged to whoever allocates."""
    gc.collect()
    gc.freeze()
    yield
    gc.unfreeze()


@pytest.mark.usefixtures("frozen_heap")
@pytest.mark.parametrize("departments", [500, 3300])
def test_loading_and_checking_costs_little_more_than_parsing(departments: int, tmp_path: Path) -> None:
    """Source positions, limits, model and checks stay within a fixed factor of the bare C parser."""
    text = render_large_topology(departments)
    path = tmp_path / "city.yaml"
    path.write_text(text, encoding="utf-8")

    pairs = [
        (spent(lambda: yaml.load(text, Loader=yaml.CSafeLoader)), spent(lambda: read(path))) for _ in range(ROUNDS)
    ]
    bare, ours = (min(seconds) for seconds in zip(*pairs, strict=True))

    assert read(path).findings == ()
    print(f"{departments} departments: {ours:.2f} s, bare parse {bare:.2f} s, ratio {ours / bare:.2f}")
    assert ours / bare <= RATIO


def command(path: Path) -> float:
    """Return the processor's seconds of `govcloud validate` from its start to its end, the best of some rounds."""
    times = []
    for _ in range(ROUNDS):
        words = [str(Path(sys.executable).with_name("govcloud")), "validate", str(path)]
        with subprocess.Popen(words, stdout=subprocess.DEVNULL) as run:
            _, status, used = os.wait4(run.pid, 0)
            run.returncode = os.waitstatus_to_exitcode(status)
        assert run.returncode == 0
        times.append(used.ru_utime + used.ru_stime)
    return min(times)


def test_validation_of_3300_offices_is_quick_and_grows_no_faster_than_n_log_n(tmp_path: Path) -> None:
    """The time covers startup, 12 files, address planning and review."""
    whole = ROOT / "topology" / "zhejiang"
    for name in ("cloud.yaml", "departments/province.yaml"):
        shutil.copy(whole / name, tmp_path)
    few, many = 42, 3340
    first, last = command(tmp_path), command(whole)

    print(f"{few} offices: {first:.2f} s, {many}: {last:.2f} s")
    assert last < 2
    assert last / first < many * log(many) / (few * log(few))


@pytest.mark.usefixtures("frozen_heap")
def test_address_plan_of_a_province_takes_less_than_a_second() -> None:
    """All subnets of 3,300 departments at three sites in two zones are computed."""
    departments = [f"office-{n}" for n in range(3300)]
    cloud = make_cloud(departments, WIDE | EDGE)

    assert spent(lambda: list_subnets(plan_addresses(cloud), departments)) < 1
