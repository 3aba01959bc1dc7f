"""The checksums of a bundle's files: SHA256SUMS, as sha256sum(1) writes and checks it."""

import hashlib
from collections.abc import Mapping
from pathlib import Path

CHECKSUM_FILE = "SHA256SUMS"


def file_sha256(path: Path) -> str:
    """Return the SHA-256 of a file in hexadecimal."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def compute_checksums(folder: Path) -> dict[str, str]:
    """Return {relative path: SHA-256} for every file in `folder` except the checksum file."""
    files = (path for path in sorted(folder.rglob("*")) if path.is_file())
    return {str(path.relative_to(folder)): file_sha256(path) for path in files if path != folder / CHECKSUM_FILE}


def write_checksums(folder: Path) -> dict[str, str]:
    """Write the checksum file of a folder and return its entries."""
    sums = compute_checksums(folder)
    (folder / CHECKSUM_FILE).write_text("".join(f"{value}  {name}\n" for name, value in sums.items()), encoding="utf-8")
    return sums


def read_checksums(folder: Path) -> dict[str, str]:
    """Return the entries of a folder's checksum file, or {} if it has none."""
    try:
        lines = (folder / CHECKSUM_FILE).read_text(encoding="utf-8").splitlines()
    except FileNotFoundError, UnicodeDecodeError:
        return {}
    return {name: value for value, _, name in (line.partition("  ") for line in lines)}


def find_mismatches(listed: Mapping[str, str], found: Mapping[str, str]) -> list[str]:
    """Return the files that are missing, modified, or not in the checksum list."""
    return sorted(name for name in listed.keys() | found.keys() if listed.get(name) != found.get(name))
