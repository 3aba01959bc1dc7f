"""A state backend and sync records that release f3564a6 wrote (format 1) open whole.

That release's code made the archive, with three replicas. Li wrote `east`, Chen synced, Li ran 22 more commands, and
Wang wrote `west`. Li then changed `east` while changle was unreachable, and Wang wrote `unshared` without a command.
"""

import json
import shutil
import subprocess
import zlib
from base64 import b64decode
from pathlib import Path
from unittest.mock import patch

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from stacks.engine.secrets import SecretsCipher
from stacks.store import replica
from stacks.store.version import encode_version
from tests.stacks.store.operators import CLOUD, Operator

ARCHIVE = Path(__file__).parents[2] / "golden" / "f3564a6" / "shared-state.tar.xz"
SHARED = {"east": "three", "west": "two"}


@pytest.fixture
def replicas(tmp_path: Path) -> list[Path]:
    subprocess.run(["tar", "-xf", ARCHIVE, "-C", tmp_path], check=True, timeout=60)
    return [tmp_path / site for site in ("donghai", "anxi", "changle")]


def open_machine(name: str, replicas: list[Path]) -> Operator:
    return Operator(replicas[0].with_name(name), {}).using(*replicas)


def test_every_machine_of_the_old_release_continues(replicas: list[Path]) -> None:
    """That includes one that is behind with a local change, one that is behind all retained versions, and a new one."""
    li, wang, chen, zhao = (open_machine(name, replicas) for name in ("li", "wang", "chen", "zhao"))

    assert [zhao.work(), zhao.states()] == ["", SHARED]
    assert [wang.work(), li.work(), zhao.work()] == ["", "", ""]
    assert "replaced" in chen.work()
    alone = open_machine("sun", replicas[2:])
    alone.work()

    for operator in (li, wang, chen, zhao, alone):
        assert operator.states() == {**SHARED, "unshared": "four"}


def test_old_sync_record_refuses_an_empty_or_different_backend(replicas: list[Path], tmp_path: Path) -> None:
    """The record names no identity, but its content ids match only the right backend's key."""
    (tmp_path / "other").mkdir()
    li = open_machine("li", [tmp_path / "other"])
    assert li.plan().startswith("backend-state-missing")

    stranger = open_machine("stranger", [tmp_path / "other"])
    stranger.folder.mkdir(parents=True)
    shutil.copy(li.folder / "salt", stranger.folder)
    stranger.work(east="of a stranger")

    assert li.plan().startswith("backend-identity-changed")
    assert li.states() == SHARED


def test_old_sync_record_refuses_a_backend_that_lacks_its_changes(replicas: list[Path]) -> None:
    """The replica that missed Li's last command gets a higher counter from Wang, and still does not win."""
    li, wang = (open_machine(name, replicas[2:]) for name in ("li", "wang"))
    assert {wang.work() for _ in range(3)} == {""}

    assert li.work().startswith("backend-diverged")
    assert li.sync("local") == ""
    assert li.states() == {**SHARED, "unshared": "four"}


def test_old_release_can_parse_a_new_version(replicas: list[Path]) -> None:
    """It decompresses one zlib stream, and accepts exactly these fields."""
    li = open_machine("li", replicas)
    li.work(east="five")
    newest = max((replicas[0] / "versions" / CLOUD).iterdir())
    key = json.loads((replicas[0] / "keys" / CLOUD).read_bytes())
    secret = b64decode(SecretsCipher("of all", key["salt"]).decrypt(key["key"])["value"])
    stored, name = newest.read_bytes(), str(newest.relative_to(replicas[0]))

    fields = json.loads(zlib.decompress(AESGCM(secret[:32]).decrypt(stored[:12], stored[12:], name.encode())))

    assert set(fields) == {"number", "files", "holder", "turn", "seat"}


def test_version_without_ancestry_is_applied_with_a_backup(replicas: list[Path]) -> None:
    """An old release may write between two new ones. Its version cannot be verified, so replaced files are saved."""
    li, zhao = (open_machine(name, replicas) for name in ("li", "zhao"))
    li.work(east="five")
    with patch.object(replica, "encode_version", lambda version: encode_version(version)[:1]):
        zhao.work(east="six")

    assert li.work() == ""
    assert (li.state("east"), li.backups()) == ("six", ["five"])
