"""Who runs a command, whatever he calls himself."""

from __future__ import annotations

from pathlib import Path

import pytest

from dr_drills.evidence.approvals import operator_identity
from dr_drills.evidence.approvals.operator_identity import get_operator_name, get_operator_names, require_named_operator
from govcloud.errors import GateRefused


@pytest.fixture(autouse=True)
def as_root(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Be root at a console to which nobody logged in by name."""
    monkeypatch.setattr("os.getuid", lambda: 0)
    monkeypatch.setattr(operator_identity, "LOGINUID_FILE", tmp_path / "loginuid")
    monkeypatch.setenv("LOGNAME", "root")
    monkeypatch.delenv("SUDO_USER", raising=False)


def test_root_without_a_name_is_refused_and_told_how() -> None:
    """What it says to do is enough."""
    with pytest.raises(GateRefused, match="not a person") as refused:
        require_named_operator()

    assert "LOGNAME=" in refused.value.fix.en


@pytest.mark.parametrize("variable", ["SUDO_USER", "LOGNAME"])
def test_root_who_says_who_he_is_has_that_name(variable: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """By sudo, or by his word."""
    monkeypatch.setenv(variable, "lin.wei")

    require_named_operator()
    assert get_operator_name() == "lin.wei"


def test_name_that_somebody_logged_in_by_cannot_be_chosen_away(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The kernel's word goes before his own; both are his."""
    (tmp_path / "loginuid").write_text("1", encoding="ascii")
    monkeypatch.setenv("LOGNAME", "chen.jing")

    assert get_operator_name() == "daemon"
    assert {"daemon", "chen.jing", "root"} <= get_operator_names()
