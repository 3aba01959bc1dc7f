"""Finds or builds the base image for a Glance image: a root filesystem, or a boot disk."""

from __future__ import annotations

import itertools
import os
import subprocess
import threading
from collections.abc import Iterable
from pathlib import Path

from keystoneauth1 import exceptions, loading
from nova import conf

from lab.hosts.disk_copies import unpack_image
from lab.hosts.qemu_image import DISK_NAME

MAX_RECIPE_BYTES = 64 * 1024
"""The maximum size of a base image recipe (a YAML package list stored as a Glance image), in bytes."""
QCOW2_MAGIC, BOOT_SIGNATURE = b"QFI\xfb", b"\x55\xaa"
DOWNLOAD_TIMEOUT_S, BUILD_TIMEOUT_S = 30, 1500
MACHINE_NETNS = os.open("/proc/self/ns/net", os.O_RDONLY)
"""The lab machine's network namespace, opened before joining a site, because a site cannot reach Debian's mirrors."""


class BaseImageUnavailable(Exception):
    """No base image can be built for the Glance image; the message gives the reason."""


class BaseImageCache:
    """A cache of base image directories by Glance image ID; images are immutable, so each is downloaded once."""

    def __init__(self) -> None:
        self._known: dict[str, Path] = {}
        self._lock = threading.Lock()

    def find(self, image: str) -> Path:
        """Return the base image's directory for a Glance image, building it if `lab up` has not.

        Raises BaseImageUnavailable if the image is neither a recipe (a YAML package list) nor a bootable disk.
        """
        with self._lock:
            if image not in self._known:
                self._known[image] = fetch_base_image(image)
            return self._known[image]


def fetch_base_image(image: str) -> Path:
    """Download a Glance image, and return the directory of its disk or of the base image that its recipe describes."""
    auth = loading.load_auth_from_conf_options(conf.CONF, "service_user")
    session = loading.load_session_from_conf_options(conf.CONF, "service_user", auth=auth)
    where = {"service_type": "image", "interface": "public", "region_name": conf.CONF.glance.region_name}
    try:
        with session.get(
            f"/v2/images/{image}/file", endpoint_filter=where, stream=True, timeout=DOWNLOAD_TIMEOUT_S
        ) as answer:
            head = answer.raw.read(MAX_RECIPE_BYTES + 1)
            is_qcow2 = head.startswith(QCOW2_MAGIC)
            if is_qcow2 or head[510:512] == BOOT_SIGNATURE:
                chunks = itertools.chain([head], iter(lambda: answer.raw.read(1 << 20), b""))
                return store_disk(image, chunks, "qcow2" if is_qcow2 else "raw")
    except (exceptions.ClientException, OSError) as error:
        raise BaseImageUnavailable(f"cannot download the image from Glance: {error}") from error
    return build_base_image(head)


def store_disk(image: str, chunks: Iterable[bytes], disk_format: str) -> Path:
    """Store a disk image in the site's directory. It is written only once, because root disks are overlays of it."""
    folder = Path(conf.CONF.govlab.folder).with_name("boot-disks") / image
    if not (folder / DISK_NAME).exists():
        folder.mkdir(parents=True, exist_ok=True)
        unpack_image(chunks, disk_format, folder / "draft")
        (folder / "draft").replace(folder / DISK_NAME)
    return folder


def build_base_image(recipe: bytes) -> Path:
    """Build the recipe's base image and return its directory; the builder runs in govcloud's own Python."""
    options = conf.CONF.govlab
    environ = {key: value for key, value in os.environ.items() if key != "PYTHONPATH"}
    done = subprocess.run(
        ["nsenter", f"--net=/proc/self/fd/{MACHINE_NETNS}", options.python, "-m", "lab.hosts.base", options.cache],
        pass_fds=[MACHINE_NETNS],
        input=recipe,
        capture_output=True,
        timeout=BUILD_TIMEOUT_S,
        check=False,
        env=environ,
    )
    if done.returncode:
        raise BaseImageUnavailable(done.stderr.decode(errors="replace").strip()[-600:])
    return Path(done.stdout.decode().strip())
