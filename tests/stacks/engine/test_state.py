"""Tests of stacks.engine.state and stacks.engine.deployment."""

import copy
import errno
import json
import os
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import InputInvalid, OutsideFailed
from stacks.engine.deployment import iter_dependencies, sort_by_dependencies
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from stacks.engine.values import SECRET, SIGNATURE, mark_secret
from tests.stacks.engine.conftest import _SALT, PASSPHRASE

_ROOT = "urn:pulumi:s::p::pulumi:pulumi:Stack::p-s"
_A, _B = "urn:pulumi:s::p::t::a", "urn:pulumi:s::p::t::b"


def _resource(urn: str, id_: str = "1", **more: Any) -> dict[str, Any]:
    return {"urn": urn, "custom": True, "id": id_, "type": "t", "inputs": {}, "outputs": {}, **more}


def _open(folder: Path, name: str = "s") -> StackState:
    return StackState.open(folder, name, SecretsCipher(PASSPHRASE, _SALT))


def _same(one: StackState, other: StackState) -> bool:
    return (one.live, one.pending_deletes, one.intents) == (other.live, other.pending_deletes, other.intents)


def test_open_new_stack_is_empty_and_writes_nothing(tmp_path: Path) -> None:
    """Opening a stack that does not exist creates no files."""
    state = _open(tmp_path / "none")

    assert not state.live
    assert not (tmp_path / "none").exists()


@pytest.mark.parametrize("name", ["", "../x", "a/b", ".hidden"])
def test_invalid_stack_name_is_refused(tmp_path: Path, name: str) -> None:
    """A stack name cannot escape the state directory."""
    with pytest.raises(ValueError, match="stack name"):
        _open(tmp_path, name)


def test_reopened_stack_has_every_record(tmp_path: Path) -> None:
    """Each kind of record is restored from the journal, and again from the checkpoint."""
    state = _open(tmp_path)
    number = state.record_intent("creating", _resource(_A, ""))
    state.put(_resource(_A), number)
    state.put(_resource(_B, parent=_A, dependencies=[_A], propertyDependencies={"x": [_A]}))
    state.put(_resource(_A, "2"))
    state.rename(_B, f"{_B}2")
    state.record_intent("deleting", _resource(_A, "1"))
    state.drop_intent(state.record_intent("updating", _resource(_A, "2")))
    state.put(_resource("urn:pulumi:s::p::t::gone", "9"))
    state.record_deleted(_resource("urn:pulumi:s::p::t::gone", "9"))
    state.close()

    replayed = _open(tmp_path)
    assert _same(replayed, state)
    assert set(replayed.pending_deletes) == {(_A, "1")}
    assert [intent.op for intent in replayed.intents.values()] == ["deleting"]
    replayed.compact()
    compacted = _open(tmp_path)
    assert (compacted.live, compacted.pending_deletes) == (state.live, state.pending_deletes)
    assert list(compacted.intents.values()) == list(state.intents.values())
    assert (tmp_path / "s.journal").read_bytes() == b""


def test_rename_updates_every_reference(tmp_path: Path) -> None:
    """Parents, dependencies and providers refer to the new URN."""
    state = _open(tmp_path)
    state.put(_resource(_A))
    state.put(
        _resource(
            _B, parent=_A, dependencies=[_A], propertyDependencies={"k": [_A]}, provider=f"{_A}::1", deletedWith=_A
        )
    )
    state.rename(_A, f"{_A}2")

    assert _A not in json.dumps(state.export_deployment()).replace(f"{_A}2", "")


def test_object_deleted_before_replacement_keeps_its_urn(tmp_path: Path) -> None:
    """The replacement takes the URN and marks nothing else for deletion."""
    state = _open(tmp_path)
    state.put(_resource(_A))
    state.record_deleted(_resource(_A), pending=True)
    assert state.live[_A]["pendingReplacement"]

    state.put(_resource(_A, "2"))

    assert not state.pending_deletes
    assert "pendingReplacement" not in state.live[_A]


@pytest.mark.parametrize("step", ["before-rename", "after-rename"])
def test_interrupted_compaction_loses_nothing(tmp_path: Path, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """A kill between writing the checkpoint and truncating the journal does not change the state."""
    state = _open(tmp_path)
    state.put(_resource(_A))
    state.compact()
    state.put(_resource(_B))
    state.rename(_A, f"{_A}2")
    state.put(_resource(_A, "3"))

    class KilledError(BaseException):
        pass

    def kill(*_: object) -> None:
        raise KilledError

    target = "pathlib.Path.replace" if step == "before-rename" else "stacks.engine.journal.StackJournal.clear"
    with monkeypatch.context() as patched:
        patched.setattr(target, kill)
        with pytest.raises(KilledError):
            state.compact()
    state.close()

    again = _open(tmp_path)
    assert _same(again, state)
    again.put(_resource("urn:pulumi:s::p::t::c"))
    again.close()
    assert _same(_open(tmp_path), again)


def test_open_journal_of_another_checkpoint_is_refused(tmp_path: Path) -> None:
    """A journal is replayed only on the checkpoint it was written for."""
    state = _open(tmp_path)
    state.put(_resource(_A))
    state.compact()
    old = (tmp_path / "s.json").read_bytes()
    state.put(_resource(_B))
    state.compact()
    state.put(_resource(_A, "2"))
    state.close()
    (tmp_path / "s.json").write_bytes(old)

    with pytest.raises(InputInvalid) as caught:
        _open(tmp_path)

    assert caught.value.code == "stack-journal-mismatch"


@pytest.mark.parametrize("text", ["", "{", '{"version": 2}', '{"version": 3, "deployment": {"resources": [{}]}}', "[]"])
def test_open_corrupt_checkpoint_is_named_and_left_alone(tmp_path: Path, text: str) -> None:
    """A corrupt checkpoint is invalid input, and the file is not modified."""
    (tmp_path / "s.json").write_text(text)

    with pytest.raises(InputInvalid) as caught:
        _open(tmp_path)

    assert "s.json" in caught.value.say("en")
    assert (tmp_path / "s.json").read_text() == text


def test_put_secret_is_nowhere_on_disk_in_clear(tmp_path: Path) -> None:
    """Journal and checkpoint contain no secret; the same search does find a non-secret value."""
    state = _open(tmp_path)
    state.record_intent("creating", _resource(_A, "", inputs={"password": mark_secret("canary-1"), "name": "visible"}))
    state.put(_resource(_A, outputs={"deep": [{"x": mark_secret({"y": "canary-2"})}]}))
    journal = (tmp_path / "s.journal").read_text()
    state.compact()
    checkpoint = (tmp_path / "s.json").read_text()

    assert "visible" in journal
    assert "visible" in checkpoint
    assert "canary" not in journal + checkpoint


def test_open_with_secrets_derives_no_key_until_asked(tmp_path: Path) -> None:
    """Resources can be listed with any passphrase, but secrets need the right one."""
    state = _open(tmp_path)
    state.put(_resource(_A, inputs={"password": mark_secret("x")}))
    state.compact()

    listed = StackState.open(tmp_path, "s", SecretsCipher("wrong"))

    assert list(listed.live) == [_A]
    with pytest.raises(InputInvalid):
        listed.secrets.decrypt(listed.live[_A])


def test_salt_is_journaled_before_any_ciphertext(tmp_path: Path) -> None:
    """A journal without a checkpoint can decrypt its own secrets."""
    state = StackState.open(tmp_path, "s", SecretsCipher(PASSPHRASE))
    state.record_intent("creating", _resource(_A, "", inputs={"password": mark_secret("x")}))
    state.close()

    again = StackState.open(tmp_path, "s", SecretsCipher(PASSPHRASE))

    assert again.secrets.decrypt(again.intents[1].resource)["inputs"] == {"password": mark_secret("x")}


def test_full_disk_at_begin_leaves_nothing_pending(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An operation that cannot be journaled does not start; a result that cannot be is kept in memory."""
    state = _open(tmp_path)
    state.put(_resource(_A))

    def full(*_: object) -> int:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as patched:
        patched.setattr(os, "write", full)
        with pytest.raises(OutsideFailed):
            state.record_intent("creating", _resource(_B, ""))
        with pytest.raises(OutsideFailed):
            state.put(_resource(_B))

    assert not state.intents
    state.compact()
    assert set(_open(tmp_path).live) == {_A, _B}


def test_compact_full_disk_keeps_checkpoint_and_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A failed checkpoint keeps the previous one and the journal, and leaves no partial file."""
    state = _open(tmp_path)
    state.put(_resource(_A))

    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as patched:
        patched.setattr(os, "fsync", full)
        with pytest.raises(OutsideFailed):
            state.compact()
    state.close()

    assert sorted(path.name for path in tmp_path.iterdir()) == ["s.journal"]
    assert set(_open(tmp_path).live) == {_A}


def test_export_then_import_gives_the_same_stack(tmp_path: Path) -> None:
    """Pending operations and secrets are preserved too."""
    state = _open(tmp_path)
    state.put(_resource(_ROOT, "", type="pulumi:pulumi:Stack", custom=False, outputs={"p": mark_secret("x")}))
    state.put(_resource(_A, parent=_ROOT))
    state.put(_resource(_A, "2", parent=_ROOT))
    state.record_intent("creating", _resource(_B, "", inputs={"s": mark_secret("y")}))
    exported = state.export_deployment()

    other = _open(tmp_path, "other")
    other.import_deployment(copy.deepcopy(exported))

    again = _open(tmp_path, "other").export_deployment()
    exported["deployment"].pop("manifest"), again["deployment"].pop("manifest")
    assert again == exported
    assert _open(tmp_path, "other").outputs() == {"p": mark_secret("x")}


def test_import_encrypts_plaintext_secrets(tmp_path: Path) -> None:
    """A deployment exported with plaintext secrets is stored encrypted."""
    shown = {SIGNATURE: SECRET, "plaintext": '"canary"'}
    data = {"version": 3, "deployment": {"resources": [_resource(_A, inputs={"p": shown})]}}
    state = _open(tmp_path)

    state.import_deployment(data)

    assert "canary" not in (tmp_path / "s.json").read_text()
    assert state.secrets.decrypt(state.live[_A])["inputs"] == {"p": mark_secret("canary")}


def test_import_deployment_of_another_secrets_provider_is_refused(tmp_path: Path) -> None:
    """Secrets from a key service cannot be decrypted here, so a fix is suggested and nothing is written."""
    resources = [_resource(_A, inputs={"p": [{SIGNATURE: SECRET, "ciphertext": "AAAA"}]})]
    data = {"version": 3, "deployment": {"resources": resources, "secrets_providers": {"type": "cloud", "state": {}}}}

    with pytest.raises(InputInvalid) as caught:
        _open(tmp_path).import_deployment(data)

    assert "--show-secrets" in caught.value.say("en")
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("provider", ["cloud", "service", "passphrase"])
def test_export_with_shown_secrets_is_imported_whatever_its_provider(tmp_path: Path, provider: str) -> None:
    """Pulumi keeps the provider in such an export. Its secrets, pending ones too, get this cloud's passphrase."""
    inputs = {"p": {SIGNATURE: SECRET, "plaintext": '"canary"'}}
    body = {
        "resources": [_resource(_A, inputs=inputs)],
        "pending_operations": [{"type": "creating", "resource": _resource(_B, inputs=inputs)}],
        "secrets_providers": {"type": provider, "state": {"salt": _SALT.replace("v1:", "v1:AAAA", 1)}},
    }

    _open(tmp_path).import_deployment({"version": 3, "deployment": body})

    state = _open(tmp_path)
    assert "canary" not in (tmp_path / "s.json").read_text()
    assert state.secrets.decrypt(state.live[_A])["inputs"] == {"p": mark_secret("canary")}
    assert state.secrets.decrypt(state.intents[1].resource)["inputs"] == {"p": mark_secret("canary")}


def test_deployment_omits_references_to_deleted_resources(tmp_path: Path) -> None:
    """Pulumi refuses a state with dangling dependencies."""
    state = _open(tmp_path)
    state.put(_resource(_B, dependencies=[_A], propertyDependencies={"k": [_A]}, deletedWith=_A))

    (only,) = state.export_deployment()["deployment"]["resources"]

    assert list(iter_dependencies(only)) == []


def test_resource_order_puts_dependencies_first() -> None:
    """Dependencies come before dependants, and a cycle does not hang."""
    resources = [_resource("c", dependencies=["b"]), _resource("b", parent="a"), _resource("a")]
    circle = [_resource("x", dependencies=["y"]), _resource("y", dependencies=["x"])]

    assert [resource["urn"] for resource in sort_by_dependencies(resources)] == ["a", "b", "c"]
    assert len(sort_by_dependencies(circle)) == 2
