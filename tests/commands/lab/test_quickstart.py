"""The quick start has a valid city, reports a failed step, and stops early on a machine that cannot run a lab."""

import io
import os
import subprocess

import pytest

from commands.lab.quickstart import NAME, Progress
from govcloud.console import Console
from govcloud.errors import OutsideFailed
from tests.repository.sources import ROOT
from topology.derived.timings import has_fast_failover
from topology.editing.init import write_template
from topology.load import load_cloud


def test_city_can_run_beside_the_demo(tmp_path):
    """The two labs share this machine's routes and one clouds.yaml."""
    city, demo = load_cloud(write_template(tmp_path, NAME, NAME)[0]), load_cloud(ROOT / "topology/quanzhou.yaml")
    own, other = ([one.management, *(zone.addresses for zone in one.zones.values())] for one in (city, demo))

    assert not any(first.overlaps(second) for first in own for second in other)
    assert not {site.openstack for site in city.sites.values()} & {site.openstack for site in demo.sites.values()}
    assert has_fast_failover(city, "records")


@pytest.mark.slow
def test_failed_command_stops_the_quick_start(tmp_path):
    """The error names the log, and a command that succeeds returns its document."""
    path = str(write_template(tmp_path, NAME, NAME)[0])
    progress = Progress(Console(err=io.StringIO()), tmp_path / "log")
    assert progress.run(("validate", path))[0]["ok"]

    with pytest.raises(OutsideFailed) as caught:
        progress.run(("validate", path), ("validate", path + ".missing"))

    assert (caught.value.code, caught.value.where) == ("quickstart-step-failed", str(progress.log))


def test_account_without_root_is_shown_what_works_anywhere():
    """Nothing is installed before that."""
    account = {} if os.geteuid() else {"user": "nobody"}
    script = (ROOT / "lab/require_namespaces.sh").read_text(encoding="utf-8")

    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, timeout=60, check=False, **account)

    assert done.returncode == 3
    assert "govcloud validate" in done.stderr
    assert "govcloud assess" in done.stderr
