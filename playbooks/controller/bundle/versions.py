"""Compares Debian versions, and finds installed packages for which a bundle has a newer version."""

import re
from collections.abc import Iterable, Mapping
from itertools import zip_longest
from pathlib import Path

from playbooks.controller.bundle.stanzas import Stanza, parse_stanzas

_RUNS = re.compile(r"(\D*)(\d*)")


def is_newer(version: str, than: str) -> bool:
    """Return whether `version` is newer by deb-version(7).

    `status` also runs where there is no dpkg. python-debian is under the GPL, and univers rejects versions that dpkg
    accepts.
    """
    for ours, theirs in zip(_split_version(version), _split_version(than), strict=True):
        for one, other in zip_longest(_RUNS.findall(ours), _RUNS.findall(theirs), fillvalue=("", "")):
            if _sort_key(*one) != _sort_key(*other):
                return _sort_key(*one) > _sort_key(*other)
    return False


def _split_version(version: str) -> tuple[str, str, str]:
    epoch, rest = version.split(":", 1) if ":" in version else ("", version)
    upstream, revision = rest.rsplit("-", 1) if "-" in rest else (rest, "")
    return epoch, upstream, revision


def _sort_key(text: str, digits: str) -> tuple[list[int], int]:
    """Return a sort key in which a tilde sorts first, then the end of the text, then letters, then all else."""
    return [*(-1 if char == "~" else ord(char) + 256 * (not char.isalpha()) for char in text), 0], int(digits or 0)


def read_bundle_index(bundle: Path, suite: str) -> list[Stanza]:
    """Return the packages that a bundle has for a release, or [] if its index is missing or unreadable."""
    for folder in (bundle / suite, bundle):
        try:
            if f"\nCodename: {suite}\n" in (folder / "Release").read_text(encoding="utf-8"):
                return list(parse_stanzas((folder / "Packages").read_text(encoding="utf-8")))
        except OSError, ValueError:
            continue
    return []


def newest_by_name(stanzas: Iterable[Stanza]) -> dict[str, Stanza]:
    found: dict[str, Stanza] = {}
    for stanza in stanzas:
        if stanza.name not in found or is_newer(stanza.version, found[stanza.name].version):
            found[stanza.name] = stanza
    return found


def outdated_packages(installed: Mapping[str, str], offered: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Return {name: (installed version, offered version)} for each installed package that can be upgraded."""
    differing = ((name, has, offered[name]) for name, has in installed.items() if offered.get(name, has) != has)
    return {name: (has, new) for name, has, new in differing if is_newer(new, has)}
