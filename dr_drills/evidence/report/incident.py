"""Computes an incident's outage and data loss, with bounds, from the evidence of its runs. No I/O.

Nobody measured the failure, so it lies between two facts: the newest commit that any host holds, when the service
still worked, and the first time at which an operator's command saw it down. A replica that was cut off long before the
failure makes these bounds wide, and the hosts that return later narrow them.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from dr_drills.evidence.report.incident_runs import IncidentRun, ReturnedData, format_time, list_incident_runs
from dr_drills.evidence.report.record import RunRecord
from topology.planning.steps import PlanKind

Figures = dict[str, Any]
SAME_COMMIT_S = 0.001
"""Two hosts' times for one commit can differ by this much, because some sources round to milliseconds."""
MAX_STANDBY_GAP_S = 30.0
"""A lost standby that returns further behind the promoted copy than this may have come back from a snapshot."""
LOSSLESS_PLANS = frozenset({PlanKind.FAILOVER, PlanKind.SERVE_ALONE, PlanKind.RESTART, PlanKind.CITY_SWITCHOVER})
"""The plans that can open an incident and keep a primary with every acknowledged write."""


@dataclass(frozen=True)
class ServiceEvidence:
    """What the runs of an incident show about one database. Times are Unix times, and None is unknown."""

    name: str
    runs: Sequence[IncidentRun]

    @cached_property
    def failed_runs(self) -> list[IncidentRun]:
        """The runs that found the service down. There are none if the first run's journal was not available."""
        return [run for run in self.runs if self.name in run["seen_down"]]

    @cached_property
    def restored_at(self) -> float | None:
        times = (run["restored_at"].get(self.name) for run in self.runs if self.failed_runs)
        return next(filter(None, times), None)

    @cached_property
    def returned(self) -> Mapping[str, Any]:
        """The copies that the returned hosts saved, and their total."""
        return next((run["returned"][self.name] for run in reversed(self.runs) if self.name in run["returned"]), {})

    @cached_property
    def skew_s(self) -> float:
        return max((host["skew_s"] for host in self._list_hosts(self.runs) if "skew_s" in host), default=0.0)

    @cached_property
    def kept_at(self) -> float | None:
        """The last commit of the promoted copy. Only later writes can be lost."""
        if not self.failed_runs:
            return None
        last = self.failed_runs[-1]
        # A run that repeats an interrupted promotion finds newer commits there, so the oldest reading counts.
        hosts = (host for host in self._list_hosts(self.failed_runs) if host["site"] == last["to"])
        oldest = min((max(host["commits"]) for host in hosts if host.get("commits")), default=None)
        return oldest if oldest is not None and self._is_before_promotion(oldest) else None

    @cached_property
    def saved_commits(self) -> list[float]:
        return [at for copy in self.returned.get("copies", ()) for at in copy.get("commits", ())]

    @cached_property
    def old_commits(self) -> list[float]:
        """The commits of the old primary that any host showed."""
        held = (at for host in self._list_hosts(self.runs) for at in host.get("commits", ()))
        return [at for at in (*held, *self.saved_commits) if self._is_before_promotion(at)]

    @cached_property
    def _returned_hosts(self) -> list[Mapping[str, Any]]:
        """The first later reading in which every host of the lost sites showed its commits."""
        lost, later = self.failed_runs[-1]["lost"], [run for run in self.runs if run not in self.failed_runs]
        readings = ([host for host in self._list_hosts([run]) if host["site"] in lost] for run in later)
        return next((one for one in readings if all(host.get("commits") for host in one)), [])

    @cached_property
    def last_old_commit(self) -> float | None:
        """The old primary's very last commit. It is known only if every lost host returned with its data unchanged.

        A host that returns empty, older or already resynchronised has nothing to save, which proves nothing.
        """
        if self.kept_at is None or not self._returned_hosts:
            return None
        newest = max(*self.saved_commits, *(at for host in self._returned_hosts for at in host["commits"]), 0.0)
        return newest if newest >= self.kept_at - SAME_COMMIT_S and self._is_before_promotion(newest) else None

    @cached_property
    def has_every_acknowledged_write(self) -> bool:
        """Whether the promoted copy is proved complete, so that any commits that it lacks were never acknowledged.

        Either it had the record that commits waited for it, or the standby with that record had nothing to save, or
        each commit needed two sites, and of the two that were lost, one came back without a later commit.
        """
        if not self.failed_runs:
            return False
        run, kept = self.failed_runs[0], self.kept_at
        if any(one["plan"] == PlanKind.FAILBACK and self.name in one.get("waived", ()) for one in self.runs):
            return False
        if self.name in run.get("lossless", ()) and run["to"] == self.failed_runs[-1]["to"]:
            return True
        unchanged = {
            name for name, one in self.returned.get("data", {}).items() if one["state"] != ReturnedData.CHANGED
        }
        if any(host.get("has_every_write") and host["host"] in unchanged for host in self._list_hosts([run])):
            return True
        if self.name not in run.get("at_two_sites", ()) or kept is None or self.last_old_commit is None:
            return False
        contained = {site for one in self.runs for site in one.get("contained", {}).get(self.name, ())}
        contained |= {
            one["site"] for one in self.returned.get("data", {}).values() if one["state"] == ReturnedData.COMPARED
        }
        hosts = (host for host in self._returned_hosts if host["site"] in contained)
        return len(run["lost"]) == 2 and any(max(host["commits"]) > kept - MAX_STANDBY_GAP_S for host in hosts)

    @cached_property
    def has_nothing_to_save(self) -> bool:
        """Whether the hosts themselves show that nothing is missing. This needs no reading from before they rejoined.

        A host saves its later commits before it discards them. Where a plan could lose writes, each lost host must also
        be known to have compared its data.
        """
        hosts = self.returned.get("data", {}).values()
        if not hosts or self.returned["errors"] or any(one["state"] == ReturnedData.CHANGED for one in hosts):
            return False
        lossy = [run for run in self.runs if run["may_lose_data"]]
        lost = [one for one in hosts if any(one["site"] in run["lost"] for run in lossy)]
        is_known = bool(lossy) or self.runs[0]["plan"] in LOSSLESS_PLANS
        return is_known and all(one["state"] == ReturnedData.COMPARED for one in lost)

    def bound_outage(self) -> Figures:
        served = max(self.old_commits, default=None)
        still_down = self.failed_runs[-1]["still_down_at"] if self.failed_runs else None
        # A commit after a sighting shows that the service was only out of that operator's reach, or came back.
        sightings = [run["seen_down"][self.name] for run in self.failed_runs]
        seen = min((at for at in sightings if served is None or at >= served - self.skew_s), default=still_down)
        earliest, latest = _add(served, -self.skew_s), _add(seen, self.skew_s)
        return {
            "began_earliest": earliest,
            "began_latest": latest,
            "ended_earliest": still_down,
            "ended_latest": self.restored_at,
            "low_s": _measure_span(latest, still_down),
            "high_s": _measure_span(earliest, self.restored_at),
        }

    def bound_loss(self) -> Figures:
        """Return the span of the writes that may be lost, the age of the oldest, and the number that was saved."""
        kept, last, count = self.kept_at, self.last_old_commit, self.returned.get("transactions")
        if self.has_every_acknowledged_write:
            at = kept or self.failed_runs[-1]["still_down_at"]
            nothing = {"low_s": 0.0, "high_s": 0.0, "transactions": 0, "exact": True}
            return {"from": at, "until": at, **nothing, "at_two_sites": True}
        is_nothing_lost = kept is not None and last is not None and last <= kept + SAME_COMMIT_S
        if not count and not (count == 0 and (is_nothing_lost or self.has_nothing_to_save)):
            count = None
        lost = [at for at in self.old_commits if count and kept is not None and at > kept + SAME_COMMIT_S]
        # Until the new primary took a write, the old one may have accepted some that only it holds.
        end = last if count is not None and self.returned["exact"] and (lost or not count) else None
        end = end or (self.restored_at and max([self.restored_at, *self.saved_commits]))
        start, until = _add(kept, -self.skew_s), _add(end, self.skew_s)
        return {
            "from": start,
            "until": until,
            "low_s": round(max(lost) - min(lost), 3) if lost else 0.0,
            "high_s": 0.0 if count == 0 else _measure_span(start, until),
            "transactions": count,
            "exact": count is not None and self.returned["exact"],
        }

    def _list_hosts(self, runs: Iterable[IncidentRun]) -> list[Mapping[str, Any]]:
        return [host for run in runs for host in run["hosts"] if host["service"] == self.name]

    def _is_before_promotion(self, at: float) -> bool:
        return bool(self.failed_runs) and at <= self.failed_runs[-1]["still_down_at"] + self.skew_s


_COMBINERS: dict[str, Callable[[list[Any]], Any]] = {
    **dict.fromkeys(("began_earliest", "began_latest", "from"), min),
    **dict.fromkeys(("ended_earliest", "ended_latest", "until", "low_s", "high_s"), max),
    "transactions": sum,
    **dict.fromkeys(("exact", "at_two_sites"), all),
}
_TIME_KEYS = frozenset({"began_earliest", "began_latest", "ended_earliest", "ended_latest", "from", "until"})


def build_incident(record: RunRecord) -> dict[str, Any] | None:
    """Return the `incident` section of a run's report, or None if the run is a drill or a planned switchover."""
    if not (runs := list_incident_runs(record)):
        return None
    services = [
        ServiceEvidence(name, [run for run in runs if name in run["services"]]) for name in runs[-1]["services"]
    ]
    figures = {one.name: {"outage": one.bound_outage(), "loss": one.bound_loss()} for one in services}
    return {
        "id": runs[0]["run"],
        "state": "complete" if runs[-1]["ends_incident"] else "open",
        **{part: _format_figures(_combine([one[part] for one in figures.values()])) for part in ("outage", "loss")},
        "saved": [
            {"service": one.name, **{key: copy[key] for key in ("host", "path", "transactions", "exact", "command")}}
            for one in services
            for copy in one.returned.get("copies", ())
        ],
        "decisions": sorted((one for run in runs for one in run["decisions"]), key=lambda one: one["at"]),
        "clock_skew_s": max(one.skew_s for one in services),
        "services": {
            name: {part: _format_figures(one) for part, one in parts.items()} for name, parts in figures.items()
        },
        "runs": runs,
    }


def _combine(parts: Sequence[Figures]) -> Figures:
    """Return the figures that cover several databases. What is unknown for one is unknown for all."""
    columns = {key: [part[key] for part in parts] for key in parts[0] if all(key in part for part in parts)}
    return {key: None if None in values else _COMBINERS[key](values) for key, values in columns.items()}


def _format_figures(figures: Figures) -> Figures:
    return {key: format_time(value) if key in _TIME_KEYS else value for key, value in figures.items()}


def _add(at: float | None, seconds: float) -> float | None:
    return None if at is None else at + seconds


def _measure_span(start: float | None, end: float | None) -> float | None:
    return None if start is None or end is None else round(max(0.0, end - start), 3)
