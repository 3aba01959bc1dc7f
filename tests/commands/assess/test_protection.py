"""Tests of how `validate` and `assess` report applications that are not protected."""

import html
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.assess.tables import MAX_APPLICATIONS
from commands.registration import run_cli
from tests.topology import protection_town as town
from tests.topology.language.test_revision import git
from tests.topology.town import ROOT
from topology.formats.differences import validate_since

UNREPLICATED_VOLUME = str(ROOT / "tests" / "topology" / "assess" / "unreplicated-volume.yaml")
LOW = {"tier": "low"}
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")


def run_json(capsys: Capture, *argv: str | Path) -> tuple[int, dict[str, Any]]:
    code = run_cli(cli.app, [*map(str, argv), "--json"])
    return code, json.loads(capsys.readouterr().out)


def test_unreplicated_volume_misses_its_rpo_and_level(capsys: Capture) -> None:
    """A MySQL server on a volume has servers at every site, but its data is at only one."""
    code, document = run_json(capsys, "assess", UNREPLICATED_VOLUME)
    site_lost = next(row for row in document["failures"] if row["parts"][0] == {"kind": "site", "name": "a"})
    (outcome,) = site_lost["outcomes"]
    items = {row["id"]: row["met"] for row in document["standards"]["GB/T 22239"]["items"]}

    assert (code, [one["protection"] for one in document["applications"]]) == (1, ["unprotected"])
    assert (outcome["grade"], outcome["loss"], outcome["volume_lost"]) == ("broken", "unsent", True)
    assert [row["at_most"] for row in document["standards"]["GB/T 20988"]["tiers"]] == [4, 4]
    assert items["remote-copy"] == "no"
    assert "yes" not in items.values()


def test_unreplicated_volume_is_a_warning_of_validate(capsys: Capture) -> None:
    """The warning is at the application, and its fix shows the keys."""
    code, document = run_json(capsys, "validate", UNREPLICATED_VOLUME)
    (finding,) = (one for one in document["findings"] if one["id"] == "T575")

    assert (code, finding["severity"], finding["path"]) == (0, "warning", "departments.fund.applications.mysql")
    assert all(keys in finding["fix"]["en"] for keys in ("data: needs", "data: none", "data: own-replication"))


def test_strict_validation_fails_only_for_an_unprotected_volume(tmp_path: Path, capsys: Capture) -> None:
    """All other states are listed by title in JSON, and take one line each in text."""
    applications = {"plain": town.PLAIN, "claimed": town.CLAIMED, "new": town.UNVERIFIED, "done": town.MANAGED}
    path = town.write_cloud(tmp_path, **applications, more=town.UNVERIFIED)

    code, document = run_json(capsys, "validate", path, "--strict")

    assert (code, document["findings"], len(document["remarks"])) == (0, [], 3)
    assert [(one["title"]["zh"], one["protection"]) for one in document["applications"]] == [
        ("许可", state) for state in ("unprotected", "claimed", "unverified", "protected", "unverified")
    ]
    code, document = run_json(capsys, "validate", town.write_cloud(tmp_path, permits=town.ON_VOLUME), "--strict")
    assert (code, ["许可" in one["message"]["zh"] for one in document["findings"]]) == (1, [True])


def test_every_format_shows_a_claim_by_title(tmp_path: Path, capsys: Capture) -> None:
    """A title with markup stays text on the page and in the comment, and neither shows a pass."""
    path = town.write_cloud(tmp_path, permits={**town.CLAIMED, "title": {"en": "<b>Permits</b>"}})
    page, comment = tmp_path / "page.html", tmp_path / "comment.md"

    code = run_cli(cli.app, ["assess", str(path), "--output", str(page), "--output", str(comment)])
    documents = [file.read_text(encoding="utf-8") for file in (page, comment)]

    assert code == 6
    for text in (capsys.readouterr().out, *map(html.unescape, documents)):
        assert "<b>Permits</b>" in text
        assert "department's claim" in text
    assert not any("<b>Permits" in text or "stamp pass" in text or "✅" in text for text in documents)


def test_long_list_is_shortened_only_in_text(tmp_path: Path, capsys: Capture) -> None:
    """The page names every application."""
    many = {f"a{n}": {**town.PLAIN, "title": {"en": f"Title {n}."}} for n in range(MAX_APPLICATIONS + 1)}
    page, last = tmp_path / "page.html", f"Title {MAX_APPLICATIONS}."

    run_cli(cli.app, ["assess", str(town.write_cloud(tmp_path, **many)), "--output", str(page)])

    assert last not in capsys.readouterr().out
    assert last in page.read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("before", "after", "exit_code"),
    [
        pytest.param(None, town.UNVERIFIED | LOW, 0, id="new, low tier, unverified"),
        pytest.param(None, town.PLAIN | LOW, 0, id="new, low tier, undeclared"),
        pytest.param(None, town.ON_VOLUME | LOW, 1, id="new, low tier, volume"),
        pytest.param(None, town.UNVERIFIED, 6, id="new, high tier, unverified"),
        pytest.param(town.SELF_MANAGED, town.UNVERIFIED, 6, id="probe removed"),
        pytest.param(town.UNVERIFIED, town.CLAIMED, 6, id="database replaced by a claim"),
        pytest.param(town.UNVERIFIED, town.PLAIN, 1, id="database removed"),
        pytest.param(town.CLAIMED, town.ON_VOLUME, 1, id="claim withdrawn"),
        pytest.param(town.ON_VOLUME, town.UNVERIFIED, 0, id="volume replaced by a database"),
        pytest.param(town.UNVERIFIED, town.MANAGED, 0, id="now managed"),
        pytest.param(town.PLAIN, town.UNVERIFIED | {"dr_count": 0}, 1, id="declared, but DR server removed"),
    ],
)
def test_change_in_protection_decides_the_comparison(
    before: dict[str, Any] | None, after: dict[str, Any], exit_code: int, tmp_path: Path, capsys: Capture
) -> None:
    """The application is always listed, and the JUnit report fails exactly if the command does."""
    path = commit_cloud(tmp_path, {}, before)
    town.write_cloud(path.parent, permits=after)
    # Some of these changes also delete or move something. That is acknowledged, so that the protection alone decides.
    others = [one for one in validate_since([path], "HEAD").findings if one.id in {"T703", "T704", "T706"}]
    until = str(datetime.now(UTC).date() + timedelta(days=2))
    accepted = [{"finding": one.id, "at": one.path, "reason": {"en": "Intended."}, "until": until} for one in others]
    town.write_cloud(path.parent, {"accepted": accepted}, permits=after)

    code, document = run_json(capsys, "assess", path, "--base", "HEAD", "--output", tmp_path / "junit.xml")

    assert (code, [one["name"] for one in document["protection"]]) == (exit_code, ["land-permits"])
    assert ("<failure" in (tmp_path / "junit.xml").read_text(encoding="utf-8")) == bool(exit_code)


def test_declaring_a_database_is_no_regression(tmp_path: Path, capsys: Capture) -> None:
    """With an RPO of 0, the loss of the city turns from unknown into a known loss, which the change did not cause."""
    exact = {"tiers.fast.rpo": "0s"}
    path = commit_cloud(tmp_path, exact, town.PLAIN)
    town.write_cloud(path.parent, exact, permits=town.UNVERIFIED)

    code, document = run_json(capsys, "assess", path, "--base", "HEAD")

    assert code == 0
    assert ("unknown", "broken", False) in {(row["before"], row["after"], row["worse"]) for row in document["verdicts"]}


def test_more_redundancy_is_no_regression_for_an_unverified_application(tmp_path: Path, capsys: Capture) -> None:
    """The failure of the new proxy has an unknown outcome only because the application is unverified, as before."""
    path = commit_cloud(tmp_path, {}, town.UNVERIFIED)
    town.write_cloud(path.parent, {"services.names.placement.a": 2}, permits=town.UNVERIFIED)

    assert run_json(capsys, "assess", path, "--base", "HEAD")[0] == 0


def commit_cloud(folder: Path, changes: dict[str, Any], application: dict[str, Any] | None) -> Path:
    path = town.write_cloud(folder / "cloud", changes, **({"permits": application} if application else {}))
    git(path.parent, "init", "-q", "-b", "main")
    git(path.parent, "add", "-A")
    git(path.parent, "commit", "-q", "-m", "first")
    return path
