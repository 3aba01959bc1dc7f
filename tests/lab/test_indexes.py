"""uv uses the package index that is configured for pip."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from lab import indexes
from lab.indexes import uv_settings


@pytest.fixture
def machine(tmp_path: Path) -> Path:
    (tmp_path / "etc").mkdir()
    (tmp_path / "home/.config/pip").mkdir(parents=True)
    return tmp_path


def settings(machine: Path, **environ: str) -> dict[str, str]:
    return uv_settings({"HOME": str(machine / "home"), **environ}, machine)


def test_no_pip_settings_give_no_uv_settings(machine: Path) -> None:
    """The defaults of uv stay in effect."""
    assert settings(machine) == {}


def test_system_pip_settings_reach_uv(machine: Path) -> None:
    """/etc/pip.conf sets the index and the certificates."""
    (machine / "etc/pip.conf").write_text("[global]\nindex-url = http://a/simple\ncert = /ca.crt\n", encoding="utf-8")

    assert settings(machine) == {"UV_DEFAULT_INDEX": "http://a/simple", "SSL_CERT_FILE": "/ca.crt"}


def test_environment_overrides_user_and_system_settings(machine: Path) -> None:
    """The environment overrides the user's file, which overrides the system's."""
    (machine / "etc/pip.conf").write_text("[global]\nindex-url = http://a/simple\n", encoding="utf-8")
    (machine / "home/.config/pip/pip.conf").write_text("[global]\nindex-url = http://b/simple\n", encoding="utf-8")

    assert settings(machine)["UV_DEFAULT_INDEX"] == "http://b/simple"
    assert settings(machine, PIP_INDEX_URL="http://c/simple")["UV_DEFAULT_INDEX"] == "http://c/simple"


def test_explicit_uv_settings_are_kept(machine: Path) -> None:
    """The pip settings do not override uv's own."""
    assert settings(machine, PIP_INDEX_URL="http://c/simple", UV_DEFAULT_INDEX="http://d/simple") == {}


def test_multiple_values_are_joined_in_uvs_format(machine: Path) -> None:
    """Extra indexes are separated by spaces, wheel directories by commas."""
    text = "[global]\nextra-index-url =\n    http://a/simple\n    http://b/simple\nfind-links = /w1 /w2\n"
    (machine / "etc/pip.conf").write_text(text, encoding="utf-8")

    assert settings(machine) == {
        "UV_INDEX": "http://a/simple http://b/simple",
        "UV_FIND_LINKS": "/w1,/w2",
        "UV_INDEX_STRATEGY": "unsafe-best-match",
    }


def test_unparsable_pip_conf_is_skipped_with_a_warning(machine: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The file is named on stderr, and nothing fails."""
    (machine / "etc/pip.conf").write_text("index-url: [", encoding="utf-8")

    assert settings(machine) == {}
    assert "etc/pip.conf: " in capsys.readouterr().err


def test_exported_values_are_shell_quoted() -> None:
    """A value cannot inject a command into the shell that reads the exports."""
    line = f'eval "$({sys.executable} {indexes.__file__})" && printf %s "$UV_DEFAULT_INDEX"'
    environ = {**os.environ, "PIP_INDEX_URL": "http://a/$(exit;7)", "UV_DEFAULT_INDEX": ""}
    done = subprocess.run(["sh", "-c", line], env=environ, capture_output=True, text=True, check=True, timeout=30)

    assert done.stdout == "http://a/$(exit;7)"
