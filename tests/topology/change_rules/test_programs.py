"""Tests of the rules that judge a change to a program's files and artifacts."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology.application_town import write_files
from tests.topology.change_rules.prefecture import name_findings, review_edits

PERMITS = "departments.land.applications.permits"
CONFIG = """\
host = {{ db.host }}
name = {{ db.name }}
password = "{{ db.password }}"
sslmode = {{ db.sslmode }}
uploads = {{ uploads.path }}
signing = {{ key }}
listen = tcp://127.0.0.1:{{ app.port }}
"""
FILES = {"etc/permits.conf.j2": CONFIG, "etc/worker.conf.j2": "signing = {{ key }}\n"}
URL = "https://example.org/v1.2/permits-1.2.0.tar.gz"


def review_program(folder: Path, old: dict[str, str], new: dict[str, str], **edits: Any) -> list[str]:
    """Return the findings of a change to the files and keys of the application, with paths relative to it."""
    write_files(folder / "base" / "apps", dict(old))
    write_files(folder / "head" / "apps", dict(new))
    base = {f"{PERMITS}.program.files": "apps"}
    review = review_edits(folder, base | {f"{PERMITS}.{key}": value for key, value in edits.items()}, base)
    return [name.replace(f"{PERMITS}.", "") for name in name_findings(review)]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("{{ db.host }}", "10.64.0.2", ["T733 needs.db"]),
        ("{{ db.password }}", "words", ["T733 needs.db"]),
        ("{{ db.sslmode }}", "require", ["T733 needs.db"]),
        ("sslmode =", "# sslmode =", ["T733 needs.db"]),
        ("{{ uploads.path }}", "files", ["T733 needs.uploads"]),
        ("{{ key }}", "words", ["T733 needs.key"]),
        ("{{ app.port }}", "8080", ["T733 port"]),
        ("{{ db.sslmode }}", "verify-full", []),
        ("{{ db.host }}", "127.0.0.1", []),
        ("{{ uploads.path }}", "/var/lib/permits/2027", []),
        ("{{ app.port }}", "3000", []),
        ("{{ db.password }}", "{{ db['password'] | urlencode }}", []),
        ("signing = {{ key }}", "workers = 4", []),
        (CONFIG.partition("uploads")[0], "url = {{ db.url }}\n", []),
    ],
)
def test_program_keeps_using_its_needs(old: str, new: str, expected: list[str], tmp_path: Path) -> None:
    """A value may come from another field or file, or be written out if it is the same and not secret."""
    assert review_program(tmp_path, FILES, FILES | {"etc/permits.conf.j2": CONFIG.replace(old, new)}) == expected


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("program.containers.web.volumes", {"/data": "scratch"}, ["T733 needs.uploads"]),
        ("program.containers.web.environment", {"PASSWORD": "words"}, ["T733 needs.db"]),
        ("program.containers.web.volumes", {"/other": "uploads"}, []),
        ("needs.uploads.folder", "/srv/moved", []),
    ],
)
def test_container_keeps_using_its_needs(key: str, value: Any, expected: list[str], tmp_path: Path) -> None:
    image, environment = {"file": "a.tar", "sha256": "a" * 64}, {"PASSWORD": "{{ db.password }}"}
    web = {"image": image, "environment": environment, "volumes": {"/data": "uploads"}}
    base = {f"{PERMITS}.program.containers": {"web": web}}

    review = review_edits(tmp_path, base | {f"{PERMITS}.{key}": value}, base)

    assert [name.replace(f"{PERMITS}.", "") for name in name_findings(review) if name[:4] == "T733"] == expected


def test_template_without_its_suffix_is_reported(tmp_path: Path) -> None:
    """Its placeholders would be installed as they are. A template that only moves is harmless."""
    old = {"etc/key.j2": "{{ key }}"}

    assert review_program(tmp_path / "plain", old, {"etc/key": "{{ key }}"}) == ["T733 needs.key"]
    assert review_program(tmp_path / "moved", old, {"etc/permits/key.j2": "{{ key }}"}) == []


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("dir = {{ uploads.path }}", []),
        ("dir = /var/lib/permits", ["T733 needs.uploads"]),
        ("", ["T733 needs.uploads"]),
    ],
)
def test_moved_folder_must_reach_the_configuration(line: str, expected: list[str], tmp_path: Path) -> None:
    """A program that names no folder keeps using its default one."""
    files = {"etc/permits.conf.j2": line}

    assert review_program(tmp_path, files, files, **{"needs.uploads.folder": "/srv/permits"}) == expected


@pytest.mark.parametrize(
    ("edit", "is_reported"),
    [
        ({"url": URL.replace("1.2", "1.3")}, True),
        ({"url": URL.replace("1.2.0", "1.2.1")}, True),
        ({"sha256": "b" * 64}, True),
        ({"url": None, "file": "vendor/missing.tar.gz"}, True),
        ({"url": URL.replace("1.2", "1.3"), "sha256": "b" * 64}, False),
        ({"url": "https://mirror.example.org/java/permits-1.2.0.tar.gz"}, False),
        ({"url": None, "file": "vendor/permits.tar.gz"}, False),
        ({"to": "/opt/permits-1"}, False),
    ],
)
def test_artifact_url_and_checksum_change_together(edit: dict[str, Any], tmp_path: Path, *, is_reported: bool) -> None:
    """The same file may move to a mirror or into the repository."""
    artifact = {"url": URL, "sha256": "a" * 64, "to": "/opt/permits", "unpack": True}
    edited = {key: value for key, value in (artifact | edit).items() if value}
    write_files(tmp_path / "head", {"vendor/permits.tar.gz": "an archive"})
    key = f"{PERMITS}.program.artifacts"

    review = review_edits(tmp_path, {key: [edited]}, {key: [artifact]})

    assert name_findings(review) == [f"T732 {key}.0"] * is_reported


@pytest.mark.parametrize(
    ("listed", "script", "count"),
    [
        (1, "drop table if exists fees;", 1),
        (1, "-- drop table fees\nALTER TABLE fees ADD due int;", 0),
        (0, "DROP TABLE fees;", 0),
    ],
)
def test_appended_sql_file_must_keep_the_data(listed: int, script: str, count: int, tmp_path: Path) -> None:
    """The install script before it drops its tables too, but does not run again."""
    for side in ("base", "head"):
        write_files(tmp_path / side / "apps", FILES | {"opt/1.sql": "DROP TABLE fees;", "opt/2.sql": script})
    key, paths, base = (
        f"{PERMITS}.needs.db.sql_files",
        ["/opt/1.sql", "/opt/2.sql"],
        {f"{PERMITS}.program.files": "apps"},
    )

    review = review_edits(tmp_path, base | {key: paths}, base | {key: paths[:listed]})

    assert name_findings(review) == [f"T703 {key}"] * count


@pytest.mark.parametrize("is_applied", [True, False])
def test_sql_file_that_is_to_run_on_loaded_data_must_keep_it(tmp_path: Path, *, is_applied: bool) -> None:
    """Declaring an install script as not applied runs it on the loaded tables."""
    for side in ("base", "head"):
        write_files(tmp_path / side / "apps", FILES | {"opt/1.sql": "DROP TABLE fees;"})
    key = f"{PERMITS}.needs.db.sql_files"
    base = {f"{PERMITS}.program.files": "apps", key: ["/opt/1.sql"]}

    review = review_edits(tmp_path, base | {f"{key}_applied": {"/opt/1.sql": is_applied}}, base)

    assert name_findings(review) == ([] if is_applied else [f"T703 {key}"])
