"""Downloads and builds Python wheels with pip, using the package index configured on this machine."""

import json
import os
import re
import subprocess
import sys
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from playbooks.controller.bundle import locks
from playbooks.controller.bundle.locks import Pin
from playbooks.controller.bundle.sums import file_sha256
from topology.model.releases import DEFAULT_ARCHITECTURE, MACHINES, Architecture

PIP_TIMEOUT_S = 900
# pip matches platform tags exactly, so list each manylinux version that Debian 12's glibc 2.36 supports.
GLIBC_VERSIONS = ("2_36", "2_35", "2_34", "2_31", "2_28", "2_27", "2_26", "2_24", "2_17", "2_12", "2_5")
_FILE = re.compile(r"^([A-Za-z0-9_.]+?)-([^-]+)-(?:\d[^-]*-)?[^-]+-[^-]+-[^-]+\.whl$")
# Building a wheel runs third-party code, so pass only these variables and never a passphrase.
_INHERITED_VARIABLES = re.compile(
    r"PATH|HOME|LANG|TMPDIR|NETRC|\w+_CA_BUNDLE|(?i:\w+_proxy)|(LC_|XDG_|PIP_|SSL_CERT_)\w+"
)
_ERROR = re.compile(r"^ *ERROR: (.+)$", re.MULTILINE)


@dataclass(frozen=True)
class Pip:
    """Downloads and builds wheels with a private pip, installed at `root`, that uses this machine's pip settings."""

    root: Path
    python_version: str
    architecture: Architecture

    def prepare(self, build: Iterable[Pin]) -> None:
        """Create the virtual environment and install the tools needed to build source-only packages."""
        if not self._python.exists():
            _run([sys.executable, "-m", "venv", "--clear", str(self.root)])
        self._pip("install", "-q", *self._pinned("build.txt", build))

    def download(self, pins: Iterable[Pin], folder: Path) -> None:
        """Download the wheels of `pins` for the hosts' Python version, reusing valid files in `folder`.

        Raises:
            OutsideFailed: the index lacks a wheel or serves a file with a different hash.
        """
        platforms = [f"--platform=manylinux_{glibc}_{MACHINES[self.architecture]}" for glibc in GLIBC_VERSIONS]
        python = [f"--python-version={self.python_version}", "--implementation=cp"]
        argv = ["--no-deps", "--only-binary=:all:", *python, *platforms, f"--dest={folder}"]
        self._pip("download", "-q", *argv, *self._pinned("wheels.txt", pins))

    def build(self, pins: Iterable[Pin], folder: Path) -> None:
        """Make wheels in `folder` from the sources of `pins`, which must be pure Python."""
        argv = ["--no-deps", "--no-build-isolation", "--no-binary=:all:", f"--wheel-dir={folder}"]
        self._pip("wheel", "-q", *argv, *self._pinned("sources.txt", pins))

    @property
    def _python(self) -> Path:
        return self.root / "bin" / "python"

    def _pinned(self, name: str, pins: Iterable[Pin]) -> list[str]:
        (self.root / name).write_text(locks.format_requirements(pins), encoding="utf-8")
        return ["--require-hashes", "-r", str(self.root / name)]

    def _pip(self, *argv: str) -> None:
        _run([str(self._python), "-m", "pip", "--disable-pip-version-check", "--no-input", *argv])


def wheel_pins(folder: Path) -> dict[str, Pin]:
    """Return {name: pin} for the wheels in `folder`, each pinned to the hash of that file."""
    found = {}
    for path in sorted(folder.glob("*.whl")):
        named = _FILE.match(path.name)
        if named:
            name = locks.normalize_name(named[1])
            found[name] = Pin(name, named[2], frozenset({file_sha256(path)}))
    return found


def find_reusable_wheels(
    bundle: Path, suite: str, architecture: Architecture, wanted: Mapping[str, Pin], built: Collection[str]
) -> list[tuple[str, Path]]:
    """Return (package, file) for each wanted wheel that an existing bundle has with the right version and hash.

    The lock file has no hash of a wheel that is `built` from source, so the bundle's own requirements supply it.
    """
    try:
        # A lock file lists the wheels of every platform, so a matching hash alone would not be enough.
        note = json.loads((bundle / "bundle.json").read_bytes())
        if (note["suite"], note.get("architecture", DEFAULT_ARCHITECTURE)) != (suite, architecture):
            return []
        texts = [path.read_text(encoding="utf-8") for path in bundle.glob("requirements/*.txt")]
        recorded = {pin.name: pin for pin in locks.parse_pins("".join(texts))}
    except OSError, ValueError, KeyError, TypeError:
        return []
    found = {}
    for path in sorted(bundle.glob("wheels/*.whl")):
        named = _FILE.match(path.name)
        pin = wanted.get(locks.normalize_name(named[1])) if named else None
        trusted = pin and (recorded.get(pin.name) if pin.name in built else pin)
        if pin and trusted and trusted.version == pin.version and file_sha256(path) in trusted.hashes:
            found[pin.name] = path
    return list(found.items())


def _run(argv: list[str]) -> None:
    inherited = {name: value for name, value in os.environ.items() if _INHERITED_VARIABLES.fullmatch(name)}
    # A fixed file timestamp makes built wheels identical on every machine.
    env = {**inherited, "SOURCE_DATE_EPOCH": "315532800"}
    try:
        ended = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=PIP_TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired as error:
        raise _pip_error(f"pip timed out after {PIP_TIMEOUT_S} s") from error
    if ended.returncode:
        raise _pip_error("; ".join(_ERROR.findall(ended.stderr)[-3:]) or ended.stderr.strip()[-400:])


def _pip_error(detail: str) -> OutsideFailed:
    fix = Text(
        "check that the index in 'pip config list' has these versions, then run this again; completed downloads are"
        " kept",
        "请用 pip config list 检查软件源（须有这些版本）后重试；已下载的会保留",
    )
    return OutsideFailed(
        Text(f"could not get the Python packages: {detail}", f"无法取得 Python 软件包：{detail}"),
        code="pip-command-failed",
        where="pip",
        fix=fix,
    )
