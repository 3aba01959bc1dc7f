"""Notices when a site answers again, because the slower polls then still report it as lost."""

import time

from govcloud.parallel import Unknown
from health.readings import Readings
from health.status.cloud import CloudStatus


class ReturningSites:
    """`outdated` are the sites that answer now, but that a poll from the time of their silence still counts as lost."""

    def __init__(self) -> None:
        self.outdated: tuple[str, ...] = ()
        self._silent_at: dict[str, float] = {}

    def record(self, status: CloudStatus, newest: Readings, probes_age_s: float, apis_age_s: float) -> None:
        """Record a status. `newest` are its latest probes, and the ages are those of its two slower polls."""
        if not (health := status.services):
            return
        now, answers = time.monotonic(), dict[str, bool]()
        for results in newest.responses.values():
            for name, result in results.items():
                if host := health.hosts.get(name):
                    has_answered = not isinstance(result, Unknown) or result.is_refused
                    answers[host.site] = answers.get(host.site, False) or has_answered
        outdated = []
        for site in status.sites.sites:
            is_unreachable = site.site in health.unreachable_sites
            if not answers.get(site.site, not is_unreachable):
                self._silent_at[site.site] = now
            elif site.site in self._silent_at:
                age_s = max(probes_age_s if is_unreachable else 0.0, apis_age_s if site.error else 0.0)
                outdated += [site.site] if age_s > now - self._silent_at[site.site] else []
        self.outdated = tuple(outdated)
