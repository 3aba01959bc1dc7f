"""Tests of listing, verifying, exporting and importing stack states."""

import json
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import StateDirectory
from stacks.encryption import open_secrets
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from stacks.engine.values import mark_secret
from stacks.rollout.records import BuildRecord, BuildRecordStore, BuildResult
from stacks.rollout.stack_index import known_stacks
from stacks.rollout.states import export_state, import_state, list_states, verify_states
from tests.stacks.city import FakeTerminal

STACK = "smalltown.east.health"
PROVIDER = f"urn:pulumi:{STACK}::govcloud::pulumi:providers:openstack::east"
PROJECT = f"urn:pulumi:{STACK}::govcloud::openstack:identity/project:Project::health"


def resource(urn: str, type_: str, **more: Any) -> dict[str, Any]:
    return {"urn": urn, "custom": True, "type": type_, "id": "77", "inputs": {}, "outputs": {}, **more}


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> StateDirectory:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return StateDirectory(tmp_path / "home", "smalltown")


@pytest.fixture
def state(home: StateDirectory) -> StackState:
    """A stack with a provider and a project that holds a secret."""
    state = StackState.open(home.states, STACK, open_secrets(home, {}, lambda _: None))
    state.put(resource(PROVIDER, "pulumi:providers:openstack"))
    reference = f"{PROVIDER}::77"
    state.put(
        resource(PROJECT, "openstack:identity/project:Project", provider=reference, inputs={"key": mark_secret("dark")})
    )
    state.compact()
    state.close()
    return state


def test_state_without_a_record_is_listed_as_unfinished(home: StateDirectory, state: StackState) -> None:
    """The listing counts its resources, and the next deploy plans it again."""
    row = list_states(None).rows[0]
    assert (row.stack, row.engine, row.result, row.resources) == (STACK, "embedded", "acting", 1)


def test_export_then_import_gives_the_same_state(home: StateDirectory, state: StackState, tmp_path: Path) -> None:
    """Secrets are encrypted in the export and readable after the import."""
    text = export_state(STACK)
    assert json.loads(text)["version"] == 3
    assert "dark" not in text
    (tmp_path / "s.json").write_text(text)
    for path in home.states.iterdir():
        path.unlink()
    import_state(STACK, tmp_path / "s.json", FakeTerminal(), yes=True)
    held = StackState.open(home.states, STACK, SecretsCipher(home.key_file.read_text().strip()))
    assert set(held.live) == {PROVIDER, PROJECT}
    assert held.secrets.decrypt(held.live[PROJECT]["inputs"])["key"] == mark_secret("dark")
    assert known_stacks(home)[STACK].result is BuildResult.IN_PROGRESS


def test_import_over_a_state_needs_confirmation(home: StateDirectory, state: StackState, tmp_path: Path) -> None:
    """An existing state is not replaced without a yes."""
    (tmp_path / "s.json").write_text(export_state(STACK))
    with pytest.raises(GateRefused) as caught:
        import_state(STACK, tmp_path / "s.json", FakeTerminal(says="no"), yes=False)
    assert caught.value.code == "not-confirmed"


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("{", "state-import-not-json"),
        ("[]", "stack-state-invalid"),
        ('{"version": 2, "deployment": {}}', "stack-state-invalid"),
        (
            '{"version": 3, "deployment": {"resources": [{"urn": "urn:pulumi:a.b.c::p::t::n", "type": "t"}]}}',
            "state-import-wrong-stack",
        ),
    ],
)
def test_invalid_import_changes_nothing(
    home: StateDirectory, state: StackState, tmp_path: Path, text: str, code: str
) -> None:
    """The file is validated before the state is written."""
    path = home.states / f"{STACK}.json"
    before = path.read_bytes()
    (tmp_path / "s.json").write_text(text)
    with pytest.raises(InputInvalid) as caught:
        import_state(STACK, tmp_path / "s.json", FakeTerminal(), yes=True)
    assert caught.value.code == code
    assert ("a.b.c" in caught.value.what.en) == ("a.b.c" in text)
    assert path.read_bytes() == before


@pytest.mark.parametrize("name", ["../x", "x", "a.b", "A.b.c", "a.b.c.d.e", "a..c"])
def test_invalid_stack_name_is_a_usage_error(home: StateDirectory, name: str) -> None:
    """Stack names become file paths, so they are validated."""
    with pytest.raises(WrongUsage) as caught:
        export_state(name)
    assert caught.value.code == "stack-name-invalid"


def test_export_of_an_unknown_stack_is_invalid_input(home: StateDirectory) -> None:
    """No empty state is exported for a stack that does not exist."""
    with pytest.raises(InputInvalid) as caught:
        export_state(STACK)
    assert caught.value.code == "stack-not-found"


def problems() -> str:
    report = verify_states(None)
    assert report.exit_code == (1 if any(row.problems for row in report.rows) else 0)
    return " ".join(problem for row in report.rows for problem in row.problems)


def test_verify_of_a_valid_state_passes(home: StateDirectory, state: StackState) -> None:
    """There are no problems, and the exit code is 0."""
    assert problems() == ""


def test_verify_reports_an_unfinished_operation(home: StateDirectory, state: StackState) -> None:
    """A killed command leaves an intent in the journal."""
    again = StackState.open(home.states, STACK, open_secrets(home, {}, lambda _: None))
    again.record_intent(
        "creating", resource(PROJECT.replace("::health", "::roads"), "openstack:identity/project:Project")
    )
    again.close()
    assert f"creating {PROJECT.replace('::health', '::roads')}" in problems()


def test_verify_reports_a_corrupt_file_and_continues(home: StateDirectory, state: StackState) -> None:
    """One unreadable state does not hide the others."""
    (home.states / "smalltown.west.health.json").write_text("{")
    assert "smalltown.west.health.json" in problems()
    assert len(verify_states(None).rows) == 2


def test_verify_reports_a_missing_provider(home: StateDirectory, state: StackState, tmp_path: Path) -> None:
    """Every resource's provider must be in its stack."""
    path = home.states / f"{STACK}.json"
    data = json.loads(path.read_text())
    kept = [r for r in data["deployment"]["resources"] if r["urn"] != PROVIDER]
    data["deployment"]["resources"] = kept
    path.write_text(json.dumps(data))
    assert f"{PROJECT} depends on {PROVIDER}" in problems()


def test_verify_reports_a_wrong_passphrase(home: StateDirectory, state: StackState) -> None:
    """Secrets that cannot be decrypted are a problem."""
    home.key_file.write_text("another\n")
    assert "passphrase" in problems()


def test_export_of_a_pulumi_stack_needs_the_cli(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the Pulumi CLI can read the state of its stacks."""
    home.make()
    BuildRecordStore(home.records).finish(
        BuildRecord(STACK, "east", "department", "d", "p", "pulumi", BuildResult.DONE, "now")
    )
    monkeypatch.setenv("PATH", str(home.root))
    with pytest.raises(OutsideFailed) as caught:
        export_state(STACK)
    assert caught.value.code == "pulumi-not-installed"


def test_leftover_temporary_files_are_not_listed_as_stacks(home: StateDirectory, state: StackState) -> None:
    """The temporary files of an atomic write that was killed are neither states nor records."""
    other = "smalltown.west.health"
    records = BuildRecordStore(home.records)
    records.finish(BuildRecord(other, "west", "department", "d", "p", "embedded", BuildResult.DONE, "now"))
    records.path(other).rename(home.records / f".{other}.json.4242.new")
    (home.states / f".{other}.json.4242.new").write_text("{")

    assert list(known_stacks(home)) == [STACK]
    assert problems() == ""
