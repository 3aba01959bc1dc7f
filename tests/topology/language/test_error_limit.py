"""A flood of errors is cut short, and an emptied file is one."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.topology.town import TOWN, write_town
from topology.diagnostics.rules import MAX_FINDINGS
from topology.language import error_limit
from topology.load import load_cloud, read
from topology.model import Cloud
from topology.validate import validate


@pytest.mark.parametrize("entry", [1, {}])
def test_only_the_beginning_of_a_flood_is_validated(monkeypatch: pytest.MonkeyPatch, entry: Any) -> None:
    """The required sections that follow the list are cut off, but not reported as missing."""
    validate_all, sizes = Cloud.model_validate, []
    monkeypatch.setattr(Cloud, "model_validate", lambda data: sizes.append(len(data["links"])) or validate_all(data))
    town = yaml.safe_load(TOWN)
    del town["links"]

    errors = error_limit.find_error_flood({"links": [entry] * 900_000, **town})

    assert sum(sizes) < error_limit.FIRST_VALUES
    assert (len(errors), {one["loc"][0] for one in errors}) == (MAX_FINDINGS, {"links"})


@pytest.mark.parametrize(("count", "found"), [(0, 0), (3, 3), (5000, MAX_FINDINGS)])
def test_large_topology_keeps_its_findings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, count, found) -> None:
    """A cut in any place neither adds an error nor hides one."""
    monkeypatch.setattr(error_limit, "FIRST_VALUES", 7)
    path = write_town(tmp_path, ("rules:", f"accepted: [{', '.join('1' * count)}]\nrules:"))

    assert [one.path for one in read(path).findings] == [f"accepted.{number}" for number in range(found)]


@pytest.mark.parametrize("content", ["", "\n \n", "---\n"])
def test_emptied_file_in_a_folder_is_an_error(tmp_path: Path, content: str) -> None:
    """Recovery can still read the cloud, and a file of comments stays a placeholder."""
    write_town(tmp_path)
    (prices := tmp_path / "prices.yaml").write_text(content)

    assert [(one.id, Path(one.place.file).name) for one in validate([tmp_path]).findings] == [("T004", prices.name)]
    assert load_cloud(tmp_path).name == "smalltown"
    prices.write_text("# prices follow\n")
    assert not validate([tmp_path]).failed
