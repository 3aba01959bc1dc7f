"""Tests of selecting the engine of a stack."""

from pathlib import Path

import pytest

from govcloud.errors import GateRefused, OutsideFailed
from stacks.rollout.engines import require_pulumi, require_same_engine, select_engine
from stacks.rollout.records import BuildRecord, BuildResult

PULUMI = BuildRecord("c.east.a", "east", "department", "d", "p", "pulumi", BuildResult.DONE, "now")


@pytest.mark.parametrize(
    ("record", "asked", "expected"),
    [
        (None, "auto", "embedded"),
        (PULUMI, "auto", "pulumi"),
        (PULUMI, "embedded", "embedded"),
        (None, "pulumi", "pulumi"),
    ],
)
def test_engine_is_the_requested_then_the_recorded_then_embedded(
    record: BuildRecord | None, asked: str, expected: str
) -> None:
    """The selection does not depend on whether pulumi is on PATH."""
    assert select_engine(record, asked) == expected


def test_other_engine_is_refused_with_migration_commands() -> None:
    """Another engine would create every resource a second time."""
    with pytest.raises(GateRefused) as refused:
        require_same_engine(PULUMI, "embedded")
    assert "govcloud state import c.east.a c.east.a.json --engine embedded" in refused.value.say("en")
    require_same_engine(PULUMI, "pulumi")
    require_same_engine(None, "embedded")


def test_pulumi_engine_without_the_cli_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error says that pulumi is not installed, with exit code 5."""
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(OutsideFailed) as failed:
        require_pulumi()
    assert failed.value.code == "pulumi-not-installed"
    assert failed.value.exit_code == 5
