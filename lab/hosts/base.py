"""Builds the base image (root filesystem) of lab hosts, once per recipe, and caches it by content hash."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from govcloud.errors import GovcloudError, InputInvalid
from govcloud.text import Text
from lab.commands import run_command
from lab.hosts import image_setup, qemu_image
from lab.hosts.recipe import BaseImageRecipe, parse_recipe
from lab.locks import file_lock
from lab.processes import is_alive
from topology.model.releases import RELEASES

BUILD_TIMEOUT_S = 1200.0
MAX_RECIPE_BYTES = 64 * 1024
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
# The build dies with this process and has its own mount and PID namespaces, so it leaves no processes or mounts behind.
ISOLATED_BUILD_PREFIX = ("setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child=KILL")


def base_image_path(cache: Path, text: str) -> Path:
    """Return the cache directory of a recipe's base image; it changes with the recipe and with the setup code."""
    setup = qemu_image.__file__ if parse_recipe(text).has_kernel else image_setup.__file__
    digest = hashlib.sha256(Path(setup).read_bytes() + text.encode())
    return cache / f"base-{digest.hexdigest()[:12]}"


def ensure_base_image(cache: Path, text: str) -> Path:
    """Return the base image's directory, building it if needed; it holds `user`, and `root` or a boot disk.

    Raises InputInvalid if the text is not a recipe, OutsideFailed if the build fails.
    """
    recipe = parse_recipe(text)
    base = base_image_path(cache, text)
    if base.exists():
        return base
    cache.mkdir(parents=True, exist_ok=True)
    with file_lock(cache / f"{base.name}.lock", seconds=BUILD_TIMEOUT_S):
        if not base.exists():
            _remove_stale_drafts(base)
            draft = base.with_name(f"{base.name}.draft-{os.getpid()}")
            _build(recipe, draft)
            draft.rename(base)
    return base


def _remove_stale_drafts(base: Path) -> None:
    """Remove the unfinished base image directories left behind by builds that were killed."""
    for left in base.parent.glob(f"{base.name}.draft-*"):
        if not is_alive(int(left.name.rpartition("-")[2])):
            run_command("rm", "-rf", "--one-file-system", left, seconds=120)


def _build(recipe: BaseImageRecipe, draft: Path) -> None:
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(mode=0o755)
    bootstrap_rootfs(recipe, draft / "root")
    if recipe.has_kernel:
        qemu_image.build_boot_disk(draft)
    else:
        image_setup.set_up_image(draft / "root", recipe.user)
    (draft / "user").write_text(recipe.user)


def bootstrap_rootfs(recipe: BaseImageRecipe, root: Path, seconds: float = BUILD_TIMEOUT_S) -> None:
    """Install the recipe's packages into a new directory with mmdebstrap, without starting their services."""
    variant_options = (f"--variant={recipe.variant}", f"--architectures={recipe.architecture}")
    apt = [f"--aptopt={option}" for option in image_setup.APT_OPTIONS]
    # Without force-unsafe-io, dpkg would fsync every file.
    dpkg = ["--dpkgopt=force-unsafe-io", *(f"--dpkgopt=path-exclude={path}" for path in image_setup.EXCLUDED_PATHS)]
    run_command(
        *(
            *ISOLATED_BUILD_PREFIX,
            "mmdebstrap",
            "--quiet",
            "--mode=root",
            "--format=directory",
            *variant_options,
            *apt,
            *dpkg,
        ),
        *(f"--include={','.join(recipe.packages)}", recipe.suite, str(root), *_apt_sources(recipe)),
        seconds=seconds,
    )
    run_command("sync", "--file-system", root, seconds=seconds)


def _apt_sources(recipe: BaseImageRecipe) -> list[str]:
    """Return this machine's APT sources for the release; with none, mmdebstrap uses its default mirror."""
    index_targets = run_command(
        "apt-get", "indextargets", "--format", "$(SITE) $(RELEASE) $(COMPONENT)", "Created-By: Packages"
    )
    return list(source_lines(index_targets, recipe))


def source_lines(index_targets: str, recipe: BaseImageRecipe) -> Iterator[str]:
    """Yield a sources.list line for each APT index target ("site release component") of the recipe's release.

    A machine that runs another release gets it from the same mirrors.
    """
    releases = {recipe.suite, f"{recipe.suite}-updates", f"{recipe.suite}-security"}
    if recipe.suite not in index_targets.split():
        index_targets = re.sub(rf"(?<= )({'|'.join(RELEASES)})\b", recipe.suite, index_targets)
    signed = f"[signed-by={KEYRING}] " if KEYRING.exists() else ""
    for site, release, component in dict.fromkeys(tuple(line.split()) for line in index_targets.splitlines() if line):
        if release in releases and component in recipe.components:
            yield f"deb {signed}{site} {release} {component}"


def main() -> int:
    """Build the base image for the recipe on stdin and print its directory; argv[1] is the cache directory."""
    try:
        data = sys.stdin.buffer.read(MAX_RECIPE_BYTES + 1)
        if len(data) > MAX_RECIPE_BYTES:
            raise InputInvalid(
                Text("the image is too large to be a base image recipe", "该镜像过大，不是基础镜像配方"),
                code="lab-recipe-invalid",
                where="image",
            )
        print(ensure_base_image(Path(sys.argv[1]), data.decode(errors="replace")))
    except GovcloudError as error:
        print(error.say("en"), file=sys.stderr)
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
