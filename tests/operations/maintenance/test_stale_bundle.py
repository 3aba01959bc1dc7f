"""Tests that a bundle which is too old for an image is found before a host is erased."""

import os
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from govcloud.errors import GateRefused
from health.preflight.image_file import BOOT_SIGNATURE, QCOW2
from operations.maintenance import reimage
from operations.maintenance.stale_bundle import explain_stale_bundle
from playbooks.controller.bundle.stanzas import Stanza, index_files
from tests.inventories.recorded import quanzhou

BUILT_AT = 1_700_000_000


@pytest.fixture
def bundle(tmp_path: Path) -> Path:
    needs = "python3.11 (= 3.11.2-6+deb12u8), python3-pip-whl (>= 22.2)"
    venv = Stanza(f"Package: python3.11-venv\nVersion: 3.11.2-6+deb12u8\nDepends: {needs}\nFilename: a.deb\n")
    for name, content in {**index_files([venv], "bookworm", "amd64"), "bundle.json": b"{}"}.items():
        (tmp_path / name).write_bytes(content)
        os.utime(tmp_path / name, (BUILT_AT, BUILT_AT))
    return tmp_path


@pytest.mark.parametrize(("fixes", "is_stale"), [((7,), False), ((8,), False), ((9,), True), ((9, 8), True)])
def test_raw_image_is_judged_by_its_packages(bundle: Path, fixes: tuple[int, ...], *, is_stale: bool) -> None:
    """An image also holds the former copy of dpkg's status file."""
    entry = "Package: python3.11\nEssential: yes\nStatus: install ok installed\nVersion: 3.11.2-6+deb12u{}\n\n"
    status = "".join(map(entry.format, fixes)).encode()
    (image := bundle / "image.raw").write_bytes(bytes(510) + BOOT_SIGNATURE + bytes(4096) + status)

    why = explain_stale_bundle(bundle, "bookworm", image, datetime.now)

    assert ("python3.11-venv needs python3.11" in why.en) if is_stale else why is None


@pytest.mark.parametrize("later_s", [-60, 60])
def test_other_images_are_judged_by_their_age(bundle: Path, later_s: int) -> None:
    made = BUILT_AT + later_s
    (file := bundle / "image.qcow2").write_bytes(QCOW2 + bytes(600))
    os.utime(file, (made, made))

    assert bool(explain_stale_bundle(bundle, "bookworm", file, datetime.now)) is (later_s > 0)
    for absent in (None, bundle / "elsewhere.raw"):
        why = explain_stale_bundle(bundle, "bookworm", absent, lambda: datetime.fromtimestamp(made, UTC))
        assert bool(why) is (later_s > 0)


def test_nothing_is_erased_with_a_stale_bundle(bundle: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    hosts, site = quanzhou(), MagicMock()
    cloud = MagicMock(cloud=hosts.cloud, path=bundle, **{"inventory.registry": hosts})
    site.image.get_image.return_value.created_at = "2026-01-01T00:00:00Z"
    monkeypatch.setattr(reimage, "find_outdated_images", lambda *_: {"quorum-anxi-1": "new"})
    monkeypatch.setattr(reimage, "find_bundle", lambda *_: bundle)
    monkeypatch.setattr(reimage, "_connection", lambda *_: site)

    with pytest.raises(GateRefused) as refused:
        reimage.reimage_hosts(cloud, (), MagicMock(), yes=True)

    assert refused.value.code == "reimage-bundle-stale"
    site.compute.rebuild_server.assert_not_called()
