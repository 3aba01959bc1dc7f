"""Tests of `app add --from` with an artifact that the user builds."""

import hashlib
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid, TopologyInvalid
from tests.examples.spring_boot import EXAMPLE, copy_project
from tests.topology.application_town import write_files
from topology.editing import application_folder
from topology.editing.add_application import NewApplication, add_application
from topology.editing.init import write_template
from topology.validate import validate

PROGRAM = "data: none\nprogram:\n  units: [wiki.service]\n  artifacts:"
CHECKSUM, OTHER = (hashlib.sha256(content).hexdigest() for content in (b"jar", b"another jar"))


@pytest.fixture
def topology(tmp_path: Path) -> Path:
    return write_template(tmp_path / "mycity")[0]


def add_wiki(topology: Path, source: Path, artifacts: str) -> str:
    """Add an application with these artifacts, and return the checksum of the last one."""
    write_files(source, {"application.yaml": f"{PROGRAM} {artifacts}\n", "pom.xml": "", "built.jar": "jar"})
    added = add_application(topology, NewApplication("health", "wiki", "small-app", "standard", source=source))
    return added.application.spec.program.artifacts[-1].sha256


@pytest.mark.parametrize(
    ("artifacts", "expected"),
    [
        ("[{file: built.jar, to: /opt/a.jar}]", CHECKSUM),
        ("\n  - {file: pom.xml, to: /opt/pom}\n  - to: /opt/a.jar\n    file: built.jar  # built", CHECKSUM),
        (f"[{{file: built.jar, sha256: {OTHER}, to: /opt/a.jar}}]", OTHER),
    ],
    ids=["flow", "block", "stated"],
)
def test_only_a_missing_checksum_is_computed(topology: Path, tmp_path: Path, artifacts: str, expected: str) -> None:
    """A stated checksum is kept, so that `validate` reports a file that differs."""
    assert add_wiki(topology, tmp_path / "wiki", artifacts) == expected
    assert any("artifacts" in one.path for one in validate([topology]).findings) == (expected == OTHER)


@pytest.mark.parametrize("artifacts", ["[{url: 'https://example.org/a.jar', to: /opt/a.jar}]", "[file]", "file"])
def test_other_artifacts_without_a_checksum_are_refused(topology: Path, tmp_path: Path, artifacts: str) -> None:
    """A download needs its checksum, and a malformed list gets a finding."""
    with pytest.raises(TopologyInvalid):
        add_wiki(topology, tmp_path / "wiki", artifacts)


@pytest.mark.parametrize("is_shipped", [False, True])
def test_unbuilt_jar_is_refused_with_the_build_command(
    topology: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_shipped: bool
) -> None:
    """A shipped example is built in a copy, and nothing is changed."""
    source, before = tmp_path / "wiki", topology.read_bytes()
    if is_shipped:
        monkeypatch.setattr(application_folder, "EXAMPLES_FOLDER", tmp_path)

    with pytest.raises(InputInvalid) as refusal:
        add_wiki(topology, source, "[{file: target/wiki.jar, to: /opt/a.jar}]")

    command = f"cp -r {source} . && mvn -f wiki package" if is_shipped else f"mvn -f {source} package"
    assert f"`{command}`" in refusal.value.fix.en
    assert topology.read_bytes() == before
    assert not (topology.parent / "apps/wiki.artifacts").exists()


def test_spring_boot_example_is_readable_without_its_jar_and_needs_no_script(tmp_path: Path) -> None:
    """`app probe` reads it before the jar is built."""
    project = copy_project(EXAMPLE, tmp_path)
    assert not list(project.rglob("*.jar"))

    example = application_folder.read_application_folder(project)

    assert example.files
    assert not any(file.is_executable for file in example.files)
