"""Parses the stanzas of a Debian package index, and generates the index files of a flat repository."""

import hashlib
import lzma
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

_STATUS = "Status: install ok installed"


@dataclass(frozen=True)
class Stanza:
    """One package's entry (stanza) in a Debian `Packages` index."""

    text: str

    def field(self, name: str) -> str:
        """Return a field's value with its continuation lines joined, "" where there is none."""
        found = re.search(rf"^{re.escape(name)}:[ \t]*(.*(?:\n[ \t].*)*)", self.text, re.MULTILINE)
        return " ".join(found[1].split()) if found else ""

    @property
    def name(self) -> str:
        return self.field("Package")

    @property
    def version(self) -> str:
        return self.field("Version")

    @property
    def size(self) -> int:
        return int(self.field("Size"))

    @property
    def file(self) -> str:
        """Return the name of the package's .deb file, without its directory."""
        return self.field("Filename").rpartition("/")[2]

    @property
    def download_name(self) -> str:
        """The file name that `apt-get download` uses, in which the colon of an epoch is written as %3a."""
        return f"{self.name}_{self.version.replace(':', '%3a')}_{self.field('Architecture')}.deb"

    @property
    def source(self) -> tuple[str, str]:
        """Return the name and version of the Debian source package from which this package was built."""
        name, _, version = self.field("Source").partition(" ")
        return name or self.name, version.strip("()") or self.version

    def status_entry(self) -> str:
        """Return the stanza as an entry of the dpkg status file for an installed package."""
        first, _, rest = self.text.partition("\n")
        return f"{first}\n{_STATUS}\n{rest}".rstrip() + "\n"

    def index_entry(self) -> str:
        """Return the package's entry for the bundle's `Packages` index, with its Filename field pointing into debs/."""
        lines = re.sub(r"^Filename:.*$", f"Filename: debs/{self.file}", self.text, flags=re.MULTILINE)
        return lines.rstrip() + "\n"


def parse_stanzas(text: str) -> Iterator[Stanza]:
    """Yield the stanzas of a text in the format of Debian's package index."""
    yield from (Stanza(part.strip("\n") + "\n") for part in re.split(r"\n\s*\n", text) if part.strip())


def index_files(stanzas: list[Stanza], suite: str, architecture: str) -> Mapping[str, bytes]:
    """Return the files {name: content} that make a folder of .deb files a repository for apt."""
    packages = "\n".join(s.index_entry() for s in sorted(stanzas, key=lambda s: (s.name, s.version))).encode()
    # Omit the Date field, so that the same packages produce identical bytes on every machine.
    lists = {"Packages": packages, "Packages.xz": lzma.compress(packages, preset=6)}
    sums = "".join(f" {hashlib.sha256(data).hexdigest()} {len(data)} {name}\n" for name, data in lists.items())
    release = (
        f"Origin: govcloud\nLabel: govcloud\nSuite: {suite}\nCodename: {suite}\n"
        f"Architectures: {architecture}\nDescription: what this cloud's hosts install\nSHA256:\n{sums}"
    )
    return {**lists, "Release": release.encode()}
