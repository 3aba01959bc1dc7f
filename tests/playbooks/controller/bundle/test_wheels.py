"""Reusing the wheels of other bundles."""

import hashlib
from pathlib import Path

import pytest

from playbooks.controller.bundle.locks import Pin, format_requirements
from playbooks.controller.bundle.wheels import find_reusable_wheels


def pin(name: str, content: bytes, version: str = "1") -> Pin:
    return Pin(name, version, frozenset({hashlib.sha256(content).hexdigest()}))


WANTED = {"ready": pin("ready", b"ready"), "self-made": pin("self-made", b"source archive")}


@pytest.fixture
def bundle(tmp_path: Path) -> Path:
    """Return a bundle with one downloaded wheel and one that was built from source."""
    files = {
        "bundle.json": '{"suite": "bookworm"}',
        "wheels/ready-1-py3-none-any.whl": "ready",
        "wheels/self_made-1-py3-none-any.whl": "built",
        "requirements/role.txt": format_requirements([pin("ready", b"ready"), pin("self-made", b"built")]),
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path


def list_reusable(bundle: Path, wanted: dict[str, Pin] = WANTED, suite: str = "bookworm") -> set[str]:
    return {name for name, _ in find_reusable_wheels(bundle, suite, "amd64", wanted, {"self-made"})}


def test_wheels_are_reused_only_for_the_same_release_and_version(bundle: Path) -> None:
    """Another release has another Python, whose wheels the lock file lists too."""
    newer = {name: pin(name, b"newer", "2") for name in WANTED}

    assert list_reusable(bundle) == set(WANTED)
    assert list_reusable(bundle, suite="trixie") == set()
    assert list_reusable(bundle, newer) == set()


def test_damaged_wheels_are_not_reused(bundle: Path) -> None:
    """A built wheel is checked against the hash that its bundle recorded."""
    for path in bundle.glob("wheels/*"):
        path.write_text("damaged")
    assert list_reusable(bundle) == set()


def test_wheels_of_another_architecture_are_not_reused(bundle: Path) -> None:
    """The lock file has their hashes too. A bundle that names no architecture is for amd64."""
    assert find_reusable_wheels(bundle, "bookworm", "amd64", WANTED, ())
    assert not find_reusable_wheels(bundle, "bookworm", "arm64", WANTED, ())
