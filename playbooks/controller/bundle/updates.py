"""Lists the packages updated by a bundle refresh, with the security advisories named in their Debian changelogs."""

import gzip
import re
import subprocess
import tarfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from playbooks.controller.bundle.stanzas import Stanza
from playbooks.controller.bundle.versions import is_newer, newest_by_name

UNPACK_TIMEOUT_S = 300
_ENTRY = re.compile(r"^\S+ \((\S+)\) [^;\n]*;.*$", re.MULTILINE)
_ADVISORY = re.compile(r"\b(?:CVE-\d{4}-\d{4,}|D[SL]A-\d+)\b")


@dataclass(frozen=True)
class PackageUpdate:
    """The update of one source package. `advisories` is None if none of its binary packages has a changelog."""

    release: str
    source: str
    old: str
    new: str
    advisories: tuple[str, ...] | None


def find_updates(suite: str, before: Iterable[Stanza], after: Iterable[Stanza], debs: Path) -> Iterator[PackageUpdate]:
    old, by_source = newest_by_name(before), dict[str, list[Stanza]]()
    for name, stanza in newest_by_name(after).items():
        if name in old and is_newer(stanza.version, old[name].version):
            by_source.setdefault(stanza.source[0], []).append(stanza)
    for source, stanzas in sorted(by_source.items()):
        stanzas.sort(key=lambda stanza: stanza.size)
        was = old[stanzas[0].name]
        text = next(filter(None, (read_changelog(debs / stanza.file) for stanza in stanzas)), None)
        named = parse_advisories(text, was.source[1]) if text else None
        yield PackageUpdate(suite, source, was.version, stanzas[0].version, named)


def parse_advisories(text: str, since: str) -> tuple[str, ...]:
    """Return the CVE, DSA and DLA ids in the changelog entries that are newer than version `since`."""
    end = next((entry.start() for entry in _ENTRY.finditer(text) if not is_newer(entry[1], since)), len(text))
    return tuple(sorted(set(_ADVISORY.findall(text[:end]))))


def read_changelog(deb: Path) -> str:
    """Return the Debian changelog in a package, or "" if it only links to another package's changelog."""
    with TemporaryFile() as unpacked:
        subprocess.run(["dpkg-deb", "--fsys-tarfile", deb], stdout=unpacked, timeout=UNPACK_TIMEOUT_S, check=True)
        unpacked.seek(0)
        with tarfile.open(fileobj=unpacked) as files:
            found = {Path(one.name).name: one for one in files if one.isfile() and "/share/doc/" in one.name}
            native = "-" not in deb.name.split("_")[1]
            member = found.get("changelog.gz" if native else "changelog.Debian.gz")
            file = member and files.extractfile(member)
            return gzip.decompress(file.read()).decode(errors="replace") if file else ""
