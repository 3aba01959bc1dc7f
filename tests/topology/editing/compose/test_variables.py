"""Interpolation and env files follow the Compose specification."""

from pathlib import Path

import pytest

from tests.topology.editing.compose.deliveries import APP, import_entry, list_refusals, write_delivery

ENV = {".env": "SET=a\nEMPTY=\n"}


def read_environment(folder: Path, service: dict, files: dict) -> dict[str, str]:
    return import_entry(write_delivery(folder, {"app": APP | service}, files))["program"]["containers"]["app"][
        "environment"
    ]


@pytest.mark.parametrize(
    ("written", "value"),
    [
        ("$SET-${SET}b", "a-ab"), ("${UNSET}", ""), ("${EMPTY:-d}", "d"), ("${EMPTY-d}", ""), ("${UNSET-d}", "d"),
        ("${UNSET:-${EMPTY:-${SET}}}.", "a."), ("${SET:-${UNSET:?unused}}", "a"), ("${EMPTY?}", ""),
        ("${SET:+b}${EMPTY:+c}${EMPTY+d}${UNSET+e}", "bd"), ("$$SET $${SET} 5$ $1", "$SET ${SET} 5$ $1"),
        ('${UNSET:-{"a": 1}}', '{"a": 1}'), ("${FROM_SHELL:-unseen}", "unseen"),
    ],
)  # fmt: skip
def test_variable_is_interpolated_as_specified(written: str, value: str, tmp_path: Path, monkeypatch) -> None:
    """The operator's shell is not a source."""
    monkeypatch.setenv("FROM_SHELL", "seen")

    assert read_environment(tmp_path, {"environment": {"A": written}}, ENV) == {"A": value}


@pytest.mark.parametrize(
    ("written", "files", "cause"),
    [
        ("${EMPTY:?set it}", ENV, "required variable EMPTY"),
        ("${UNSET}", {}, "there is no .env"),
        ("${SET", ENV, "malformed"),
        ("${SET/a/b}", ENV, "malformed"),
        ("${}", ENV, "malformed"),
    ],
)
def test_unusable_variable_is_refused_at_its_line(written: str, files: dict, cause: str, tmp_path: Path) -> None:
    (refusal,) = list_refusals(write_delivery(tmp_path, {"app": APP | {"environment": {"A": written}}}, files))

    assert refusal.startswith("compose.yaml:5 services.app.environment.A: ")
    assert cause in refusal


def test_env_files_are_read_in_order_and_overridden(tmp_path: Path) -> None:
    """A name without a value takes the project's, or is unset."""
    first = "# note\nA=1 # note\nB=x#y\nC='$SET \\t'\nexport D=\"$A\\t\\$A ${SET}\"\nSET\nUNSET\nE=1\nF=1\nG=1\n"
    files = ENV | {"first": first, "second": "E=$A$A\n", "raw": 'H="$SET" # kept\n'}
    env_files = ["first", {"path": "second"}, {"path": "absent", "required": False}, {"path": "raw", "format": "raw"}]

    found = read_environment(tmp_path, {"env_file": env_files, "environment": ["F=", "G", "EMPTY"]}, files)

    assert found == {
        "A": "1", "B": "x#y", "C": "$SET \\t", "D": "1\t$A a", "SET": "a", "E": "11", "H": '"$SET" # kept', "F": "", "EMPTY": "",
    }  # fmt: skip


def test_faults_in_env_files_name_their_file_and_line(tmp_path: Path) -> None:
    """A value that doubles on each line ends early, and a file of the operator's is not read."""
    doubling = "A=0123456789\n" + "A=$A$A\n" * 20
    files = {"open": "A=1\n\n\nB='made-up\n", "gbk": "A=中文".encode("gbk"), "doubling": doubling, "../own": "A=1"}
    service = APP | {"env_file": ["open", "gbk", "doubling", "absent", "../own"]}

    refusals = list_refusals(write_delivery(tmp_path / "delivery", {"app": service}, files))

    assert [one.split()[0] for one in refusals] == [
        "compose.yaml:8",
        "compose.yaml:9",
        "doubling:15",
        "gbk:0",
        "open:4",
    ]
    assert all(
        cause in one
        for cause, one in zip(("missing", "outside", "too long", "UTF-8", "NAME=VALUE"), refusals, strict=True)
    )
    assert "made-up" not in str(refusals)
