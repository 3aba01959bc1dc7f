"""Installs a role's pinned Python packages into a virtual environment, from the first repository that has them."""

from __future__ import annotations

import argparse
import hashlib
import json
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path

from playbooks.host.paths import TLS

SETTINGS = Path("/etc/govcloud/repositories.json")
SUMS = Path("/etc/govcloud/requirements.sums")
CA = str(TLS / "ca.crt")
SECONDS = 5
WHEELS = Path("/usr/share/python-wheels")
"""Where python3-venv keeps the pip wheel. Running pip from there avoids installing it, which would double the time."""


def main() -> int:
    """Install the role's Python packages; print `changed` if any were installed. Return 1 if no repository has them."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the virtual environment, such as /opt/govcloud/app")
    parser.add_argument("role", help="the role whose packages to install")
    args = parser.parse_args()
    failures = []
    for url in json.loads(SETTINGS.read_text(encoding="utf-8")):
        try:
            changed = install_packages(args.folder, download_requirements(url, args.role), url)
        except (OSError, subprocess.SubprocessError) as error:
            failures.append(f"{url}: {getattr(error, 'stderr', '') or error}")
            continue
        if changed:
            print("changed")
        return 0
    print("no repository provided the packages:", *failures, sep="\n", file=sys.stderr)
    return 1


def download_requirements(url: str, role: str) -> bytes:
    """Download the role's requirements file from the repository at `url` and verify its checksum."""
    context = ssl.create_default_context(cafile=CA)
    page = f"{url}/requirements/{role}.txt"
    with urllib.request.urlopen(page, timeout=SECONDS, context=context) as response:  # noqa: S310 - a configured URL
        pinned = bytes(response.read())
    if hashlib.sha256(pinned).hexdigest() not in SUMS.read_text(encoding="ascii").split():
        raise OSError(f"{page} does not match the checksum in the controller's bundle")
    return pinned


def install_packages(folder: Path, wanted: bytes, url: str) -> bool:
    """Install the pinned packages and return whether that was needed. Raises OSError or SubprocessError."""
    mark, value = folder / "requirements.sha256", hashlib.sha256(wanted).hexdigest()
    if mark.exists() and mark.read_text(encoding="ascii") == value:
        return False
    mark.unlink(missing_ok=True)
    # The environment is re-created, because leftovers of earlier requirements would stay importable.
    run([sys.executable, "-m", "venv", "--clear", "--without-pip", str(folder)])
    pinned = folder / "requirements.txt"
    pinned.write_bytes(wanted)
    source = ["--no-index", "--find-links", f"{url}/wheels/", "--cert", CA, "--timeout", str(SECONDS), "--retries", "1"]
    options = ["--quiet", "--no-input", "--disable-pip-version-check", "--require-hashes", "--no-deps"]
    run([str(folder / "bin" / "python"), str(find_pip()), "install", *options, *source, "-r", str(pinned)])
    mark.write_text(value, encoding="ascii")
    return True


def find_pip() -> Path:
    """Return the path from which Python can run pip. Raises OSError if python3-venv is not installed."""
    found = sorted(WHEELS.glob("pip-*.whl"))
    if not found:
        raise FileNotFoundError(f"{WHEELS}: no pip: install python3-venv")
    return found[-1] / "pip"


def run(argv: list[str]) -> None:
    subprocess.run(argv, check=True, capture_output=True, text=True, timeout=600)


if __name__ == "__main__":
    sys.exit(main())
