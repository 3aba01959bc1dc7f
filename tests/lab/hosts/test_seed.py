"""The files written into a host before its first boot."""

import base64
import json
import stat
from dataclasses import replace
from pathlib import Path

import pytest

from lab.hosts.seed import CLOUD_INIT_DISABLED, NOCLOUD_SEED_DIR, seed_host
from tests.lab.hosts.test_spec import SPEC


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A root filesystem with the places that the base has."""
    for folder in ("etc/cloud", "home/debian", "var/lib/cloud"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "etc/resolv.conf").symlink_to("/run/elsewhere")
    return tmp_path


def test_seed_sets_hostname_identity_and_nameservers(root: Path) -> None:
    """A symlink in the base image is replaced, not followed."""
    seed_host(root, SPEC, "debian")

    assert (root / "etc/hostname").read_text() == "db-1\n"
    assert (root / "etc/machine-id").read_text() == "0a0b0c0d111122223333444444444444\n"
    assert (root / "etc/resolv.conf").read_text() == "nameserver 10.64.0.66\n"
    assert not (root / "etc/resolv.conf").is_symlink()


def test_seed_installs_the_key_with_private_permissions(root: Path) -> None:
    """The key belongs to the user and has the modes that sshd requires."""
    seed_host(root, SPEC, "debian")
    keys = root / "home/debian/.ssh/authorized_keys"

    assert keys.read_text() == "ssh-ed25519 AAAA me\n"
    assert stat.S_IMODE(keys.stat().st_mode) == 0o600
    assert stat.S_IMODE(keys.parent.stat().st_mode) == 0o700


def test_seed_without_key_authorizes_nobody(root: Path) -> None:
    """A server without a key pair has no authorized key."""
    seed_host(root, replace(SPEC, key=None), "debian")

    assert not (root / "home/debian/.ssh").exists()


def test_seed_runs_cloud_init_only_for_user_data(root: Path) -> None:
    """Skipping cloud-init saves four Python starts."""
    seed_host(root, SPEC, "debian")

    assert (root / CLOUD_INIT_DISABLED).exists()
    assert not (root / NOCLOUD_SEED_DIR).exists()


def test_seed_hands_user_data_to_cloud_init_unchanged(root: Path) -> None:
    """Arbitrary bytes are preserved, and other users cannot read them."""
    data = b"#cloud-config\n\xff"
    seed_host(root, replace(SPEC, user_data=base64.b64encode(data).decode()), "debian")
    told = json.loads((root / NOCLOUD_SEED_DIR / "meta-data").read_text())

    assert not (root / CLOUD_INIT_DISABLED).exists()
    assert (root / NOCLOUD_SEED_DIR / "user-data").read_bytes() == data
    assert stat.S_IMODE((root / NOCLOUD_SEED_DIR / "user-data").stat().st_mode) == 0o600
    assert told == {
        "tier": "high",
        "instance-id": SPEC.uuid,
        "local-hostname": "db-1",
        "public-keys": ["ssh-ed25519 AAAA me"],
    }
