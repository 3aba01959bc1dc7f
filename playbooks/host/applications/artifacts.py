"""Downloads and verifies an application's artifacts in a staging directory, then moves them to their target paths."""

from __future__ import annotations

import os
import pwd
import shutil
from pathlib import Path, PurePosixPath

from playbooks.host.applications.archives import ArchiveRefused, unpack_archive
from playbooks.host.applications.files import InstallRecord
from playbooks.host.applications.packages import change_owner
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.reporting import InstallFailed, report_progress
from playbooks.host.applications.settings import CA_FILE, Artifact, HostPaths, Settings, compute_digest
from playbooks.host.download import DownloadFailed, download_artifact

EXECUTABLE_MARKS = (b"#!", b"\x7fELF")


class ArtifactInstaller:
    """Installs, replaces and removes an application's artifacts (downloaded files and archives) on this host.

    The install record maps each target path to a digest of its artifact. The digest is empty while that path is being
    changed.
    """

    def __init__(self, paths: HostPaths, record: InstallRecord, settings: Settings) -> None:
        self._paths, self._record, self._settings = paths, record, settings
        self._staging = paths.state / "staged"

    def list_outdated(self) -> list[Artifact]:
        """Return the artifacts that are missing or changed on this host, sorted by target path.

        An artifact inside a directory that will be replaced is included too.
        """
        installed, artifacts = self._record.get("artifacts", {}), self._settings.program.artifacts
        changed = self._list_removed() + [
            one.to
            for one in artifacts
            if installed.get(one.to) != self._identify(one) or not self._paths.locate(one.to).exists()
        ]
        outdated = (one for one in artifacts if any(PurePosixPath(one.to).is_relative_to(to) for to in changed))
        return sorted(outdated, key=lambda artifact: artifact.to)

    def stage(self) -> None:
        """Download, verify and unpack the outdated artifacts in the staging directory, without touching the program."""
        for artifact in self.list_outdated():
            self._refuse_foreign_folder(artifact)
            staged = self._locate_staged(artifact)
            if staged.exists():
                continue
            work = self._staging / "work"
            shutil.rmtree(work, ignore_errors=True)
            work.mkdir(parents=True)
            result = work / "download"
            repositories, ca_file = self._settings.document["repositories"], self._paths.locate(CA_FILE)
            try:
                download_artifact(artifact.sha256, artifact.to, repositories, result, ca_file, report_progress)
            except DownloadFailed as error:
                raise InstallFailed("artifact", str(error)) from None
            if artifact.unpack:
                try:
                    result = unpack_archive(result, work / "unpacked")
                except ArchiveRefused as error:
                    message = f"The artifact for {artifact.to} cannot be unpacked: {error}."
                    raise InstallFailed("artifact", message) from error
            else:
                with result.open("rb") as stream:
                    result.chmod(0o755 if stream.read(4).startswith(EXECUTABLE_MARKS) else 0o644)
            flush_file_system(work)
            result.rename(staged)
            shutil.rmtree(work)

    def install(self, account: pwd.struct_passwd) -> None:
        """Move the outdated artifacts to their target paths, and delete the artifacts that are no longer declared."""
        self.stage()
        outdated, removed = self.list_outdated(), self._list_removed()
        installed = self._record.get("artifacts", {}) | dict.fromkeys((*removed, *(one.to for one in outdated)), "")
        self._record.save({"artifacts": installed})
        for to in removed:
            _remove_target(self._paths.locate(to))
        for artifact in outdated:
            report_progress(f"installing {artifact.to}")
            place = self._paths.locate(artifact.to)
            _remove_target(place)
            place.parent.mkdir(parents=True, exist_ok=True)
            # Across file systems a move deletes its source bit by bit, and the remains must not count as staged.
            shutil.move(self._locate_staged(artifact).rename(self._staging / f"moving-{os.urandom(4).hex()}"), place)
            change_owner(place, account)
            flush_file_system(place)
        self._record.save({"artifacts": {one.to: self._identify(one) for one in self._settings.program.artifacts}})
        shutil.rmtree(self._staging, ignore_errors=True)

    def _identify(self, artifact: Artifact) -> str:
        return compute_digest(artifact.sha256, artifact.unpack, self._settings.program.user)

    def _locate_staged(self, artifact: Artifact) -> Path:
        return self._staging / compute_digest(artifact.sha256, artifact.unpack, artifact.to)

    def _list_removed(self) -> list[str]:
        wanted = {artifact.to for artifact in self._settings.program.artifacts}
        return [to for to in self._record.get("artifacts", {}) if to not in wanted]

    def _refuse_foreign_folder(self, artifact: Artifact) -> None:
        place = self._paths.locate(artifact.to)
        is_own = any(PurePosixPath(artifact.to).is_relative_to(to) for to in self._record.get("artifacts", {}))
        if place.is_mount() or (not is_own and place.is_dir() and any(place.iterdir())):
            message = f"The artifact for {artifact.to} would replace a folder that holds other files or is mounted."
            raise InstallFailed("artifact", message)


def _remove_target(place: Path) -> None:
    if place.is_symlink() or not place.is_dir():
        place.unlink(missing_ok=True)
        return
    for folder, _, _ in os.walk(place):
        if Path(folder).is_mount():
            raise InstallFailed("artifact", f"{place} cannot be replaced while {folder} is mounted inside it.")
    shutil.rmtree(place)


def flush_file_system(path: Path) -> None:
    """Sync the file system that holds `path`, so that a change is on disk before it is recorded as done."""
    run_tool("sync", "--file-system", str(path))
