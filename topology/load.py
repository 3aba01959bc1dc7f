"""Loads a topology file or folder into a Cloud and collects all findings about it."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from govcloud.errors import TopologyInvalid
from topology.checks import run_checks
from topology.checks.fragments import (
    REQUIRED_SECTIONS,
    find_extra_clouds,
    fragment_finding,
    is_fragment,
    suggest_folder,
)
from topology.checks.program_sources import check_program_sources, find_misplaced_files
from topology.diagnostics.findings import Finding, Severity
from topology.language.merge import merge_documents
from topology.language.positions import Places
from topology.language.schema_errors import parse_cloud
from topology.language.source import TopologyFile, hash_sources, printable_path, read_sources
from topology.language.yaml_parser import parse_yaml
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
        TopologyInvalid: the topology has errors; the exception lists all of them.
        InputInvalid: the file or folder cannot be read at all.
    """
    return cloud_of(read(path))


def cloud_of(reading: Reading) -> Cloud:
    """Return the cloud that was read, or raise TopologyInvalid with all its errors."""
    if reading.cloud is None:
        raise TopologyInvalid([f for f in reading.findings if f.severity is Severity.ERROR])
    return reading.cloud


def read(path: Path, *, with_programs: bool = False) -> Reading:
    """Read a topology file or folder; return the cloud, if it is valid, and all findings in file order.

    `with_programs` also checks the files, templates and job schedules of managed applications, and rejects an emptied
    file in a folder. It is off by default, so that one department's missing files cannot stop the recovery of the
    whole cloud.

    Raises:
        InputInvalid: the file or folder cannot be read at all.
    """
    return parse_sources(path, read_sources(path), with_programs=with_programs)


def parse_sources(path: Path, found: Sequence[TopologyFile], *, with_programs: bool = False) -> Reading:
    """Parse and validate already loaded topology files (`found`); return the cloud, if valid, and all findings."""
    documents = [parse_yaml(source) for source in found]
    # In a folder, a file that holds only comments is a placeholder. One without even those has lost its content.
    documents = [
        document
        for document, source in zip(documents, found, strict=True)
        if not document.is_blank or (with_programs and b"#" not in source.content)
    ] or documents[:1]
    extra_clouds = list(find_extra_clouds(documents))
    if extra_clouds:
        findings = [finding for document in documents for finding in document.findings] + extra_clouds
        return _build_reading(None, findings, Places(printable_path(path)), found, path)
    data, places, findings = merge_documents(printable_path(path), documents)
    cloud: Cloud | None = None
    if all(document.is_complete for document in documents):
        parsed = parse_cloud(data, places)
        cloud = parsed.cloud
        # Skip schema findings at paths that already have a YAML-level finding.
        findings += _drop_already_reported(parsed.findings, findings)
        if is_fragment(data):
            findings = [
                fragment_finding(path, data),
                *(finding for finding in findings if finding.path not in REQUIRED_SECTIONS),
            ]
        else:
            findings += _drop_already_reported(
                run_checks(parsed.partial, data, places, whole=cloud is not None), findings
            )
            findings = suggest_folder(path, data, findings)
            if parsed.partial and path.is_dir():
                findings += find_misplaced_files(parsed.partial, path, [source.path for source in found], places)
            if parsed.partial and with_programs:
                findings += check_program_sources(parsed.partial, path if path.is_dir() else path.parent, places)
    return _build_reading(cloud, findings, places, found, path)


def _build_reading(
    cloud: Cloud | None, findings: Sequence[Finding], places: Places, found: Sequence[TopologyFile], path: Path
) -> Reading:
    broken = any(f.severity is Severity.ERROR for f in findings)
    files = tuple(source.path for source in found)
    in_order = tuple(sorted(map(places.use_current_names, findings), key=_sort_key))
    return Reading(None if broken else cloud, in_order, files, hash_sources(found, path), places)


def _drop_already_reported(later: Sequence[Finding], earlier: Sequence[Finding]) -> list[Finding]:
    known = {finding.path for finding in earlier}
    return [f for f in later if f.path not in known]


def _sort_key(finding: Finding) -> tuple[object, ...]:
    return finding.place, finding.id, finding.path
