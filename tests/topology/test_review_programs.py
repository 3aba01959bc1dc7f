"""Tests of the review rules that read a managed application's files and artifacts."""

import hashlib
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.topology.application_town import write_files
from tests.topology.changes import load_cases
from tests.topology.prefecture import NOTES, PREFECTURE, review_prefecture
from tests.topology.town import ROOT

WITH_FILES = {
    "app.program.files": "apps/notes",
    "app.needs.uploads": {"folder": "/srv/notes/uploads", "store": "files"},
}
CONTENT = b"a program"
CHECKSUM = hashlib.sha256(CONTENT).hexdigest()


def review_files(folder: Path, files: dict[str, str], changes: dict[str, Any] | None = None) -> list[tuple[str, str]]:
    """Return the rule and the file name of each finding."""
    write_files(folder / "apps" / "notes", dict(files))
    return [(one.id, Path(one.place.file).name) for one in review_prefecture(folder, WITH_FILES | (changes or {}))]


def name_job(command: list[str]) -> dict[str, Any]:
    return {"app.program.hooks.migrate": {"command": command}}


@pytest.mark.parametrize("case", load_cases("programs"), ids=lambda case: f"{case['rule']}-{Path(case['file']).name}")
def test_harmful_line_is_reported_but_not_its_near_miss(case: dict[str, Any], tmp_path: Path) -> None:
    """The finding is in the program's file, and no other rule reports the same line."""
    changes, finding = name_job(case["job"]) if "job" in case else {}, (case["rule"], Path(case["file"]).name)
    expected = {text: [finding] for text in case["fails"]} | {text: [] for text in case["passes"]}

    assert {text: review_files(tmp_path, {case["file"]: f"{text}\n"}, changes) for text in expected} == expected


def test_scripts_are_followed_from_the_hook(tmp_path: Path) -> None:
    """A script may call another. Without the hook, nothing runs them."""
    files = {
        "opt/notes/first.sh": "/opt/notes/second.sh\n",
        "opt/notes/second.sh": "rm -rf /srv/notes/uploads\n/opt/notes/first.sh\n",
    }

    assert review_files(tmp_path, files, name_job(["/opt/notes/first.sh"])) == [("T880", "second.sh")]
    assert review_files(tmp_path, files) == []


@pytest.mark.parametrize("example", sorted(ROOT.glob("examples/*/application.yaml")), ids=lambda path: path.parent.name)
def test_example_application_has_no_finding(example: Path, tmp_path: Path) -> None:
    """Real configuration files and scripts are the test for false alarms."""
    text = example.read_text(encoding="utf-8").replace("database: database", "database: records")
    hosts = {key: yaml.safe_load(PREFECTURE)["services"]["records"][key] for key in ("department", "placement", "tier")}
    services = {
        "services.mysql": {
            "kind": "mysql",
            "sync": "city",
            "volume_gb": 20,
            "flavor": {"vcpus": 1, "ram_gb": 2, "disk_gb": 10},
        },
        "services.redis": {"kind": "redis"},
    }
    needed = {key: service | hosts for key, service in services.items() if "database: mysql" in text}
    application = yaml.safe_load(text.replace("store: objects", "store: files")) | {"template": "small", "tier": "low"}
    shutil.copytree(example.with_name("files"), tmp_path / "files", ignore=shutil.ignore_patterns("__pycache__"))
    for artifact in (one for one in application["program"].get("artifacts", ()) if "file" in one):
        write_files(tmp_path, {artifact["file"]: CONTENT})
        artifact["sha256"] = CHECKSUM

    assert review_prefecture(tmp_path, {**needed, NOTES: application}) == []


@pytest.mark.parametrize(
    ("content", "name", "keys"),
    [
        (CONTENT, "a.jar", []),
        (b"another program", "a.jar", ["sha256"]),
        (f"version https://git-lfs.github.com/spec/v1\noid sha256:{CHECKSUM}\nsize 9\n".encode(), "a.jar", []),
        (CONTENT, "link.jar", ["file"]),
        (CONTENT, "on-the-bundle-machine.jar", []),
    ],
    ids=["right", "replaced", "lfs-pointer", "link", "absent"],
)
def test_artifact_file_is_verified_if_present(content: bytes, name: str, keys: list[str], tmp_path: Path) -> None:
    """Only the machine that builds the bundle needs the file."""
    (tmp_path / "a.jar").write_bytes(content)
    (tmp_path / "link.jar").symlink_to("a.jar")

    findings = review_prefecture(
        tmp_path, {"app.program.artifacts": [{"file": name, "sha256": CHECKSUM, "to": "/opt/notes/a.jar"}]}
    )

    assert [(one.id, one.path) for one in findings] == [("T881", f"{NOTES}.program.artifacts.0.{key}") for key in keys]


@pytest.mark.parametrize(
    ("edit", "keys"),
    [
        ({"url": "https://example.org/a-${VERSION}.jar"}, ["url"]),
        ({"url": "https://example.org/a.jar?Expires=1790000000"}, ["url"]),
        ({"url": "https://example.org/latest/a.jar"}, ["url"]),
        ({"url": "https://github.com/a/b/blob/v1/a.jar"}, ["url"]),
        ({"url": "https://example.org:99999/a.jar"}, ["url"]),
        ({"url": "https://[/a.jar"}, ["url"]),
        ({"sha256": "0" * 64}, ["sha256"]),
        ({"url": "https://example.org/a.deb", "unpack": True}, ["unpack"]),
        ({"url": "https://example.org/a.tar.gz"}, ["to"]),
        ({"url": "https://github.com/a/b/releases/download/v1.0/a.tar.gz", "unpack": True}, []),
    ],
)
def test_artifact_that_cannot_be_installed_is_reported(edit: dict[str, Any], keys: list[str], tmp_path: Path) -> None:
    """A URL on the internet is fine, because `bundle` runs on a connected machine."""
    artifact = {"url": "https://example.org/a.jar", "sha256": CHECKSUM, "to": "/opt/notes"} | edit

    findings = review_prefecture(tmp_path, {"app.program.artifacts": [artifact]})

    assert [(one.id, one.path) for one in findings] == [("T881", f"{NOTES}.program.artifacts.0.{key}") for key in keys]
