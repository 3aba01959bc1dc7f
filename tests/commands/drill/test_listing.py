"""The coverage that `drill list` prints for a topology."""

import io
import json
from pathlib import Path

import pytest
from rich.cells import cell_len

from commands.drill.listing import OVERDUE, build_coverage_table, list_scenarios
from dr_drills.drills.scenarios.catalogue import list_scenario_names
from dr_drills.evidence.journal.event import encode_events
from dr_drills.evidence.journal.local import JOURNAL
from govcloud.console import Console
from govcloud.text import Text
from tests.commands.drilltown import NAME
from tests.dr_drills.coverage.test_rehearsals import build_run, load_quanzhou
from tests.dr_drills.coverage.test_subjects import cover, rehearse
from topology.derived.applications import list_applications
from topology.load import load_cloud


def store_run(topology: Path, name: str, journal: bytes) -> None:
    folder = topology.parent / "home/stacks" / NAME / "drills" / name
    folder.mkdir(parents=True)
    (folder / JOURNAL).write_bytes(journal)


def print_list(topology: Path, *, as_json: bool) -> tuple[str, str]:
    out, err = io.StringIO(), io.StringIO()
    assert list_scenarios(Console("en", as_json=as_json, out=out, err=err), topology) == 0
    return out.getvalue(), err.getvalue()


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_list_fits_100_columns_with_whole_names(topology: Path, lang: str) -> None:
    """An operator copies the name of a scenario or a drill from it."""
    out = io.StringIO()
    list_scenarios(Console(lang, out=out, err=io.StringIO()), topology)

    assert max(map(cell_len, out.getvalue().splitlines())) <= 100
    assert {*list_scenario_names(), *load_cloud(topology).drills} <= set(out.getvalue().split())


def test_coverage_of_a_large_city_fits_on_a_screen(topology: Path) -> None:
    """Applications with the same results share a row, and only the JSON names them all."""
    store_run(topology, "in-lab", encode_events(build_run()))
    lines = print_list(topology, as_json=False)[0].rpartition("\n\n")[2].splitlines()
    words = {word.strip(",") for line in lines for word in line.split()}

    names = {one.name for one in list_applications(load_cloud(topology))}
    assert 0 < len(names & words) < len(names)
    assert names <= set(print_list(topology, as_json=True)[0].split('"'))
    assert len(lines) < 45
    assert max(map(cell_len, lines)) <= 100


def test_modified_journal_is_reported_and_does_not_count(topology: Path) -> None:
    """The document keeps the keys of earlier releases."""
    store_run(topology, "in-lab", encode_events(build_run(run="in-lab")))
    store_run(topology, "edited", encode_events(build_run(environment="lab")).replace(b'"lab"', b'"production"'))
    out, err = print_list(topology, as_json=True)
    document = json.loads(out)
    site = document["coverage"][0]["failures"]["site"]

    assert {"ok", "exit_code", "scenarios", "drills"} < document.keys()
    assert (site["production"], site["elsewhere"]["run"], site["current"]) == (None, "in-lab", False)
    assert "edited" in err


def test_row_shows_the_earliest_due_date_or_what_is_overdue() -> None:
    """A pass in the lab is shown, and is overdue all the same."""
    passes = (rehearse(80), rehearse(1, kind="host"))
    current, overdue = cover(*passes, allow=("host", "site")), cover(rehearse(1, environment="lab"), allow=("site",))
    first, second = build_coverage_table(load_quanzhou(), [current, overdue]).rows

    assert first[-1] == Text("2026-12-02", "2026-12-02")
    assert second[-1] == OVERDUE
    assert isinstance(second[-2], Text)
    assert second[-2].en.startswith("site: 2026-11-21")
    assert second[-2].en.endswith(OVERDUE.en)
