"""Loads a topology file or folder into a Cloud and collects all findings about it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import TopologyInvalid
from topology.checks import check
from topology.diagnostics.findings import Finding, Severity
from topology.language.compose import compose
from topology.language.merge import merge
from topology.language.parts import NEEDED, gathered, is_part, part, second_clouds
from topology.language.positions import Places
from topology.language.schema_errors import parse
from topology.language.source import Source, digest, printable, sources
from topology.model import Cloud


@dataclass(frozen=True)
class Reading:
    """The result of reading a topology. `cloud` is None if any finding is an error; `digest` is a hex SHA-256."""

    cloud: Cloud | None
    findings: tuple[Finding, ...]
    files: tuple[Path, ...]
    digest: str
    places: Places


def load_cloud(path: Path) -> Cloud:
    """Return the cloud that the topology at `path` describes.

    Raises:
        TopologyInvalid: carries every error of the run.
        InputInvalid: the file or folder cannot be read at all.
    """
    return cloud_of(read(path))


def cloud_of(reading: Reading) -> Cloud:
    """Return the cloud that was read, or raise TopologyInvalid with all its errors."""
    if reading.cloud is None:
        raise TopologyInvalid([f for f in reading.findings if f.severity is Severity.ERROR])
    return reading.cloud


def read(path: Path) -> Reading:
    """Return the cloud and all findings, in the order of the files.

    Raises:
        InputInvalid: the file or folder cannot be read at all.
    """
    found = sources(path)
    documents = [compose(source) for source in found]
    # In a folder, a file that holds only comments is a placeholder, not an error.
    documents = [document for document in documents if not document.blank] or documents[:1]
    several = list(second_clouds(documents))
    if several:
        findings = [finding for document in documents for finding in document.findings] + several
        return _reading(None, findings, Places(printable(path)), found, path)
    data, places, findings = merge(printable(path), documents)
    cloud: Cloud | None = None
    if all(document.whole for document in documents):
        parsed = parse(data, places)
        cloud = parsed.cloud
        # Skip schema findings at paths that already have a YAML-level finding.
        findings += _unexplained(parsed.findings, findings)
        if is_part(data):
            findings = [part(path, data), *(finding for finding in findings if finding.path not in NEEDED)]
        else:
            findings += _unexplained(check(parsed.partial, data, places, whole=cloud is not None), findings)
            findings = gathered(path, data, findings)
    return _reading(cloud, findings, places, found, path)


def _reading(
    cloud: Cloud | None, findings: Sequence[Finding], places: Places, found: Sequence[Source], path: Path
) -> Reading:
    broken = any(f.severity is Severity.ERROR for f in findings)
    files = tuple(source.path for source in found)
    return Reading(None if broken else cloud, tuple(sorted(findings, key=_order)), files, digest(found, path), places)


def _unexplained(later: Sequence[Finding], earlier: Sequence[Finding]) -> list[Finding]:
    known = {finding.path for finding in earlier}
    return [f for f in later if f.path not in known]


def _order(finding: Finding) -> tuple[object, ...]:
    return finding.place, finding.id, finding.path
