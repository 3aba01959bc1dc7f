"""Python packages pinned by version and hash, in the form pip reads and `uv pip compile` writes."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

_PIN = re.compile(r"^([A-Za-z0-9][A-Za-z0-9._-]*)==(\S+)$")
_HASH = re.compile(r"^--hash=sha256:([0-9a-f]{64})$")


@dataclass(frozen=True)
class Pin:
    """One pinned version of a package, with the SHA-256 hashes of its distribution files."""

    name: str
    version: str
    hashes: frozenset[str]

    def line(self) -> str:
        """Return the requirements line for this package: `name==version --hash=sha256:...`."""
        return " ".join([f"{self.name}=={self.version}", *(f"--hash=sha256:{h}" for h in sorted(self.hashes))])


def normalize_name(name: str) -> str:
    """Return the normalized form of a package name (PEP 503)."""
    return re.sub(r"[-_.]+", "-", name).lower()


def parse_pins(text: str) -> Iterator[Pin]:
    """Yield the pins in a lock file. Raises ValueError for a line that is not a pin with hashes."""
    for line in text.replace("\\\n", " ").splitlines():
        tokens = line.partition("#")[0].split()
        if not tokens:
            continue
        head, hashes = _PIN.match(tokens[0]), [_HASH.match(word) for word in tokens[1:]]
        if head is None or not hashes or None in hashes:
            raise ValueError(line.strip())
        yield Pin(normalize_name(head[1]), head[2], frozenset(h[1] for h in hashes if h))


def format_requirements(found: Iterable[Pin]) -> str:
    """Return pins as a file for `pip install --require-hashes -r`."""
    return "".join(f"{pin.line()}\n" for pin in sorted(found, key=lambda pin: pin.name))
