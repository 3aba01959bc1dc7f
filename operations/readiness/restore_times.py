"""Predicts how long each application's restore would take, from the last restore test of its database services."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from dr_drills.evidence.report.history import read_rehearsal_reports
from operations.readiness.data import MAX_RESTORE_AGE
from operations.readiness.evidence import RecoveryEvidence
from operations.restore.files import list_application_data
from topology.derived.applications import list_applications

Durations = tuple[float | None, float | None, bool]
"""The seconds of a restore with its comparison and of the put-back (None is unknown), and whether that is scaled."""


class RestorePrediction(NamedTuple):
    """The seconds for an application's databases. Files take as long as their changes, which no test can know."""

    application: str
    rto_s: int | None
    compare_s: float | None
    put_back_s: float | None
    has_files: bool
    is_estimate: bool = False

    @property
    def is_within_rto(self) -> bool | None:
        if self.rto_s is None:
            return None
        if (self.compare_s or 0) + (self.put_back_s or 0) > self.rto_s:
            return False
        return None if self.has_files or None in {self.compare_s, self.put_back_s} else True

    def document(self) -> dict[str, Any]:
        return self._asdict() | {"within_rto": self.is_within_rto}


def predict_restores(evidence: RecoveryEvidence) -> tuple[RestorePrediction, ...]:
    cloud, copies = evidence.workspace.cloud, _read_tested_copies(evidence)
    tiers = {name: one.tier for name, one in cloud.services.items()}
    tiers |= {one.current_name: one.spec.tier for one in list_applications(cloud)}
    found = []
    for name, data in list_application_data(cloud).items():
        own = [_predict_database(copies.get(service, ()), database) for service, database in data.databases]
        compare_s, put_back_s = (_add_seconds([one[step] for one in own]) for step in (0, 1))
        tier = cloud.tiers.get(tiers[name] or "")
        rto_s, is_estimate = tier.rto if tier else None, put_back_s is not None and any(one[2] for one in own)
        found.append(RestorePrediction(name, rto_s, compare_s, put_back_s, bool(data.accounts), is_estimate))
    return tuple(found)


def _add_seconds(parts: Sequence[float | None]) -> float | None:
    return None if None in parts else round(sum(filter(None, parts)), 1)


def _read_tested_copies(evidence: RecoveryEvidence) -> dict[str, Sequence[Mapping[str, Any]]]:
    """Return the copies of each service's last test, if that passed lately."""
    finished = (report for report in read_rehearsal_reports(evidence.workspace.home) if report.get("ended"))
    last = {report["service"]: report for report in sorted(finished, key=lambda report: str(report["ended"]))}
    return {
        service: report["copies"]
        for service, report in last.items()
        if report["verdict"] == "pass" and evidence.now - datetime.fromisoformat(report["ended"]) <= MAX_RESTORE_AGE
    }


def _predict_database(copies: Sequence[Mapping[str, Any]], database: str) -> Durations:
    """Use the slowest repository. Only the first copy from each includes the download and the replay."""
    first = {copy["repository"]: copy for copy in reversed(copies)}
    compared, loaded = [], []
    for copy in copies:
        is_sample = copy.get("loaded") == "sample"
        if own := copy.get("predictions", {}).get(database):
            return own["compare_s"], own["put_back_s"], is_sample
        if any(table["database"] == database for table in copy.get("tables", ())):
            start = first[copy["repository"]]
            compared.append(copy["seconds"] + (0 if start is copy else start["seconds"]))
            if (seconds := copy.get("estimated_load_seconds" if is_sample else "load_seconds")) is not None:
                loaded.append((seconds, is_sample))
    load_seconds, is_sample = max(loaded) if loaded else (None, False)
    return max(compared, default=None), load_seconds, is_sample
