import gzip
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from tests.topology.image_archives import build_image_files, pack_files
from topology.derived.image_archives import ArchivedImage, read_image_archive, select_image

WEB = {
    "User": "33",
    "Entrypoint": ["/start"],
    "Cmd": ["serve"],
    "Volumes": {"/data/": {}},
    "ExposedPorts": {"80/tcp": {}, "53/udp": {}},
}
IMAGES = {"docker.io/vendor/web:1": WEB, "worker:latest": {"Cmd": None}}
LAYOUTS = pytest.mark.parametrize("layout", ["docker", "oci"])


def read(folder: Path, content: bytes) -> tuple[ArchivedImage, ...]:
    (path := folder / "app.tar").write_bytes(content)
    return read_image_archive(path)


@LAYOUTS
@pytest.mark.parametrize("is_compressed", [False, True])
def test_the_named_image_is_found_with_its_defaults(tmp_path: Path, layout: str, *, is_compressed: bool) -> None:
    content = pack_files(build_image_files(IMAGES, layout))
    images = read(tmp_path, gzip.compress(content) if is_compressed else content)
    assert select_image(images, "vendor/web:1", "amd64", "") == ArchivedImage(
        ("docker.io/vendor/web:1",), "linux", "amd64", "33", ("/start",), ("serve",), ("/data",), (80,)
    )
    assert select_image(images, "docker.io/library/worker", "amd64", "").command == ()


@LAYOUTS
def test_an_archive_that_is_cut_anywhere_is_refused(tmp_path: Path, layout: str) -> None:
    content = pack_files(dict(reversed(build_image_files(IMAGES, layout).items())))
    packed = gzip.compress(content)
    cuts = [content[:end] for end in range(0, len(content.rstrip(b"\0")), 256)] + [packed[:-1], packed[:100]]
    for cut in cuts:
        with pytest.raises(InputInvalid) as raised:
            read(tmp_path, cut)
        assert raised.value.code == "container-archive-invalid"


@pytest.mark.parametrize("files", [{"etc/passwd": b"root"}, {"manifest.json": b"[1]"}, {"index.json": b"{"}])
def test_another_kind_of_archive_is_refused(tmp_path: Path, files: dict[str, bytes]) -> None:
    with pytest.raises(InputInvalid, match=r"the image archive app\.tar has"):
        read(tmp_path, pack_files(files))


@pytest.mark.parametrize(
    ("name", "architecture", "message"),
    [
        (None, "amd64", "several images: docker.io/vendor/web:1, worker:latest"),
        ("vendor/web:2", "amd64", "no single image vendor/web:2"),
        ("worker", "arm64", "is for linux/amd64, but the hosts are linux/arm64"),
    ],
)
def test_no_image_is_guessed(tmp_path: Path, name: str | None, architecture: str, message: str) -> None:
    images = read(tmp_path, pack_files(build_image_files(IMAGES)))
    with pytest.raises(InputInvalid, match=message):
        select_image(images, name, architecture, "")
