"""Translates a program's containers into the packages, artifacts and systemd units that any program has."""

from topology.model.applications import Artifact, Container, Program

RUNTIME_PACKAGES = ("catatonit", "crun", "fuse-overlayfs", "iproute2", "podman")
"""Podman uses fuse-overlayfs only on a file system that cannot hold the kernel's overlays, as in the lab."""
MAX_STOP_TIMEOUT_S = 90
"""The agent kills what is left of a program soon after this time."""


def list_runtime_packages(program: Program | None) -> tuple[str, ...]:
    return RUNTIME_PACKAGES if program and program.containers else ()


def build_image_artifact(container: Container) -> Artifact:
    """Return a container's image archive as an artifact to bundle. The host decides where it keeps the image."""
    return Artifact(file=container.image.file, sha256=container.image.sha256, to="/var/lib/containers")


def list_bundled_artifacts(program: Program | None) -> tuple[Artifact, ...]:
    """Return every file that a program needs from the bundle: its `artifacts` and its containers' images."""
    return (*program.artifacts, *map(build_image_artifact, program.containers.values())) if program else ()
