"""Determines which packages the offline bundle must contain, from roles, lock files, images and programs."""

import hashlib
import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml
from packaging.requirements import Requirement

from govcloud.errors import InputInvalid
from govcloud.text import Text
from playbooks.controller.bundle.artifacts import BundleArtifact, list_artifacts
from playbooks.controller.bundle.locks import Pin, format_requirements, normalize_name, parse_pins
from playbooks.controller.bundle.programs import ProgramPackages, list_program_packages
from topology.derived.applications import list_applications
from topology.derived.database_packages import list_database_packages
from topology.model import Cloud
from topology.model.releases import RELEASES, Architecture, Suite

PLAYBOOKS_DIR = Path(__file__).resolve().parents[2]
BUNDLE_FORMAT = 4  # version of the folder layout; changing it invalidates every existing bundle
# The packages assumed for an image without a recipe: just enough to boot and to run Ansible.
MINIMAL_PACKAGES = frozenset({"openssh-server", "python3", "sudo", "systemd-sysv"})


@dataclass(frozen=True)
class BundleRecipe:
    """The list of what the offline package bundle must contain for one Debian release (`suite`).

    - `debian` holds each Ansible role's Debian packages, and `locks` its pinned Python packages.
    - `base` lists the packages that every server image already has, in addition to Debian's required packages.
    - `newer` holds the recipes for the cloud's later Debian releases. Each is built in a subfolder named after its
      suite.
    - `artifacts` are the files that managed applications install. They do not depend on the release, so only the oldest
      release's recipe lists them.
    """

    suite: str
    architecture: Architecture
    python_version: str
    build: frozenset[str]
    debian: dict[str, tuple[str, ...]]
    locks: dict[str, tuple[Pin, ...]]
    base: frozenset[str]
    newer: tuple[BundleRecipe, ...] = ()
    programs: tuple[ProgramPackages, ...] = ()
    artifacts: tuple[BundleArtifact, ...] = ()

    @property
    def fingerprint(self) -> str:
        """A hash of this package specification, twelve hexadecimal digits long, used in the bundle's folder name."""
        parts: list[object] = [
            BUNDLE_FORMAT,
            self.suite,
            self.architecture,
            self.python_version,
            sorted(self.build),
            sorted(self.debian.items()),
            sorted((role, format_requirements(found)) for role, found in self.locks.items()),
            sorted(self.base),
            [recipe.fingerprint for recipe in self.newer],
        ]
        # Only the content counts, so renaming an application or adding another like it keeps the bundle.
        if self.programs or self.artifacts:
            parts.append(sorted({program.names for program in self.programs}))
            parts.append(sorted({artifact.spec.sha256 for artifact in self.artifacts}))
        return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:12]

    def folder(self, cache: Path) -> Path:
        """Return the directory under `cache` that holds the package bundle built from this specification."""
        return cache / f"bundle-{self.fingerprint}"


def read_bundle_recipe(cloud: Cloud, folder: Path, playbooks_dir: Path = PLAYBOOKS_DIR) -> BundleRecipe:
    """Return the specification of the packages that the hosts of `cloud` need; `folder` holds the topology.

    Raises:
        InputInvalid: the list of packages, a lock or an image's recipe cannot be used.
    """
    document = _read_yaml_mapping(playbooks_dir / "bundle.yaml")
    roles = _role_packages(cloud, playbooks_dir)
    asked = {name: role["python"] for name, role in roles.items() if role.get("python")}
    locks = {
        name: _read_lock(playbooks_dir / "locks" / f"{name}.txt", needs)
        for name, needs in {"build": [], **asked}.items()
    }
    _require_consistent_pins({role: found for role, found in locks.items() if role != "build"}, playbooks_dir / "locks")
    oldest, *newer = (
        BundleRecipe(
            suite=suite,
            architecture=cloud.architecture,
            python_version=RELEASES[suite].python,
            build=frozenset(document["build"]),
            debian={
                name: tuple(package.format_map(RELEASES[suite]._asdict()) for package in role.get("debian", ()))
                for name, role in roles.items()
            }
            | _list_need_packages(cloud, suite),
            locks=locks,
            base=_base_packages(cloud, folder, suite),
            programs=list_program_packages(cloud, suite),
        )
        for suite in cloud.releases
    )
    return replace(oldest, newer=tuple(newer), artifacts=list_artifacts(cloud, folder))


def _role_packages(cloud: Cloud, playbooks_dir: Path) -> dict[str, dict[str, Any]]:
    """Return the contents of each Ansible role's packages.yml, by role name.

    A file with `only_with: KIND` is left out unless the cloud has a service of that kind.

    Packages under `with_pooler` count only for a cloud that has a connection pooler.
    """
    lists = {path.parent.name: _read_yaml_mapping(path) for path in sorted(playbooks_dir.glob("roles/*/packages.yml"))}
    if any(service.pooler != "none" for service in cloud.services.values()):
        for found in lists.values():
            found["debian"] = [*found.get("debian", ()), *found.get("with_pooler", ())]
    return {
        role: found for role, found in lists.items() if "only_with" not in found or cloud.of_kind(found["only_with"])
    }


def _list_need_packages(cloud: Cloud, suite: Suite) -> dict[str, tuple[str, ...]]:
    """Return the packages of the applications' PostgreSQL extensions and collations, as if a role needed them."""
    needs = [need for one in list_applications(cloud) for need in one.spec.needs.values()]
    packages = list_database_packages(needs, RELEASES[suite].postgresql)
    return {"extensions": tuple(packages)} if packages else {}


def _base_packages(cloud: Cloud, folder: Path, suite: str) -> frozenset[str]:
    """Return the packages that all images of a release contain."""
    found = [_image_packages(image.path_in(folder)) for image in cloud.images.values() if image.release == suite]
    return frozenset.intersection(*found) if found else MINIMAL_PACKAGES


def _image_packages(image: Path | None) -> frozenset[str]:
    if image is None or image.suffix not in {".yaml", ".yml"}:
        return MINIMAL_PACKAGES
    return MINIMAL_PACKAGES | frozenset(_read_yaml_mapping(image).get("packages", ()))


def _read_lock(path: Path, needs: list[str]) -> tuple[Pin, ...]:
    """Return the pins in a role's lock file, after checking that they satisfy its requirements."""
    try:
        found = tuple(parse_pins(path.read_text(encoding="utf-8")))
    except ValueError as error:
        raise _invalid_input_error(path, f"not a pin with hashes: {error}", f"不是带哈希的版本锁定：{error}") from error
    versions = {pin.name: pin.version for pin in found}
    for need in map(Requirement, needs):
        version = versions.get(normalize_name(need.name))
        if version is None or not need.specifier.contains(version, prereleases=True):
            has = version or "nothing"
            raise _invalid_input_error(
                path, f"{need} is required, but the lock file has {has}", f"需要 {need}，锁定文件中为 {has}"
            )
    return found


def _require_consistent_pins(locks: dict[str, tuple[Pin, ...]], playbooks_dir: Path) -> None:
    """Reject lock files that pin different versions of a package, because all roles share one wheel folder."""
    first: dict[str, tuple[str, str]] = {}
    for role, found in locks.items():
        for pin in found:
            other, version = first.setdefault(pin.name, (role, pin.version))
            if version != pin.version:
                why = f"{other} pins {pin.name} {version}, but {role} pins {pin.version}"
                raise _invalid_input_error(playbooks_dir, why, why)


def _read_yaml_mapping(path: Path) -> dict[str, Any]:
    text = path.read_text(encoding="utf-8")
    try:
        found = yaml.load(text, yaml.CSafeLoader)
    except yaml.YAMLError as error:
        raise _invalid_input_error(path, str(error), str(error)) from error
    if not isinstance(found, dict):
        raise _invalid_input_error(path, "the file is not a YAML mapping", "文件内容不是 YAML 映射")
    return found


def _invalid_input_error(path: Path, why: str, reason: str) -> InputInvalid:
    fix = Text(
        "correct the file; docs/how-to/deploy.md explains how to regenerate a lock file",
        "请修正；更新锁定文件的方法见 docs/zh/deploy.md",
    )
    return InputInvalid(
        Text(f"invalid bundle input: {why}", f"软件包配置无效：{reason}"),
        code="bundle-input-invalid",
        where=str(path),
        fix=fix,
    )
