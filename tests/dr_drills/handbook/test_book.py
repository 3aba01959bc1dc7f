"""Tests of what the handbook says about a topology and its evidence."""

import re
from pathlib import Path

import pytest

from dr_drills.handbook.book import build_handbook
from dr_drills.papers.writing import write_paper
from playbooks.controller.deployed_cloud import open_cloud
from tests.dr_drills.evidence.report.runs import START, Builder, measured
from tests.dr_drills.papers.town import NOW, RUN, Town, build_drill, create_town
from topology.editing.init import write_template
from topology.load import load_cloud

HANGZHOU = Path(__file__).parents[3] / "topology" / "hangzhou.yaml"


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Town:
    return create_town(tmp_path, monkeypatch)


def read_handbook(town: Town, path: Path | None = None) -> str:
    write_paper(build_handbook(open_cloud(path or town.path, lambda _: None), NOW)[0], town.root / "papers", "handbook")
    return town.read("handbook")


def read_figures(town: Town) -> tuple[str, str]:
    """Return the text of the table of objectives, and that of the measurements."""
    found = re.search(r"4\. Performance(.*)Predicted from.*Latest measurements(.*)5\. Technical", read_handbook(town))
    assert found
    return found[1], found[2]


@pytest.mark.parametrize(
    ("template", "backups"), [("quickstart", "No backups"), ("new", "Daily 7 files"), ("mysql", "Daily 7 files")]
)
def test_backups_are_those_that_the_cloud_gets(town: Town, template: str, backups: str) -> None:
    """MySQL's are daily whatever its tier says. Every starter's design allows the levels that it claims."""
    text = read_handbook(town, write_template(town.root / "starter", "starter", template)[0])

    assert f"Stored in records {backups}" in text
    assert ("govcloud restore" in text) is (template != "quickstart")
    assert not re.findall("Weekly|Claim not met", text)


def test_level_that_the_design_cannot_meet_is_marked(town: Town) -> None:
    """The town claims level 6 with weekly backups."""
    text = read_handbook(town)

    assert "Stored in records Weekly" in text
    assert re.search("critical 6 3 Claim not met[^0-9]*a complete backup each day", text)


def test_hangzhou_without_evidence_has_six_parts_and_no_pass(town: Town) -> None:
    """Every department is listed, and the English edition has no Chinese."""
    english, chinese = read_handbook(town, HANGZHOU), town.read("handbook", "zh")

    assert re.search("一、工作流程.*二、监管机制.*三、职责分工.*四、绩效指标.*五、技术规范.*六、安全措施", chinese)
    assert all(one.title.zh in chinese for one in load_cloud(HANGZHOU).departments.values())
    assert "Latest measurements Not measured." in english
    assert "Public service 443/tcp Any address" in english
    assert not re.findall(r"Passed|[\u3001-\u9fff]", english)


def test_network_flows_into_the_cloud_are_listed(town: Town) -> None:
    """A flow to an external system opens no port, and is left out."""
    english = read_handbook(town, HANGZHOU.with_name("ouhai.yaml"))

    assert "finance-treasury 8443/tcp education" in english
    assert "province-cloud" not in english


@pytest.mark.parametrize("environment", ["production", "lab"])
def test_only_a_drill_on_production_meets_an_objective(town: Town, environment: str) -> None:
    """A lab's figures are shown with their environment, and the operator is not named."""
    town.add_drill(build_drill(environment=environment, operator="lin.wei"))

    objectives, measurements = read_figures(town)

    assert ("Passed" in objectives) is (environment == "production")
    assert f"Environment {environment.title()} Result Passed" in measurements
    assert "lin.wei" not in town.read("handbook")


def test_later_failure_replaces_an_earlier_pass(town: Town, monkeypatch: pytest.MonkeyPatch) -> None:
    """The handbook shows the latest figures, not the best ones."""
    town.add_drill()
    town.add_test_failover()
    monkeypatch.setattr("tests.dr_drills.evidence.report.runs.START", START.replace(day=23))
    *events, end = build_drill({"ledger": {**measured()["ledger"], "lost": 3}}, run="next-20261123T020000Z")
    failed = Builder(events)
    failed.at(600, end.kind, **{**end.data, "verdict": "fail"})
    town.add_drill(failed.events)

    objectives, measurements = read_figures(town)

    assert "Failed" in objectives
    assert "Result Failed" in measurements
    assert RUN not in measurements


def test_unconfirmed_or_modified_evidence_is_never_a_pass(town: Town) -> None:
    """Modified evidence gives no figures at all."""
    folder = town.add_drill(is_archived=False)
    assert all("Not verified" in part and "Passed" not in part for part in read_figures(town))

    (folder / "attempts.jsonl").write_text("")

    assert read_figures(town)[1].strip() == "Not measured."
    assert f"modified or is unreadable: {RUN}" in town.read("handbook")


def test_missing_duties_are_not_invented(town: Town) -> None:
    """The topology names a supervisor with an archive and no key, and no operator."""
    text = read_handbook(town)

    assert "Data Bureau Not declared Declared" in text
    assert "Operates the servers of all departments Not declared" in text
    assert str(town.root) not in text
