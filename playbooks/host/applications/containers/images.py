"""Loads container images from the bundle, and deletes those that are no longer used.

Each image has its own read-only store, which gets its name only when it is complete and on disk. A full disk or a power
loss therefore leaves no damaged layer that a later load would reuse.
"""

from __future__ import annotations

import gzip
import json
import os
import posixpath
import shutil
import zlib
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path, PurePosixPath
from typing import Any

from playbooks.host.applications.artifacts import flush_file_system
from playbooks.host.applications.processes import ENVIRONMENT, run_limited, run_tool
from playbooks.host.applications.reporting import InstallFailed, report_progress, summarize_output
from playbooks.host.applications.settings import CA_FILE, Container, HostPaths, Need, Settings, compute_digest
from playbooks.host.download import DownloadFailed, download_artifact

DESCRIPTION = "image.json"
RESERVE_BYTES = 256 << 20
"""The free space that a load leaves for the running program."""
LOAD_TIMEOUT_S = 3600
CHUNK_BYTES = 32 << 20
WITH_OWN_TMP = ("unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /var/tmp; exec "$@"')
"""Podman 4 ignores TMPDIR for an OCI archive, and would leave its files in /var/tmp when it is killed."""


@dataclass(frozen=True)
class LoadedImage:
    """An image on this host. `layers` are folders in its store, the topmost first."""

    id: str
    user: str
    volumes: list[str]
    layers: list[str]


class ImageStores:
    """The images of an application's containers on this host."""

    def __init__(self, settings: Settings, paths: HostPaths) -> None:
        self._settings, self._paths, self._containers = settings, paths, settings.program.containers
        self._folder = paths.state / "images"

    def locate(self, container: Container) -> Path:
        return self._folder / compute_digest(container.sha256, container.image_name)

    def read(self, container: Container) -> LoadedImage:
        return LoadedImage(**json.loads((self.locate(container) / DESCRIPTION).read_bytes()))

    def is_complete(self) -> bool:
        return all(self.locate(container).exists() for container in self._containers.values())

    def stage(self) -> None:
        """Load the missing images without touching the program. Raises InstallFailed if one cannot be used."""
        for name, container in self._containers.items():
            if not self.locate(container).exists():
                self._load(name, container)
            for path in map(PurePosixPath, self.read(container).volumes):
                if not any(map(path.is_relative_to, container.volumes)):
                    message = f"The image of the container {name} keeps data in {path}, which is not under `volumes`."
                    raise InstallFailed("volume", message)
        for need in self._settings.list_needs("folder"):
            self.find_folder_owner(need)

    def remove_unused(self, *others: Settings) -> None:
        """Delete the images that neither these settings nor the `others` use."""
        used = {self.locate(one) for each in (self._settings, *others) for one in each.program.containers.values()}
        for store in sorted(set(self._folder.glob("*")) - used):
            # The remains of an interrupted deletion must not count as an image.
            shutil.rmtree(store.rename(self._folder / f"unused-{os.urandom(4).hex()}"))

    def find_folder_owner(self, need: Need) -> int | None:
        """Return the numeric user that must own a folder, or None if no container uses it. Raises InstallFailed."""
        uses = [
            (name, container, target)
            for name, container in self._containers.items()
            for target, source in container.volumes.items()
            if source == need.key
        ]
        if need.owner is not None or not uses:
            return need.owner
        users = {self._find_user(name, container) for name, container, _ in uses} - {0}
        # An entrypoint that starts as root usually changes to the user that owns the volume's path in the image.
        places = (next(self._list_versions(container, target), None) for _, container, target in uses)
        owners = users or {place.stat().st_uid for place in places if place} - {0}
        if len(owners) > 1:
            message = f"The containers use the folder {need.key} as different users: {sorted(owners)}."
            raise InstallFailed("volume", f"{message} Give them the same `user`, or set the folder's `owner`.")
        return min(owners, default=0)

    def _find_user(self, name: str, container: Container) -> int:
        user = (container.user or self.read(container).user).partition(":")[0]
        if user in {"", "root"} or user.isdecimal():
            return int(user) if user.isdecimal() else 0
        accounts = next(self._list_versions(container, "/etc/passwd"), None)
        for line in accounts.read_text(errors="replace").splitlines() if accounts and accounts.is_file() else ():
            if (fields := line.split(":"))[0] == user and len(fields) > 2 and fields[2].isdecimal():
                return int(fields[2])
        raise InstallFailed("image", f"The image of the container {name} has no user {user}.")

    def _list_versions(self, container: Container, path: str) -> Iterator[Path]:
        """Yield a path in each layer that has it. Symbolic links are skipped, because they would lead to the host."""
        places = (self.locate(container).resolve() / layer / path[1:] for layer in self.read(container).layers)
        return (place for place in places if os.path.realpath(place) == str(place) and place.exists())

    def _load(self, name: str, container: Container) -> None:
        work, shown = self._folder / "loading", set[float]()
        archive, store = work / "archive", work / "store"
        podman = ["podman", f"--root={store}", f"--runroot={work}/run", f"--tmpdir={work}/engine"]
        podman += ["--storage-driver=overlay", "--storage-opt=overlay.skip_mount_home=true"]

        def require_space(progress: str) -> None:
            if shutil.disk_usage(work).free < RESERVE_BYTES:
                raise InstallFailed(
                    "disk",
                    f"The disk of {self._folder} is too full for the image of the container {name}:"
                    f" less than {RESERVE_BYTES >> 20} MiB would stay free.",
                )
            if progress:
                report_progress(progress)

        def watch(seconds: float, _: bytes) -> None:
            require_space("" if seconds // 10 in shown else f"loading the image of {name} ({seconds:.0f} s)")
            shown.add(seconds // 10)

        shutil.rmtree(work, ignore_errors=True)
        work.mkdir(parents=True)
        try:
            require_space("")
            repositories, ca_file = self._settings.document["repositories"], self._paths.locate(CA_FILE)
            download_artifact(container.sha256, f"the container {name}", repositories, archive, ca_file, require_space)
            _decompress(archive, lambda: require_space(f"decompressing the image of {name}"))
            outputs = []
            for source in _list_sources(archive, container.image_name):
                pull = (*WITH_OWN_TMP, str(work), *podman, "pull", "--quiet", source)
                result = run_limited(pull, LOAD_TIMEOUT_S, ENVIRONMENT, watch)
                if not result.code:
                    break
                outputs.append(result.output)
            else:
                output = summarize_output("\n".join(outputs), ())
                raise InstallFailed("image", f"The image of the container {name} cannot be loaded. {output}")
            (details,) = json.loads(run_tool(*podman, "image", "inspect", result.output.split()[-1]))
            (store / DESCRIPTION).write_text(json.dumps(asdict(_describe_image(name, details, store))))
            flush_file_system(work)
            store.rename(self.locate(container))
        except (DownloadFailed, EOFError, gzip.BadGzipFile, zlib.error) as error:
            raise InstallFailed("image", f"The image of the container {name} cannot be loaded: {error}") from None
        finally:
            shutil.rmtree(work, ignore_errors=True)


def _decompress(archive: Path, on_chunk: Callable[[], None]) -> None:
    """Replace a gzip file with its content, because Podman 4 misreads a compressed Docker archive."""
    with archive.open("rb") as file:
        if file.read(2) != b"\x1f\x8b":
            return
    with gzip.open(archive) as source:
        archive.unlink()
        with archive.open("wb") as target:
            while target.write(source.read(CHUNK_BYTES)):
                on_chunk()


def _list_sources(archive: Path, name: str) -> list[str]:
    """Return the local sources to try. Unlike a bare name, none of them makes Podman ask a registry."""
    short = name.removeprefix("docker.io/").removeprefix("library/")
    repository, _, tag = short.rpartition(":") if ":" in short.rpartition("/")[2] else (short, "", "latest")
    # The name in an OCI archive must match exactly, but the topology may omit Docker's defaults.
    spellings = [f"{one}{repository}:{tag}" for one in ("", "docker.io/", "docker.io/library/")]
    suffixes = [f":{one}" for one in dict.fromkeys((name, *spellings))] if name else [""]
    return [f"docker-archive:{archive}{suffixes[0]}", *(f"oci-archive:{archive}{suffix}" for suffix in suffixes)]


def _describe_image(name: str, details: dict[str, Any], store: Path) -> LoadedImage:
    built, own = (
        f"{details['Os']}/{details['Architecture']}",
        f"linux/{run_tool('dpkg', '--print-architecture').strip()}",
    )
    if built != own:
        raise InstallFailed("image", f"The image of the container {name} is for {built}, but this host is {own}.")
    folders = details["GraphDriver"]["Data"]
    layers = filter(None, (folders["UpperDir"], *folders.get("LowerDir", "").split(":")))
    return LoadedImage(
        id=details["Id"],
        user=details["Config"].get("User", ""),
        volumes=[posixpath.normpath(f"/{path.lstrip('/')}") for path in details["Config"].get("Volumes") or ()],
        layers=[os.path.relpath(layer, store.resolve()) for layer in layers],
    )
