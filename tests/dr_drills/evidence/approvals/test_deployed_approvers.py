"""The approvers file in force follows the last deployment."""

from types import SimpleNamespace

import pytest

from dr_drills.evidence.approvals.approvers_file import load_approvers
from govcloud.errors import GateRefused
from stacks.rollout.deployed_topology import save_deployed_topology
from tests.stacks.city import write_city
from topology.load import load_cloud


def test_outdated_approvers_file_gives_way_to_the_deployed_one(tmp_path):
    """The DR machine's file is the first of three deployments; the last one has no list."""
    topology, home = write_city(tmp_path, {"health": 4}), tmp_path / "home"
    cloud, listed, at_dr = load_cloud(topology), topology.with_suffix(".approvers"), tmp_path / "dr.approvers"
    workspace = SimpleNamespace(cloud=cloud, source=topology, folder=tmp_path, home=SimpleNamespace(folder=home))
    at_dr.write_text("li\nchen\n")
    at_dr.chmod(0o600)
    for names in ("li\nchen\n", "li\n"):
        listed.write_text(names)
        save_deployed_topology(workspace, print)
        assert load_approvers(tmp_path / "dr.yaml", cloud, home, "").text == names.encode()

    listed.unlink()
    save_deployed_topology(workspace, print)

    with pytest.raises(GateRefused) as refused:
        load_approvers(tmp_path / "dr.yaml", cloud, home, "")
    assert refused.value.code == "approvers-file-missing"
