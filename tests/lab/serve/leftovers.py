"""Snapshots of a lab's kernel and disk state for finding leftover faults, independent of the lab's records."""

import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from lab.layout import LabLayout
from lab.wan.report import read_link_statuses

NAMESPACES = Path("/run/netns")
READINGS = (
    ("nft", "--stateless", "list", "ruleset"),
    ("tc", "qdisc", "show"),
    ("ip", "-o", "link", "show"),
    ("ip", "route", "show", "table", "all"),
)
PASSING = re.compile(r"\d+: |@if\d+|link-netnsid \d+|link/ether \S+| brd \S+|expires \S+|state (UP|UNKNOWN)")
"""What is another each time a host or its end of a wire is made again."""
BALLAST = "govcloud-drill*"


def snapshot_lab(place: LabLayout) -> frozenset[str]:
    """Return one line per rule, delay, interface, route, link state, frozen cgroup, drill process and drill file."""
    return frozenset((*_networks(place), *_lines(place), *_frozen(place), *_at_work(place), *_files(place)))


def diff_snapshots(before: frozenset[str], after: frozenset[str]) -> list[str]:
    """Return the lines that differ between two snapshots."""
    return sorted(f"+ {line}" for line in after - before) + sorted(f"- {line}" for line in before - after)


def _networks(place: LabLayout) -> Iterator[str]:
    for name in sorted(path.name for path in NAMESPACES.glob(f"{place.name_prefix}*")):
        for words in READINGS:
            told = subprocess.run(
                ["nsenter", f"--net={NAMESPACES / name}", *words],
                capture_output=True,
                text=True,
                timeout=10,
                check=True,
            ).stdout
            yield from (f"{name} {words[0]}: {PASSING.sub('', line).strip()}" for line in told.splitlines())


def _lines(place: LabLayout) -> Iterator[str]:
    for line in read_link_statuses(place.run):
        yield f"{line.name} is {line.state}: {line.latency_ms} ms, {line.loss} lost, {line.bandwidth_mbps} Mbit/s"


def _frozen(place: LabLayout) -> Iterator[str]:
    # The cgroups of a host's short jobs come and go meanwhile. Unlike rglob, os.walk skips a folder that has gone.
    for folder, _, _ in os.walk("/sys/fs/cgroup"):
        with suppress(OSError):
            if place.name_prefix in folder and Path(folder, "cgroup.freeze").read_text().strip() == "1":
                yield f"frozen: {folder}"


def _at_work(place: LabLayout) -> Iterator[str]:
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue  # it has ended meanwhile
        if "drill" in words and any(place.cloud in word for word in words):
            yield f"at work: {' '.join(words)}"


def _files(place: LabLayout) -> Iterator[str]:
    yield from (f"file: {path}" for path in (place.root / "sites").glob(f"*/hosts/*/own/**/{BALLAST}"))
