"""The matrix of failures and services, as the page shows it."""

from __future__ import annotations

from functools import cache

from commands.impact_matrix import IMPACT_LABELS, IMPACT_SYMBOLS, ImpactMatrix, build_matrix
from commands.validate_assess import build_assessment_report
from tests.topology.town import ROOT
from topology.load import load_cloud


@cache
def flagship() -> ImpactMatrix:
    return build_matrix(build_assessment_report(load_cloud(ROOT / "topology" / "quanzhou.yaml"), "").document())


def looks(row: str) -> dict[str, str]:
    """Return how each column looks in the row whose name begins so."""
    (found,) = (one for one in flagship().rows if one.name.en.startswith(row))
    return {column.name: cell.look for column, cell in zip(flagship().columns, found.cells, strict=True)}


def test_matrix_of_the_flagship_tells_sites_from_the_city() -> None:
    """One site lost is an outage of the databases alone; the city ends what stands nowhere else."""
    site, city = looks("site donghai"), looks("city quanzhou")

    assert {name for name, look in site.items() if look == "kept"} == {"citizen-db", "certificates"}
    assert set(site.values()) == {"kept", "calm"}
    assert (city["citizen-db"], city["government-services-queue"], city["entrance"]) == ("broken", "down", "calm")


def test_matrix_has_the_strictest_tier_first_and_no_stores() -> None:
    """A store is judged by the databases that stand on it."""
    assert flagship().tiers == (("critical", 6), ("important", 5), ("standard", 1))
    assert "quorum" not in {column.name for column in flagship().columns}


def test_matrix_rows_hold_every_failure_once() -> None:
    """Sites have a row each, what nobody notices shares one; reasons stand where something is noticed."""
    names = [row.name.en for row in flagship().rows]

    assert len(names) == len(set(names)) == 8
    assert all(bool(row.reasons) == (row.look != "calm") for row in flagship().rows)
    assert list(IMPACT_LABELS) == list(IMPACT_SYMBOLS)
