"""Builds the base image (root filesystem) of lab hosts, once per recipe, and caches it by content hash."""

from __future__ import annotations

import hashlib
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from govcloud.errors import GovcloudError, InputInvalid
from govcloud.text import Text
from lab.commands import run
from lab.hosts import finish
from lab.hosts.recipe import Recipe, parse
from lab.locks import locked
from lab.processes import alive

BUILD_S = 1200.0
LARGEST = 64 * 1024
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
# The build dies with this process and has its own mount and PID namespaces, so it leaves no processes or mounts behind.
WITH_US = ("setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child=KILL")


def base_path(cache: Path, text: str) -> Path:
    """Return the cache directory of a recipe's base image; it changes with the recipe and with the setup code."""
    whole = hashlib.sha256(Path(finish.__file__).read_bytes() + text.encode())
    return cache / f"base-{whole.hexdigest()[:12]}"


def make_base(cache: Path, text: str) -> Path:
    """Return the base image's directory, building it if needed; it holds the filesystem `root` and the file `user`.

    Raises InputInvalid if the text is not a recipe, OutsideFailed if the build fails.
    """
    recipe = parse(text)
    base = base_path(cache, text)
    if base.exists():
        return base
    cache.mkdir(parents=True, exist_ok=True)
    with locked(cache / f"{base.name}.lock", seconds=BUILD_S):
        if not base.exists():
            _sweep(base)
            draft = base.with_name(f"{base.name}.draft-{os.getpid()}")
            _build(recipe, draft)
            draft.rename(base)
    return base


def _sweep(base: Path) -> None:
    """Remove the drafts left behind by builds that were killed."""
    for left in base.parent.glob(f"{base.name}.draft-*"):
        if not alive(int(left.name.rpartition("-")[2])):
            run("rm", "-rf", "--one-file-system", left, seconds=120)


def _build(recipe: Recipe, draft: Path) -> None:
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(mode=0o755)
    unpack(recipe, draft / "root")
    finish.finish(draft / "root", recipe.user)
    (draft / "user").write_text(recipe.user)


def unpack(recipe: Recipe, root: Path, seconds: float = BUILD_S) -> None:
    """Install the recipe's packages into a new directory with mmdebstrap, without starting their services."""
    shaped = (f"--variant={recipe.variant}", f"--architectures={recipe.architecture}")
    apt = [f"--aptopt={option}" for option in finish.APT]
    # Without force-unsafe-io, dpkg would fsync every file.
    dpkg = ["--dpkgopt=force-unsafe-io", *(f"--dpkgopt=path-exclude={path}" for path in finish.LEFT_OUT)]
    run(
        *(*WITH_US, "mmdebstrap", "--quiet", "--mode=root", "--format=directory", *shaped, *apt, *dpkg),
        *(f"--include={','.join(recipe.packages)}", recipe.suite, str(root), *_sources(recipe)),
        seconds=seconds,
    )
    run("sync", "--file-system", root, seconds=seconds)


def _sources(recipe: Recipe) -> list[str]:
    """Return this machine's APT sources for the release; with none, mmdebstrap uses its default mirror."""
    told = run("apt-get", "indextargets", "--format", "$(SITE) $(RELEASE) $(COMPONENT)", "Created-By: Packages")
    return list(source_lines(told, recipe))


def source_lines(told: str, recipe: Recipe) -> Iterator[str]:
    """Yield a sources.list line for each APT index target ("site release component") of the recipe's release."""
    releases = {recipe.suite, f"{recipe.suite}-updates", f"{recipe.suite}-security"}
    signed = f"[signed-by={KEYRING}] " if KEYRING.exists() else ""
    for site, release, component in dict.fromkeys(tuple(line.split()) for line in told.splitlines() if line):
        if release in releases and component in recipe.components:
            yield f"deb {signed}{site} {release} {component}"


def main() -> int:
    """Build the base image for the recipe on stdin and print its directory; argv[1] is the cache directory."""
    try:
        data = sys.stdin.buffer.read(LARGEST + 1)
        if len(data) > LARGEST:
            raise InputInvalid(
                Text("the image is too large to be a base image recipe", "该镜像过大，不是基础镜像配方"),
                code="lab-recipe-invalid",
                where="image",
            )
        print(make_base(Path(sys.argv[1]), data.decode(errors="replace")))
    except GovcloudError as error:
        print(error.say("en"), file=sys.stderr)
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
