"""Tests of the topology that a command gets when its path is omitted."""

import json
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import cli
from commands import options as o
from commands.help.texts import ROOT_HELP
from commands.lab.group import OffOrOn, ShellCommand
from commands.registration import command, create_app, run_cli
from commands.topology_search import find_topologies
from govcloud.console import Console
from tests.repository.sources import ROOT
from topology.editing.init import write_template

Run = Callable[[str], Any]
app = create_app(ROOT_HELP)


@command(app, "run", "drill")
def echo_required(console: Console, path: o.Topology, scenario: o.ScenarioName, site: o.OneSite = "") -> None:
    console.print_document(f"{path} {scenario} {site}".strip())


@command(app, "heal", "drill")
def echo_optional(console: Console, path: o.Topology, run: o.DrillRun = "") -> None:
    console.print_document(f"{path} {run}".strip())


@command(app, "shell", "lab")
def echo_many(console: Console, path: o.Topology, name: o.RunName, words: ShellCommand) -> None:
    console.print_document(" ".join([str(path), name, *words]))


@command(app, "power", "lab")
def echo_preceding(console: Console, action: OffOrOn, path: o.Topology) -> None:
    console.print_document(f"{path} {action}")


@command(app, "bundle")
def echo_maybe(console: Console, path: o.MaybeTopology = None) -> None:
    console.print_document(str(path))


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    """Return a function that runs a line beside `city.yaml`, and returns the command's arguments or the error code."""
    monkeypatch.chdir(tmp_path)
    write_template(tmp_path, "city")
    shutil.copy(next((ROOT / "dr_drills").rglob("site-network-loss.yaml")), "own.yaml")
    Path("health").mkdir()

    def run_line(line: str) -> Any:
        name, *words = shlex.split(line)
        code = run_cli(app, [name, "--json", *words])
        document = json.loads(capsys.readouterr().out)
        return document["error"]["code"] if code else document

    return run_line


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("run --site east cut", "city.yaml cut east"),
        ("run own.yaml", "city.yaml own.yaml"),
        ("run health", "city.yaml health"),
        ("run typo cut", "typo cut"),
        ("run city.yaml", "command-line-invalid"),
        ("run typo.yaml", "command-line-invalid"),
        ("heal", "city.yaml"),
        ("heal cut-1", "city.yaml cut-1"),
        ("heal typo.yml", "typo.yml"),
        ("heal clouds/typo", "clouds/typo"),
        ("heal health", "health"),
        ("heal ''", "."),
        ("shell db-1 -- ls -l /", "city.yaml db-1 ls -l /"),
        ("shell typo.yaml db-1 -- ls", "typo.yaml db-1 ls"),
        ("power off", "city.yaml off"),
        ("power off typo", "typo off"),
        ("bundle", "city.yaml"),
    ],
)
def test_default_is_used_only_without_a_path(run: Run, line: str, expected: str) -> None:
    """A mistyped path reaches the command, which then fails to read it."""
    assert run(line) == expected


def test_variable_ranks_between_argument_and_folder(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    """A variable that names a missing file does not fall back to the folder."""
    monkeypatch.setenv("GOVCLOUD_TOPOLOGY", "missing.yaml")
    assert (run("heal"), run("heal city.yaml")) == ("missing.yaml", "city.yaml")


def test_none_or_several_topologies_are_refused(run: Run) -> None:
    """A command that works without a topology still does."""
    write_template(Path(), "town")
    assert (run("heal"), run("bundle")) == ("topology-ambiguous", "None")
    for name in ("city.yaml", "town.yaml"):
        Path(name).unlink()
    assert (run("heal"), run("bundle")) == ("topology-not-given", "None")


@pytest.mark.parametrize("evidence", ["health/part.yaml", "addresses.yaml"])
def test_folder_topology_is_chosen_whole(run: Run, evidence: str) -> None:
    """Its main file alone would lack departments and the address ledger."""
    Path(evidence).write_text("departments: {}\n")
    assert run("heal") == "."
    Path("city.addresses.yaml").touch()
    assert run("heal") == "topology-ambiguous"
    assert find_topologies(ROOT / "topology/zhejiang") == [ROOT / "topology/zhejiang"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "gbk"])
def test_part_saved_on_windows_is_not_overlooked(run: Run, encoding: str) -> None:
    """Deploying the main file alone would delete the part's servers."""
    Path("health/part.yaml").write_bytes("departments: {}  # 部门\r\n".encode(encoding))
    assert run("heal") == "."


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("services:\n  web:\n    image: example/web\n", "city.yaml"),
        ("spring: {}\nmanagement: {}\n", "city.yaml"),
        ("apiVersion: v1\nkind: Role\nrules: []\n", "city.yaml"),
        ("services:\n  db: {kind: etcd, department: a, image: b}\ntypo: 1\n", "."),
        ("services:\n  db: {kind: etcd}\n", "."),
        ("management: 10.0.0.0/16\n", "."),
    ],
)
def test_another_tools_file_is_no_part_of_the_topology(run: Run, text: str, expected: str) -> None:
    """A part with the same key is one, even with errors."""
    Path("health/other.yml").write_text(text)
    assert run("heal") == expected


def test_topology_with_cr_line_ends_is_found(run: Run) -> None:
    """YAML allows them."""
    Path("city.yaml").write_bytes(b"# old\rcloud: city\r")
    assert run("heal") == "city.yaml"


@pytest.mark.usefixtures("run")
def test_choice_of_the_folder_is_explained(capsys: pytest.CaptureFixture[str]) -> None:
    """The note names the file that caused it."""
    Path("health/part.yaml").write_text("departments: {}\n")
    run_cli(app, ["heal"])
    assert "because of health/part.yaml" in capsys.readouterr().err


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize("line", ["validate", "app list"])
def test_chosen_topology_is_named_on_stderr(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    """Stdout stays one JSON document."""
    assert run_cli(cli.app, [*line.split(), "--json"]) == 0
    output = capsys.readouterr()
    assert json.loads(output.out)
    assert str(Path("city.yaml").absolute()) in output.err
