"""Tests how the operator who runs a command is identified."""

from pathlib import Path

import pytest

from dr_drills.evidence.approvals import operator_identity
from dr_drills.evidence.approvals.operator_identity import get_operator_name, get_operator_names, require_named_operator
from govcloud.errors import GateRefused
from tests.dr_drills.error_codes import raises_code


@pytest.fixture(autouse=True)
def as_root(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Run as root, without a login UID or a sudo user."""
    monkeypatch.setattr("os.getuid", lambda: 0)
    monkeypatch.setattr(operator_identity, "LOGINUID_FILE", tmp_path / "loginuid")
    monkeypatch.setenv("LOGNAME", "root")
    monkeypatch.delenv("SUDO_USER", raising=False)


def test_anonymous_root_is_refused_with_a_fix() -> None:
    """The fix names the variable to set."""
    with raises_code(GateRefused, "operator-anonymous") as refused:
        require_named_operator()

    assert "LOGNAME=" in refused.value.fix.en


@pytest.mark.parametrize("variable", ["SUDO_USER", "LOGNAME"])
def test_root_is_named_by_sudo_user_or_logname(variable: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Either variable is enough."""
    monkeypatch.setenv(variable, "lin.wei")

    require_named_operator()
    assert get_operator_name() == "lin.wei"


def test_login_uid_takes_precedence_over_the_environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """All of the names still count as the operator's."""
    (tmp_path / "loginuid").write_text("1", encoding="ascii")
    monkeypatch.setenv("LOGNAME", "chen.jing")

    assert get_operator_name() == "daemon"
    assert {"daemon", "chen.jing", "root"} <= get_operator_names()
