from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from playbooks.controller.bundle.artifacts import fetch_artifact
from playbooks.controller.bundle.images import require_usable_images
from playbooks.controller.bundle.recipe import read_bundle_recipe
from tests.topology.application_town import write_town
from tests.topology.image_archives import build_image_files, pack_files
from topology.load import load_cloud

IMAGES = {"app:1": {"Volumes": {"/data/files": {}, "/cache": {}}}}
ARCHIVE = pack_files(build_image_files(IMAGES))
VOLUMES = {"/data": "uploads", "/cache": "scratch"}


def bundle_image(folder: Path, archive: bytes, volumes: dict[str, Any]) -> tuple[str, ...]:
    """Bundle a container's image, and return the Debian packages of its program."""
    (folder / "app.tar").write_bytes(archive)
    (folder / "artifacts").mkdir()
    web = {"image": {"file": "app.tar", "sha256": sha256(archive).hexdigest()}, "volumes": volumes}
    recipe = read_bundle_recipe(load_cloud(write_town(folder, {"notes.program": {"containers": {"web": web}}})), folder)
    for artifact in recipe.artifacts:
        fetch_artifact(artifact, folder / artifact.bundle_path, lambda _: None)
    require_usable_images(recipe.artifacts, folder, recipe.architecture)
    return recipe.programs[0].names


def test_an_image_is_bundled_with_its_runtime(tmp_path: Path) -> None:
    assert {"podman", "crun"} <= set(bundle_image(tmp_path, ARCHIVE, VOLUMES))
    assert [path.read_bytes() for path in (tmp_path / "artifacts").iterdir()] == [ARCHIVE]


@pytest.mark.parametrize(
    ("archive", "volumes", "message"),
    [
        (ARCHIVE[:2000], VOLUMES, "image: the image archive app.tar is truncated"),
        (pack_files(build_image_files(IMAGES, "oci", "arm64")), VOLUMES, "image: the image is for linux/arm64"),
        (
            ARCHIVE,
            {"/data/files/a": "uploads", "/cache": "scratch"},
            "volumes: health-notes: the image keeps data in /data/files,",
        ),
    ],
    ids=["truncated", "platform", "volume"],
)
def test_an_unusable_image_is_refused_at_its_key(tmp_path: Path, archive: bytes, volumes: dict, message: str) -> None:
    with pytest.raises(InputInvalid) as raised:
        bundle_image(tmp_path, archive, volumes)

    assert f"notes.program.containers.web.{message}" in raised.value.say("en")
