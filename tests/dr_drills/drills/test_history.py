"""The roles of the surviving sites show whether one of them may have taken over."""

from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills.history import collect_survivor_roles
from tests.dr_drills.drills.simulated_cloud import CITY_LOST, SURVIVOR, build_cloud
from tests.topology.planning.sites import DR
from topology.planning.cluster_state import NodeRole, Tristate


def test_site_without_a_database_is_no_survivor(tmp_path: Path) -> None:
    """Its role is always unknown, which must not count as a possible primary."""
    (state,) = build_cloud(tmp_path, CITY_LOST).observe_services().values()
    state = state.with_nodes({DR: NodeRole.UNKNOWN})

    assert collect_survivor_roles([state], state.city) == {NodeRole.UNKNOWN}
    assert not collect_survivor_roles([replace(state, dr="")], state.city)


@pytest.mark.parametrize("change", [{"forced": "a"}, {"quorum": Tristate.UNKNOWN}, {"holder": "b"}], ids=str)
def test_primary_may_have_taken_over_unless_a_quorum_elected_it(tmp_path: Path, change: dict) -> None:
    """A forced etcd, an unknown quorum or another lease holder each leaves a takeover possible."""
    (state,) = build_cloud(tmp_path, SURVIVOR).observe_services().values()

    assert not collect_survivor_roles([state], ("b", DR))
    assert collect_survivor_roles([replace(state, **change)], ("b", DR)) == {NodeRole.PRIMARY}
