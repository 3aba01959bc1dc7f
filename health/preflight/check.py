"""The types of `govcloud preflight`: checks, their findings and their results."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.text import NOTHING, Text
from health.preflight.facts import SiteFacts
from health.preflight.requirements import SiteRequirements
from health.verdicts import Verdict

VERDICTS_BY_SEVERITY = (Verdict.FAIL, Verdict.UNKNOWN, Verdict.PASS)


@dataclass(frozen=True)
class PreflightFinding:
    """One finding of a preflight check: what was observed and what is required.

    `site_request` is what to ask the site's operators for; `fix` is what the user can change, usually in the topology.
    `is_note` marks a pass that is worth printing. A failure without `stops_deploy` would not make a deployment fail.
    """

    verdict: Verdict
    observed: Text
    needed: Text = NOTHING
    site_request: Text = NOTHING
    fix: Text = NOTHING
    is_note: bool = False
    stops_deploy: bool = True

    def for_any_site(self, site: str) -> PreflightFinding:
        """Return a copy of the finding with the topology path `sites.<site>.` replaced by `sites.*.` in its texts.

        The same problem at several sites then compares equal, and the report lists it once.
        """
        texts = (self.observed, self.needed, self.site_request, self.fix)
        observed, needed, request, fix = (Text(*(s.replace(f"sites.{site}.", "sites.*.") for s in t)) for t in texts)
        return replace(self, observed=observed, needed=needed, site_request=request, fix=fix)

    def document(self) -> dict[str, Any]:
        texts = {"there": self.observed, "needed": self.needed, "ask": self.site_request, "fix": self.fix}
        return {"verdict": str(self.verdict), **{name: text._asdict() for name, text in texts.items()}}


def passed(observed: Text) -> PreflightFinding:
    return PreflightFinding(Verdict.PASS, observed)


def noted(observed: Text, site_request: Text = NOTHING) -> PreflightFinding:
    return PreflightFinding(Verdict.PASS, observed, site_request=site_request, is_note=True)


def failed(observed: Text, needed: Text, site_request: Text = NOTHING, fix: Text = NOTHING) -> PreflightFinding:
    return PreflightFinding(Verdict.FAIL, observed, needed, site_request, fix)


def unknown(observed: Text, needed: Text, site_request: Text = NOTHING, fix: Text = NOTHING) -> PreflightFinding:
    return PreflightFinding(Verdict.UNKNOWN, observed, needed, site_request, fix)


Evaluator = Callable[[SiteRequirements, SiteFacts], Iterable[PreflightFinding]]
"""The function of a preflight check: compares a site's requirements with its facts and yields findings.

If the function reads a fact that could not be queried, an error is raised and the check's verdict is UNKNOWN.
"""


@dataclass(frozen=True)
class PreflightCheck:
    """One preflight check. `needed` describes what the site must provide; `reads` names the facts that it uses.

    `applies` returns whether the topology needs the check at a site. `quick` checks also run before every deployment
    that creates resources.
    """

    id: str
    title: Text
    needed: Text
    evaluate: Evaluator
    reads: tuple[str, ...] = ()
    applies: Callable[[SiteRequirements], bool] = lambda _: True
    quick: bool = False


@dataclass(frozen=True)
class PreflightResult:
    """The verdict and findings of one preflight check at one site. `waiver` is the reason if it is waived."""

    check: PreflightCheck
    verdict: Verdict
    findings: tuple[PreflightFinding, ...] = ()
    waiver: str = ""

    @property
    def problems(self) -> tuple[PreflightFinding, ...]:
        """The findings that did not pass."""
        return tuple(finding for finding in self.findings if finding.verdict is not Verdict.PASS)

    def document(self) -> dict[str, Any]:
        remarks = [finding.document() for finding in self.findings]
        return {"verdict": str(self.verdict), "remarks": remarks, **({"waiver": self.waiver} if self.waiver else {})}


def evaluate_check(check: PreflightCheck, needs: SiteRequirements, facts: SiteFacts) -> PreflightResult:
    """Run one preflight check on the data read from a site, and return its findings with their worst verdict.

    A waived check runs too, so that the report shows what the waiver covers.
    """
    if not check.applies(needs):
        return PreflightResult(check, Verdict.NOT_NEEDED)
    result = _run_check(check, needs, facts)
    waiver = next((reason for waived, reason in needs.declared.waived_checks.items() if waived == check.id), "")
    return replace(result, verdict=Verdict.WAIVED, waiver=waiver) if waiver else result


def _run_check(check: PreflightCheck, needs: SiteRequirements, facts: SiteFacts) -> PreflightResult:
    if check.reads and isinstance(facts.login, GovcloudError) and "login" not in check.reads:
        return PreflightResult(check, Verdict.UNKNOWN)  # the login check alone reports the failed login
    findings: list[PreflightFinding] = []
    try:
        findings.extend(check.evaluate(needs, facts))
    except GovcloudError as error:
        findings.append(PreflightFinding(Verdict.UNKNOWN, error.what, fix=error.fix))
    verdicts = {finding.verdict for finding in findings}
    return PreflightResult(
        check, next((v for v in VERDICTS_BY_SEVERITY if v in verdicts), Verdict.PASS), tuple(findings)
    )
