"""Builds the Spring Boot example, whose jar is not in the repository."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.topology.application_town import write_files
from tests.topology.town import ROOT

EXAMPLE = ROOT / "examples/spring-boot"
JAR = "target/cases.jar"
BUILD_TIMEOUT_S = 1200


def copy_project(project: Path, folder: Path) -> Path:
    return shutil.copytree(project, folder / project.name, ignore=shutil.ignore_patterns("target"), dirs_exist_ok=True)


def build_project(project: Path, folder: Path) -> Path:
    """Build a copy of a Maven project in `folder`, and return the copy. It needs this machine's network."""
    if not (shutil.which("mvn") and shutil.which("javac")):
        subprocess.run([ROOT / "tests/tools.sh", "java"], cwd=ROOT, input=b"", check=True, timeout=BUILD_TIMEOUT_S)
    copy, environment = copy_project(project, folder), {"MAVEN_OPTS": "-XX:TieredStopAtLevel=1", **os.environ}
    subprocess.run(
        ["mvn", "--batch-mode", "--quiet", "-f", copy, "package"],
        env=environment,
        input=b"",
        check=True,
        timeout=BUILD_TIMEOUT_S,
    )
    return copy


def build_example(folder: Path) -> Path:
    """Build a copy of the example in `folder`, and return the argument for `app add --from`."""
    return build_project(EXAMPLE, folder)


def prepare_example(name: str, folder: Path) -> Path:
    """Return the argument for `app add --from` of any example, for a test that does not run its program."""
    if name != EXAMPLE.name:
        return Path(name)
    write_files(copy := copy_project(EXAMPLE, folder), {JAR: "a placeholder"})
    return copy
