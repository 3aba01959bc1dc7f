"""The preflight report: results by site, with identical problems merged."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.text import Text
from health.preflight.check import Check, Remark, Result
from health.verdicts import exit_code

NEEDED = Text("needed", "需要")
ASK = Text("ask the site's team", "请中心运维团队处理")
FIX = Text("fix on your side", "您可自行处理")


@dataclass(frozen=True)
class Detail:
    """One problem in the report, with the sites where it occurs and the checks that it affects."""

    sites: tuple[str, ...]
    checks: tuple[Check, ...]
    remark: Remark

    def text(self) -> Text:
        """Return the message: the cause, what is required, what to ask the site's team for, and the user's own fix."""
        remark, titles = self.remark, [check.title for check in self.checks]
        head = Text(
            f"{', '.join(self.sites)}, {'; '.join(title.en for title in titles)}: {remark.there.en}",
            f"{'、'.join(self.sites)}，{'；'.join(title.zh for title in titles)}：{remark.there.zh}",
        )
        rows = [
            (word, text) for word, text in ((NEEDED, remark.needed), (ASK, remark.ask), (FIX, remark.fix)) if text.en
        ]
        return Text(
            "\n".join([head.en, *(f"  {word.en}: {text.en}" for word, text in rows)]),
            "\n".join([head.zh, *(f"  {word.zh}：{text.zh}" for word, text in rows)]),
        )


@dataclass(frozen=True)
class PreflightReport:
    """The result of `govcloud preflight`: each site's results, in the order of the checks."""

    cloud: str
    checks: tuple[Check, ...]
    sites: Mapping[str, tuple[Result, ...]]

    @property
    def exit_code(self) -> int:
        """0 if every check passed, 1 if one failed, 5 if none failed but a result is unknown."""
        return exit_code(result.verdict for results in self.sites.values() for result in results)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """Always empty: failed checks are part of the report, not separate errors."""
        return ()

    def details(self) -> Iterator[Detail]:
        """Yield the problems in the order of the checks, merging those that several sites or checks share."""
        said: dict[Remark, dict[str, list[tuple[Check, Remark]]]] = {}
        for number, check in enumerate(self.checks):
            for site, results in self.sites.items():
                for remark in dict.fromkeys(results[number].open):
                    said.setdefault(remark.anywhere(site), {}).setdefault(site, []).append((check, remark))
        for alike, places in said.items():
            by_checks: dict[tuple[Check, ...], list[str]] = {}
            for site, found in places.items():
                by_checks.setdefault(tuple(check for check, _ in found), []).append(site)
            for checks, sites in by_checks.items():
                yield Detail(tuple(sites), checks, alike if len(sites) > 1 else places[sites[0]][0][1])

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "checks": {check.id: check.title._asdict() for check in self.checks},
            "sites": {
                site: {result.check.id: result.document() for result in results} for site, results in self.sites.items()
            },
        }
