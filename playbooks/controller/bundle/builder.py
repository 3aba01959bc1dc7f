"""Builds the bundle: the Debian packages, Python wheels and artifacts that the cloud's repositories serve.

A bundle that already exists is only verified, unless a refresh is requested.
"""

import json
import os
import shutil
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.locks import try_lock
from govcloud.text import Text, abbreviate_names
from playbooks.controller.bundle import locks, sums
from playbooks.controller.bundle.apt import APT_CONFIG_DIR, Apt
from playbooks.controller.bundle.artifacts import ARTIFACTS_FOLDER, fetch_artifact
from playbooks.controller.bundle.images import require_usable_images
from playbooks.controller.bundle.locks import Pin
from playbooks.controller.bundle.programs import HOST_ROLES, resolve_program
from playbooks.controller.bundle.recipe import BundleRecipe
from playbooks.controller.bundle.stanzas import Stanza, index_files
from playbooks.controller.bundle.updates import PackageUpdate, find_updates
from playbooks.controller.bundle.versions import is_newer, newest_by_name, read_bundle_index
from playbooks.controller.bundle.wheels import Pip, find_reusable_wheels, wheel_pins

BATCH_BYTES = 12_000_000
TOOLS = "tools"  # holds the apt and pip state during the build; never part of the bundle
InstalledPackage = tuple[str, str, str]
"""A package installed on a host: (Debian release, package name, version)."""
ProgressCallback = Callable[[Text], None]


@dataclass(frozen=True)
class Bundle:
    """A complete package bundle. `fetched` is the number of files that this run downloaded; `size` is in bytes."""

    folder: Path
    fetched: int
    packages: int
    wheels: int
    size: int
    artifacts: int = 0
    updates: tuple[PackageUpdate, ...] = ()

    def document(self) -> dict[str, Any]:
        """Return the bundle's folder, size, package counts and updates as JSON values."""
        numbers = {"packages": self.packages, "wheels": self.wheels, "artifacts": self.artifacts}
        return {
            "ok": True,
            "exit_code": 0,
            "folder": str(self.folder),
            "changed": bool(self.fetched or self.updates),
            **numbers,
            "bytes": self.size,
            "fetched": self.fetched,
            "updates": [asdict(update) for update in self.updates],
        }


def build_bundle(
    recipe: BundleRecipe,
    cache: Path,
    listen: ProgressCallback,
    *,
    refresh: bool = False,
    etc: Path = APT_CONFIG_DIR,
    installed: Collection[InstalledPackage] = (),
) -> Bundle:
    """Return the offline package bundle for `recipe` under `cache`, building it if it is missing or `refresh` is set.

    It also covers the packages `installed` on hosts. Superseded versions are kept so that a patch can be rolled back.

    Raises:
        InputInvalid: the existing bundle is corrupt, or a program's package or artifact is wrong.
        OutsideFailed: a download failed; completed downloads are kept for the next run.
        GateRefused: another process is building the bundle.
    """
    folder = recipe.folder(cache)
    cache.mkdir(parents=True, exist_ok=True)
    lock = cache / f"{folder.name}.lock"
    with _bundle_lock(lock, shared=True):
        if folder.exists() and not refresh:
            return _report(folder, verify_bundle(folder), 0)
    with _bundle_lock(lock, shared=False):
        stage = cache / f"{folder.name}.part"
        fetched, newer = 0, list[PackageUpdate]()
        for suite_recipe in (recipe, *recipe.newer):
            directory, before = (
                stage if suite_recipe is recipe else stage / suite_recipe.suite,
                read_bundle_index(folder, suite_recipe.suite),
            )
            on_hosts = {(name, version) for suite, name, version in installed if suite == suite_recipe.suite}
            fetched += _BundleBuilder(suite_recipe, directory, listen, etc, cache, before, on_hosts).build()
            shutil.rmtree(directory / TOOLS)
            newer += find_updates(
                suite_recipe.suite, before, read_bundle_index(stage, suite_recipe.suite), directory / "debs"
            )
        sums.write_checksums(stage)
        _replace_folder(stage, folder)
        return replace(_report(folder, verify_bundle(folder), fetched), updates=tuple(newer))


def verify_bundle(folder: Path) -> dict[str, str]:
    """Verify every file of a bundle and return {file: SHA-256}.

    Raises:
        InputInvalid: a file is missing, modified, or not in the checksum list.
    """
    listed = sums.read_checksums(folder)
    damaged = sums.find_mismatches(listed, sums.compute_checksums(folder)) if listed else [sums.CHECKSUM_FILE]
    if damaged:
        names = abbreviate_names(damaged)
        what = Text(
            f"the bundle is corrupt; {len(damaged)} file(s) do not match its checksum list: {names.en}",
            f"软件包目录已损坏，{len(damaged)} 个文件：{names.zh}",
        )
        fix = Text(
            "run govcloud bundle --refresh, or copy the bundle to this machine again",
            "请执行 govcloud bundle --refresh，或重新拷贝",
        )
        raise InputInvalid(what, code="bundle-corrupt", where=str(folder), fix=fix)
    return listed


@dataclass(frozen=True)
class _BundleBuilder:
    """Builds the bundle of one Debian release in the staging folder `stage`."""

    recipe: BundleRecipe
    stage: Path
    listen: ProgressCallback
    etc: Path
    cache: Path
    before: list[Stanza]
    installed: set[tuple[str, str]]

    def build(self) -> int:
        """Populate the staging folder and return the number of files downloaded."""
        for name in ("debs", "wheels", "requirements", TOOLS):
            (self.stage / name).mkdir(parents=True, exist_ok=True)
        by_role, stanzas = self._resolve_packages()
        fetched = self._fetch_artifacts() + self._download_debs(stanzas) + self._download_wheels()
        stanzas += self._list_rollback_versions(stanzas)
        for name, data in index_files(stanzas, self.recipe.suite, self.recipe.architecture).items():
            (self.stage / name).write_bytes(data)
        platform = {"suite": self.recipe.suite, "architecture": self.recipe.architecture}
        note = {"made_from": self.recipe.fingerprint, **platform, "debian": by_role}
        (self.stage / "bundle.json").write_text(json.dumps(note, indent=1) + "\n", encoding="utf-8")
        return fetched

    def _resolve_packages(self) -> tuple[dict[str, list[str]], list[Stanza]]:
        """Return the packages of each role as `name=version`, and the index entries of all packages."""
        self.listen(Text("reading the machine's package sources", "正在读取本机软件源"))
        apt = self._apt
        warnings = apt.prepare()
        if warnings:
            self.listen(Text(f"apt: {warnings}", f"apt：{warnings}"))
        base_packages = apt.stanzas(apt.simulate_install("base", [*apt.required_packages(), *sorted(self.recipe.base)]))
        apt.pretend_installed(base_packages)
        plans = {role: apt.simulate_install(role, names) for role, names in self.recipe.debian.items()}
        new = apt.stanzas([*(item for plan in plans.values() for item in plan), *self._resolve_programs(apt)])
        stanzas = {(s.name, s.version): s for s in [*new, *base_packages]}
        others = {name for name, _ in self.installed} & apt.available_packages() - {name for name, _ in stanzas}
        stanzas |= {(s.name, s.version): s for s in apt.stanzas(self._resolve_other_packages(sorted(others)))}
        return {role: [f"{n}={v}" for n, v in plan] for role, plan in plans.items()}, list(stanzas.values())

    def _resolve_programs(self, apt: Apt) -> Iterator[tuple[str, str]]:
        """Yield (name, version) of the Debian packages that the applications' programs need.

        Each program is resolved separately: it has its own hosts, so its packages may conflict with another program's.
        """
        roles = (name for role in HOST_ROLES for name in self.recipe.debian.get(role, ()))
        platform = sorted({*self.recipe.base, *roles})
        for program in {program.names: program for program in self.recipe.programs}.values():
            yield from resolve_program(apt, program, platform)

    def _resolve_other_packages(self, names: list[str]) -> list[tuple[str, str]]:
        """Return (name, version) of what apt would install for `names`: packages that hosts have but no role lists.

        The names come from different hosts and may conflict. On a conflict, each half of the list is resolved
        separately.
        """
        try:
            return self._apt.simulate_install("base", names) if names else []
        except OutsideFailed as error:
            if len(names) == 1:
                self.listen(error.what)
                return []
            return self._resolve_other_packages(names[::2]) + self._resolve_other_packages(names[1::2])

    def _list_rollback_versions(self, stanzas: list[Stanza]) -> list[Stanza]:
        """Return the older package versions that the bundle keeps for rollback.

        These are the versions still installed on hosts, and the version before each package's newest one.
        """
        now = newest_by_name(stanzas)
        older = [old for old in self.before if old.name in now and is_newer(now[old.name].version, old.version)]
        last = newest_by_name(older)
        wanted = (old for old in older if old is last[old.name] or (old.name, old.version) in self.installed)
        return [old for old in wanted if self._ensure_staged(f"debs/{old.file}", {old.field("SHA256")})]

    @property
    def _apt(self) -> Apt:
        return Apt(self.stage / TOOLS / "apt", self.recipe.suite, self.recipe.architecture, self.etc)

    def _fetch_artifacts(self) -> int:
        """Put the applications' artifacts into the staging folder; return how many had to be downloaded or copied."""
        fetched = 0
        for artifact in self.recipe.artifacts:
            (self.stage / ARTIFACTS_FOLDER).mkdir(exist_ok=True)
            if not self._ensure_staged(artifact.bundle_path, {artifact.spec.sha256}):
                fetch_artifact(artifact, self.stage / artifact.bundle_path, self.listen)
                fetched += 1
        require_usable_images(self.recipe.artifacts, self.stage, self.recipe.architecture)
        return fetched

    def _download_debs(self, stanzas: list[Stanza]) -> int:
        folder = self.stage / "debs"
        wanted = {s.file: s for s in stanzas}
        for path in folder.iterdir():
            if path.name not in wanted:
                path.unlink()
        missing = [s for s in stanzas if not self._ensure_staged(f"debs/{s.file}", {s.field("SHA256")})]
        total, done = sum(s.size for s in missing), 0
        for batch in download_batches(missing):
            self._apt.download(batch, folder)
            for stanza in batch:
                if not self._ensure_staged(f"debs/{stanza.file}", {stanza.field("SHA256")}):
                    (folder / stanza.file).unlink(missing_ok=True)
                    raise _checksum_error(stanza.name)
            done += sum(s.size for s in batch)
            self.listen(Text(f"packages: {done >> 20} of {total >> 20} MiB", f"软件包：{done >> 20}/{total >> 20} MiB"))
        return len(missing)

    def _download_wheels(self) -> int:
        """Download the Python wheels and write each role's requirements file; return the number of new wheels."""
        folder, pip = (
            self.stage / "wheels",
            Pip(self.stage / TOOLS / "pip", self.recipe.python_version, self.recipe.architecture),
        )
        locked = dict(self.recipe.locks)
        build = locked.pop("build")
        wanted = {pin.name: pin for pins in locked.values() for pin in pins}
        if not wanted:
            return 0
        missing = self._link_wheels(wanted)
        before = {path.name for path in folder.iterdir()}
        if missing:
            self.listen(Text(f"fetching {len(missing)} Python packages", f"正在获取 {len(missing)} 个 Python 软件包"))
            pip.prepare(build)
        if ready := [pin for pin in missing if pin.name not in self.recipe.build]:
            pip.download(ready, folder)
        if sources := [pin for pin in missing if pin.name in self.recipe.build]:
            pip.build(sources, folder)
        whole = wheel_pins(folder)
        for role, pins in locked.items():
            text = locks.format_requirements(whole[pin.name] for pin in pins)
            (self.stage / "requirements" / f"{role}.txt").write_text(text, encoding="utf-8")
        return len({path.name for path in folder.iterdir()} - before)

    def _link_wheels(self, wanted: dict[str, Pin]) -> list[Pin]:
        """Hard-link the wanted wheels from other local bundles; return the pins of the wheels still missing."""
        missing = dict(wanted)
        for note in (*self.cache.glob("bundle-*/bundle.json"), *self.cache.glob("bundle-*/*/bundle.json")):
            if missing and note.parent != self.stage:
                for name, path in find_reusable_wheels(
                    note.parent, self.recipe.suite, self.recipe.architecture, missing, self.recipe.build
                ):
                    (self.stage / "wheels" / path.name).unlink(missing_ok=True)
                    os.link(path, self.stage / "wheels" / path.name)
                    del missing[name]
        return list(missing.values())

    def _ensure_staged(self, name: str, hashes: set[str]) -> bool:
        """Return whether the staging folder has the package file `name` with one of the expected SHA-256 `hashes`.

        If the file is not there but another local bundle has it, it is hard-linked from that bundle.
        """
        path = self.stage / name
        for found in (path, *self.cache.glob(f"bundle-*/{name}"), *self.cache.glob(f"bundle-*/*/{name}")):
            if found.is_file() and sums.file_sha256(found) in hashes:
                if found != path:
                    path.unlink(missing_ok=True)
                    os.link(found, path)
                return True
        return False


def download_batches(stanzas: list[Stanza]) -> Iterator[list[Stanza]]:
    """Yield packages in batches of about 12 MB, so that progress is visible and a failed run keeps its downloads."""
    batch: list[Stanza] = []
    for stanza in stanzas:
        batch.append(stanza)
        if sum(s.size for s in batch) >= BATCH_BYTES:
            yield batch
            batch = []
    if batch:
        yield batch


def _report(folder: Path, listed: dict[str, str], fetched: int) -> Bundle:
    size = sum((folder / name).stat().st_size for name in listed)
    kinds = [Path(name).suffix for name in listed]
    artifacts = sum(name.startswith(f"{ARTIFACTS_FOLDER}/") for name in listed)
    return Bundle(folder, fetched, kinds.count(".deb"), kinds.count(".whl"), size, artifacts)


def _replace_folder(stage: Path, folder: Path) -> None:
    old = folder.with_name(f"{folder.name}.old")
    shutil.rmtree(old, ignore_errors=True)
    if folder.exists():
        folder.rename(old)
    stage.rename(folder)
    shutil.rmtree(old, ignore_errors=True)


@contextmanager
def _bundle_lock(path: Path, *, shared: bool) -> Iterator[None]:
    """Hold the bundle's file lock: shared for reading, exclusive for building."""
    with path.open("a") as file:
        if not try_lock(file.fileno(), shared=shared):
            what = Text("another process is using or building this bundle", "另一个进程正在使用或构建该软件包目录")
            fix = Text("wait for the other process to finish, then try again", "请等它结束后重试")
            raise GateRefused(what, code="bundle-locked", where=str(path), fix=fix)
        yield


def _checksum_error(name: str) -> OutsideFailed:
    what = Text(f"the downloaded package {name} does not match its checksum", f"下载的软件包 {name} 校验和不符")
    return OutsideFailed(
        what,
        code="package-checksum-mismatch",
        fix=Text("run this again; completed downloads are kept", "请重试；已下载的会保留"),
    )
