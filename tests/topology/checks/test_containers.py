from pathlib import Path
from typing import Any

import pytest

from tests.topology.application_town import read_findings, summarize, write_files, write_town
from topology.validate import validate

IMAGE = {"image": {"file": "app.tar", "sha256": "a" * 64}}
PROGRAM = {"notes.program": {"files": "apps/notes", "containers": {"web": IMAGE, "tool": IMAGE | {"start": False}}}}
WEB = "notes.program.containers.web"
CASES: list[tuple[dict[str, Any], str]] = [
    ({"notes.program.hooks.migrate": {"container": "tool"}, "notes.needs.db.address": "db:5432"}, ""),
    ({f"{WEB}.start": False}, "T470 notes.program"),
    ({"notes.program.hooks.migrate": {}}, "T470 notes.program.hooks.migrate"),
    ({"notes.program.jobs.a": {"container": "x", "schedule": "03:00"}}, "T470 notes.program.jobs.a.container"),
    ({f"{WEB}.stop_timeout": "2m"}, f"T470 {WEB}.stop_timeout"),
    ({"notes.port": 443}, ""),
    ({"notes.port": 15432}, "T387 notes.port"),
    ({f"{WEB}.after": ["tool"]}, f"T470 {WEB}.after.0"),
    ({f"{WEB}.after": ["web"]}, f"T470 {WEB}.after"),
    *(
        ({f"{WEB}.aliases": ["App"], "notes.needs.db.address": address}, "T471 notes.needs.db.address")
        for address in ("app:5432", "localhost:5432", "10.0.0.1:5432", "db:8000", "db:15432", "db:70000")
    ),
    ({"portal.needs.db.address": "db:5432"}, "T471 portal.needs.db.address"),
    ({f"{WEB}.volumes": {"/a": "uploads", "/b": "scratch", "/c": "scratch:static", "/d": "/etc/notes"}}, ""),
    ({f"{WEB}.volumes": {"/a": "db"}}, f"T472 {WEB}.volumes./a"),
    ({f"{WEB}.volumes": {"/a": "/etc/shadow"}}, f"T398 {WEB}.volumes./a"),
    ({f"{WEB}.volumes": {"/a": "/etc/shadow"}, "notes.program.files": None}, f"T472 {WEB}.volumes./a"),
    ({f"{WEB}.environment": {"A": "{{ db.password }}", "B": 80, "C": ""}}, ""),
    ({f"{WEB}.environment": {"A": "a\nb"}, f"{WEB}.command": ["sh", "-c", "a\n\tb"]}, ""),
    ({f"{WEB}.command": ["{{ db.password }}"]}, f"T015 {WEB}.command.0"),
    ({f"{WEB}.environment": {"A": "{{ db.pass }}"}}, f"T473 {WEB}.environment.A"),
]


@pytest.mark.parametrize(("changes", "expected"), CASES)
def test_changed_containers_yield_exactly_their_error(tmp_path: Path, changes: dict[str, Any], expected: str) -> None:
    write_files(tmp_path, {"apps/notes/etc/notes/app.conf.j2": "{{ token }}"})

    assert summarize(read_findings(tmp_path, PROGRAM | changes)) == ([expected] if expected else [])


def test_a_hook_without_a_command_can_be_reviewed(tmp_path: Path) -> None:
    """Its container runs its own command."""
    write_files(tmp_path, {"apps/notes/etc/notes/app.conf.j2": "{{ token }}"})
    path = write_town(tmp_path, PROGRAM | {"notes.program.hooks.migrate": {"container": "tool"}})

    assert [finding.path for finding in validate([path]).findings if "hooks" in finding.path] == []
