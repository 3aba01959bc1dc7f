"""The preflight report: results by site, with identical problems merged."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, PreflightResult
from health.verdicts import Verdict, exit_code_for

NEEDED_LABEL = Text("needed", "需要")
SITE_REQUEST_LABEL = Text("ask the site's team", "请中心运维团队处理")
FIX_LABEL = Text("fix on your side", "您可自行处理")


@dataclass(frozen=True)
class PreflightProblem:
    """One problem in the report, with the sites where it occurs and the checks that it affects."""

    sites: tuple[str, ...]
    checks: tuple[PreflightCheck, ...]
    finding: PreflightFinding

    def text(self) -> Text:
        """Format the problem: what was found, what is required, and what the site's team or the user can do."""
        finding, titles = self.finding, [check.title for check in self.checks]
        ids = ", ".join(check.id for check in self.checks)
        head = Text(
            f"{', '.join(self.sites)}, {'; '.join(title.en for title in titles)} ({ids}): {finding.observed.en}",
            f"{'、'.join(self.sites)}，{'；'.join(title.zh for title in titles)}（{ids}）：{finding.observed.zh}",
        )
        lines = [
            (label, text)
            for label, text in (
                (NEEDED_LABEL, finding.needed),
                (SITE_REQUEST_LABEL, finding.site_request),
                (FIX_LABEL, finding.fix),
            )
            if text.en
        ]
        return Text(
            "\n".join([head.en, *(f"  {label.en}: {text.en}" for label, text in lines)]),
            "\n".join([head.zh, *(f"  {label.zh}：{text.zh}" for label, text in lines)]),
        )


@dataclass(frozen=True)
class PreflightReport:
    """The result of `govcloud preflight`: each site's results, in the order of the checks."""

    cloud: str
    checks: tuple[PreflightCheck, ...]
    sites: Mapping[str, tuple[PreflightResult, ...]]

    @property
    def exit_code(self) -> int:
        """0 if every check passed or is waived, 1 if one failed, 5 if none failed but a result is unknown."""
        return exit_code_for(result.verdict for results in self.sites.values() for result in results)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """Always empty: failed checks are part of the report, not separate errors."""
        return ()

    def list_problems(self) -> Iterator[PreflightProblem]:
        """Yield the problems in the order of the checks, merging those that several sites or checks share."""
        grouped: dict[PreflightFinding, dict[str, list[tuple[PreflightCheck, PreflightFinding]]]] = {}
        for number, check in enumerate(self.checks):
            for site, results in self.sites.items():
                problems = () if results[number].verdict is Verdict.WAIVED else results[number].problems
                for finding in dict.fromkeys(problems):
                    grouped.setdefault(finding.for_any_site(site), {}).setdefault(site, []).append((check, finding))
        for generic, by_site in grouped.items():
            by_checks: dict[tuple[PreflightCheck, ...], list[str]] = {}
            for site, site_findings in by_site.items():
                by_checks.setdefault(tuple(check for check, _ in site_findings), []).append(site)
            for checks, sites in by_checks.items():
                yield PreflightProblem(tuple(sites), checks, generic if len(sites) > 1 else by_site[sites[0]][0][1])

    def list_waivers(self) -> Iterator[Text]:
        """Yield a message for each waived check, with its reason and the problems that it covers."""
        for site, results in self.sites.items():
            for result in (result for result in results if result.waiver):
                check, reason = result.check, result.waiver
                head = Text(
                    f"{site}, {check.title.en} ({check.id}) is waived: {reason}",
                    f"{site}，{check.title.zh}（{check.id}）已豁免：{reason}",
                )
                lines = [head, *(problem.observed for problem in result.problems)]
                yield Text("\n  ".join(line.en for line in lines), "\n  ".join(line.zh for line in lines))

    def list_notes(self) -> Iterator[Text]:
        """Yield the informational findings, which do not affect a verdict."""
        for site, results in self.sites.items():
            for result in results:
                for finding in (finding for finding in result.findings if finding.is_note):
                    text = PreflightProblem((site,), (result.check,), finding).text()
                    yield Text(f"note: {text.en}", f"提示：{text.zh}")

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
