"""What the host decides from images that are already loaded. The lab's tests load real ones."""

import json
import os
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.applications.containers.images import DESCRIPTION, ImageStores, LoadedImage
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import HostPaths, Need, Settings
from tests.playbooks.host.applications.hosts import build_settings

UPLOADS = Need("uploads", "folder")


def declare(checksum: str = "a", **containers: dict[str, Any]) -> Settings:
    common = {"image": {"file": "a.tar", "sha256": checksum * 64}, "volumes": {"/data": "uploads"}}
    return build_settings(program={"containers": {name: common | one for name, one in containers.items()}})


def load(root: Path, settings: Settings, user: str = "") -> ImageStores:
    """Store an image that declares /data, and whose upper layer adds the user `web`."""
    images = ImageStores(settings, HostPaths(root))
    store = images.locate(settings.program.containers["web"])
    for layer, accounts in (("upper", "web:x:33:33::/:\n"), ("lower", "web:x:7:7::/:\n")):
        (store / layer / "etc").mkdir(parents=True)
        (store / layer / "etc/passwd").write_text(accounts)
    (store / "lower/data").mkdir()
    (store / DESCRIPTION).write_text(json.dumps(asdict(LoadedImage("id", user, ["/data"], ["upper", "lower"]))))
    return images


@pytest.mark.parametrize(
    ("in_image", "declared", "owner"), [("web", None, 33), ("web", "1000:5", 1000), ("12:1", None, 12)]
)
def test_a_folder_belongs_to_the_container_s_user(tmp_path: Path, in_image: str, declared: str, owner: int) -> None:
    images = load(tmp_path, declare(web={"user": declared}, helper={"user": "root"}), in_image)

    assert images.find_folder_owner(UPLOADS) == owner
    assert images.find_folder_owner(Need("uploads", "folder", owner=5)) == 5
    assert images.find_folder_owner(Need("unused", "folder")) is None


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_root_container_s_folder_belongs_to_the_owner_of_its_path(tmp_path: Path) -> None:
    images = load(tmp_path, settings := declare(web={}))
    os.chown(images.locate(settings.program.containers["web"]) / "lower/data", 999, 999)

    assert images.find_folder_owner(UPLOADS) == 999


@pytest.mark.parametrize(
    ("containers", "message"),
    [
        ({"web": {"volumes": {"/data/files": "uploads"}}}, "keeps data in /data"),
        ({"web": {"user": "nobody"}}, "has no user nobody"),
        ({"web": {"user": "1"}, "worker": {"user": "2"}}, r"different users: \[1, 2\]"),
    ],
)
def test_staging_refuses_what_would_lose_or_hide_files(tmp_path: Path, containers: dict, message: str) -> None:
    with pytest.raises(InstallFailed, match=message):
        load(tmp_path, declare(**containers)).stage()


def test_only_unused_images_are_removed(tmp_path: Path) -> None:
    running, refused, new = (load(tmp_path, declare(checksum, web={})) for checksum in "abc")

    new.remove_unused(declare("a", web={}))
    assert [one.is_complete() for one in (running, refused, new)] == [True, False, True]
    new.remove_unused()
    assert len(list((HostPaths(tmp_path).state / "images").iterdir())) == 1
    assert new.is_complete()
