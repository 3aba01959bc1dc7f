"""Finds or builds the base image (root filesystem) for a Glance image."""

from __future__ import annotations

import os
import subprocess
import threading
from pathlib import Path

from keystoneauth1 import exceptions, loading
from nova import conf

MAX_RECIPE_BYTES = 64 * 1024
"""The maximum size of a base image recipe (a YAML package list stored as a Glance image), in bytes."""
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
        """Return the root filesystem directory for a Glance image, building it if `lab up` has not.

        Raises BaseImageUnavailable if the image is not a base image recipe (a YAML package list).
        """
        with self._lock:
            if image not in self._known:
                self._known[image] = build_base_image(download_recipe(image))
            return self._known[image]


def download_recipe(image: str) -> bytes:
    """Download a Glance image that should be a base image recipe (a YAML package list).

    Reading stops one byte past the maximum size of a recipe, so a real disk image is never downloaded in full.
    """
    if not image:
        raise BaseImageUnavailable("the server has no image, and the lab does not support booting from a volume")
    auth = loading.load_auth_from_conf_options(conf.CONF, "service_user")
    session = loading.load_session_from_conf_options(conf.CONF, "service_user", auth=auth)
    where = {"service_type": "image", "interface": "public", "region_name": conf.CONF.glance.region_name}
    try:
        with session.get(
            f"/v2/images/{image}/file", endpoint_filter=where, stream=True, timeout=DOWNLOAD_TIMEOUT_S
        ) as answer:
            return answer.raw.read(MAX_RECIPE_BYTES + 1)
    except (exceptions.ClientException, OSError) as error:
        raise BaseImageUnavailable(f"cannot download the image from Glance: {error}") from error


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
