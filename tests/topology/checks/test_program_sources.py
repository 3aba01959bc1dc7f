"""Tests of the checks that read a program's files and evaluate its job schedules."""

import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.topology.application_town import read_findings, summarize, write_files, write_town
from tests.topology.language.test_revision import git
from topology.checks import program_sources
from topology.formats.differences import validate_since
from topology.load import read
from topology.validate import validate

FILES = {"notes.program.files": "apps/notes"}
TEMPLATE = "apps/notes/etc/notes/notes.conf.j2"


@pytest.mark.parametrize(
    "text",
    [
        "{{ db.url }} {{ db['host'] }} {{ uploads.path }} {{ token | upper }} {{ token.upper() }} {{ app.site }}",
        "{% set a = 1 %}{% for k, v in db.items() %}{{ loop.index + a }}{{ k }}{{ v }}{% endfor %}",
        "{% macro line(x) %}{{ x }}{% endmacro %}{{ line(range(3)) }}",
        "{% if sso is defined %}{{ sso.url }}{% endif %}{{ mail | default('') }}",
        "{% raw %}{{ anything }}{% endraw %}",
    ],
)
def test_template_with_own_values_is_accepted(tmp_path: Path, text: str) -> None:
    """Local variables, Jinja's globals and guarded names are not mistaken for unknown values."""
    write_files(tmp_path, {TEMPLATE: text, "apps/notes/etc/notes/plain": "{{ not a template"})

    assert read_findings(tmp_path, FILES) == ()


@pytest.mark.parametrize(
    "line",
    [
        b"{{ application_secrets['health-portal'].db }}",
        b"{{ lookup('file', '/etc/shadow') }}",
        b"{{ db.passwort }}",
        b"{{ db['passwort'] }}",
        b"{{ token.value }}",
        b"{{ token | b64encode }}",
        b"{{ token.__class__ }}",
        b"{% include '/etc/shadow' %}",
        b"{% import '../other.j2' as other %}",
        b"{% extends 'base' %}",
        b"{{ db.host }",
        b"\xff",
    ],
)
def test_bad_template_is_reported_with_its_line(tmp_path: Path, line: bytes) -> None:
    """`validate` points into the template, and names the application."""
    write_files(tmp_path, {TEMPLATE: b"first\n{{ db.host }}\n" + line + b"\n"})

    (finding,) = validate([write_town(tmp_path, FILES)]).findings

    assert summarize((finding,)) == ["T399 notes.program.files"]
    assert (finding.place.file, finding.place.line) == (str(tmp_path / TEMPLATE), 3)


def test_template_is_never_evaluated_on_the_controller(tmp_path: Path) -> None:
    """Jinja's compiler would need several seconds to fold this constant."""
    write_files(tmp_path, {TEMPLATE: "{{ (7 ** 20000000) % 10 }}"})
    started = time.process_time()

    assert read_findings(tmp_path, FILES) == ()
    assert time.process_time() - started < 2


@pytest.mark.parametrize(
    "text", ["{{ " + "(" * 5000 + " }}", "{{ 1" + "+1" * 5000 + " }}", "{{ " + "9" * 5000 + " }}"], ids=len
)
def test_template_beyond_the_parser_is_an_error(tmp_path: Path, text: str) -> None:
    """Deep nesting and huge numbers give a finding, not a traceback."""
    write_files(tmp_path, {TEMPLATE: text})

    assert summarize(read_findings(tmp_path, FILES)) == ["T399 notes.program.files"]


def test_shared_folder_is_checked_against_each_application(tmp_path: Path) -> None:
    """A second application cannot use a secret that only the first one has."""
    write_files(tmp_path, {TEMPLATE: "{{ token }}"})
    second = {"template": "small", "tier": "standard", "program": {"units": ["a.service"], "files": "apps/notes"}}

    assert summarize(read_findings(tmp_path, {**FILES, "second": second})) == ["T399 second.program.files"]


def _replace_folder_with_link(root: Path) -> None:
    root.symlink_to(root.rename(root.with_name("elsewhere")))


@pytest.mark.parametrize(
    "damage",
    [
        shutil.rmtree,
        _replace_folder_with_link,
        lambda root: (root / "etc/link").symlink_to(root / "etc/notes/notes.conf.j2"),
        lambda root: (root / "opt").symlink_to(root / "etc"),
        lambda root: os.mkfifo(root / "etc/pipe"),
        lambda root: write_files(root, {"etc/ssh/sshd_config.j2": ""}),
        lambda root: write_files(root, {"etc/sudoers.d/notes": ""}),
        lambda root: write_files(root, {"etc/systemd/system/govcloud-application.service.d/x.conf": ""}),
        lambda root: write_files(root, {"etc/notes/notes.conf": ""}),
        lambda root: write_files(root, {"etc/{{ name }}": ""}),
        lambda root: write_files(root, {"srv/uploads/logo.png": ""}),
        lambda root: write_files(root, {"opt/large": b"x" * 1024 * 1024}),
        lambda root: write_files(root, {f"opt/{number}": "" for number in range(200)}),
    ],
)
def test_unusable_program_folder_fails_only_validation(tmp_path: Path, damage: Callable[[Path], object]) -> None:
    """Commands that merely load the topology, such as `recover`, still work."""
    write_files(tmp_path, {TEMPLATE: "x"})
    damage(tmp_path / "apps/notes")

    assert summarize(read_findings(tmp_path, FILES)) == ["T398 notes.program.files"]
    assert read(tmp_path / "town.yaml").cloud is not None


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
@pytest.mark.parametrize(("schedule", "is_valid"), [("03:00", True), ("0 3 * * *", False), ("2001-01-01", False)])
def test_job_schedule_is_evaluated_by_systemd(tmp_path: Path, schedule: str, *, is_valid: bool) -> None:
    """Cron syntax and a date in the past are errors."""
    findings = read_findings(tmp_path, {"notes.program.jobs.j": {"schedule": schedule, "command": ["/bin/true"]}})

    assert summarize(findings) == ([] if is_valid else ["T396 notes.program.jobs.j.schedule"])


def test_unchecked_job_schedule_is_noted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without systemd, `validate` says what it did not check."""
    monkeypatch.setattr(program_sources, "evaluate_schedules", lambda *_: None)
    path = write_town(tmp_path, {"notes.program.jobs.j": {"schedule": "daily", "command": ["/bin/true"]}})

    assert "T129" in {finding.id for finding in validate([path]).findings}


@pytest.mark.parametrize(
    ("program", "name", "expected"),
    [
        ("apps/notes", "apps/notes/etc/notes/compose.yml", set()),
        ("apps/notes", "apps/schools.yaml", {"T229"}),
        ("notes", "notes/etc/notes/compose.yml", {"T229"}),
    ],
)
def test_topology_folder_keeps_programs_apart(tmp_path: Path, program: str, name: str, expected: set[str]) -> None:
    """A program's YAML is not topology, and a topology file in `apps/` is not skipped silently."""
    write_town(tmp_path, {"notes.program.files": program})
    write_files(tmp_path, {name: "services: {web: {kind: repository, department: cloud, placement: {east: 1}}}\n"})

    assert {finding.id for finding in read(tmp_path).findings} == expected


def test_base_revision_includes_the_program_files(tmp_path: Path) -> None:
    """An error that a template already had at the base revision is not reported as new."""
    path = write_town(tmp_path, FILES)
    write_files(tmp_path, {TEMPLATE: "{{ unknown }}"})
    for argv in (("init", "-q"), ("add", "-A"), ("commit", "-qm", "first")):
        git(tmp_path, *argv)

    assert validate([path]).failed
    assert validate_since([path], "HEAD").findings == []
