"""Tests of the failure-by-service matrix on the assessment page."""

from functools import cache

from commands.assess.impact_matrix import IMPACT_LABELS, IMPACT_SYMBOLS, ImpactMatrix, build_matrix
from commands.assess.run import build_assessment_report
from tests.topology.town import ROOT
from topology.load import load_cloud


@cache
def flagship() -> ImpactMatrix:
    return build_matrix(build_assessment_report(load_cloud(ROOT / "topology" / "quanzhou.yaml"), "").document())


def row_styles(row: str) -> dict[str, str]:
    """Return the style of each column in the row whose name has this prefix."""
    (found,) = (one for one in flagship().rows if one.name.en.startswith(row))
    return {column.name: cell.look for column, cell in zip(flagship().columns, found.cells, strict=True)}


def test_matrix_distinguishes_site_loss_from_city_loss() -> None:
    """Losing one site is a pass only for services and protected applications; losing the city stops services that run nowhere else."""
    site, city = row_styles("site donghai"), row_styles("city quanzhou")

    assert {name for name, look in site.items() if look == "kept"} == {
        "citizen-db",
        "certificates",
        "petitions-hotline",
    }
    assert {name for name, look in site.items() if look == "calm"} == {"entrance", "packages", "files"}
    assert site["government-services-queue"] == "unknown"
    assert (city["citizen-db"], city["government-services-queue"], city["entrance"]) == ("broken", "down", "calm")


def test_matrix_sorts_by_tier_and_omits_etcd() -> None:
    """An etcd cluster is assessed through the databases that depend on it."""
    assert flagship().tiers == (("critical", 6), ("important", 8), ("standard", 2), ("hourly", 3))
    assert "quorum" not in {column.name for column in flagship().columns}


def test_matrix_rows_contain_every_failure_once() -> None:
    """Each site has a row, failures without impact share one, and every impact has a reason."""
    names = [row.name.en for row in flagship().rows]

    assert len(names) == len(set(names)) == 12
    assert all(bool(row.reasons) == (row.look != "calm") for row in flagship().rows)
    assert list(IMPACT_LABELS) == list(IMPACT_SYMBOLS)
