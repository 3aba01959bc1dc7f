"""Tests of how the requirements of the standards are evaluated for services that keep data."""

from pathlib import Path

import pytest

from tests.topology.changes import write_quanzhou
from topology.assess.components import FailureEffect
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.derived.service_kind import ServiceKindSpec
from topology.load import load_cloud
from topology.planning.cluster_state import Tristate
from topology.standards.criteria import has_no_data_loss, is_replicated

CITY = ("donghai", "anxi")
ALL_SITES = {"donghai": 1, "anxi": 1, "changle": 1}


@pytest.mark.parametrize(
    ("placement", "lost", "expected"),
    [
        pytest.param({"donghai": 3}, ("donghai",), (Tristate.NO, Tristate.NO), id="only site lost"),
        pytest.param({"changle": 3}, CITY, (Tristate.NO, Tristate.NO), id="only site unaffected"),
        pytest.param({"donghai": 1, "anxi": 1}, CITY, (Tristate.NO, Tristate.NO), id="both sites lost"),
        pytest.param(ALL_SITES, ("donghai",), (Tristate.YES, Tristate.YES), id="write quorum survives"),
        pytest.param(ALL_SITES, CITY, (Tristate.YES, Tristate.NO), id="write quorum lost"),
    ],
)
def test_object_store_needs_a_surviving_remote_replica(
    placement: dict[str, int], lost: tuple[str, ...], expected: tuple[Tristate, Tristate], tmp_path: Path
) -> None:
    """`expected` holds the results for real-time replication and for no data loss."""
    cloud = load_cloud(write_quanzhou(tmp_path, {"services.files.placement": placement}))
    store = next(subject for subject in list_subjects(cloud) if subject.name == "files")

    outcome = FailureSearch(cloud, (), {}).grade_failure(store, FailureEffect(frozenset(lost), frozenset()))

    assert (is_replicated(store, outcome), has_no_data_loss(store, outcome)) == expected


def test_kind_that_keeps_data_is_not_replicated_by_default(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A new kind must say that it replicates its data. Servers at every site alone prove nothing."""
    cloud = load_cloud(write_quanzhou(tmp_path, {}))
    service = next(subject for subject in list_subjects(cloud) if subject.kind == "repository")
    outcome = FailureSearch(cloud, (), {}).grade_failure(service, FailureEffect(frozenset(CITY[:1]), frozenset()))
    assert has_no_data_loss(service, outcome) is Tristate.YES

    monkeypatch.setattr("topology.standards.criteria.get_kind_spec", lambda _: ServiceKindSpec(keeps_data=True))

    assert {is_replicated(service, outcome), has_no_data_loss(service, outcome)} == {Tristate.UNKNOWN}
