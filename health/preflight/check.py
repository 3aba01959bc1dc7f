"""The types of `govcloud preflight`: checks, their findings and their results."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.text import NOTHING, Text
from health.preflight.facts import Facts
from health.preflight.needs import Needs
from health.verdicts import Verdict

GRAVEST = (Verdict.FAIL, Verdict.UNKNOWN, Verdict.PASS)


@dataclass(frozen=True)
class Remark:
    """One finding of a preflight check: what was observed and what is required.

    `site_request` is what to ask the site's operators for; `fix` is what the user can change, usually in the topology.
    """

    verdict: Verdict
    there: Text
    needed: Text = NOTHING
    ask: Text = NOTHING
    fix: Text = NOTHING

    def anywhere(self, site: str) -> Remark:
        """Return a copy with `sites.<site>.` replaced by `sites.*.`, so that equal findings of sites can be merged."""
        texts = (self.there, self.needed, self.ask, self.fix)
        return Remark(self.verdict, *(Text(*(part.replace(f"sites.{site}.", "sites.*.") for part in t)) for t in texts))

    def document(self) -> dict[str, Any]:
        texts = {"there": self.there, "needed": self.needed, "ask": self.ask, "fix": self.fix}
        return {"verdict": str(self.verdict), **{name: text._asdict() for name, text in texts.items()}}


def passed(there: Text) -> Remark:
    return Remark(Verdict.PASS, there)


def failed(there: Text, needed: Text, ask: Text = NOTHING, fix: Text = NOTHING) -> Remark:
    return Remark(Verdict.FAIL, there, needed, ask, fix)


def unknown(there: Text, needed: Text, ask: Text = NOTHING, fix: Text = NOTHING) -> Remark:
    return Remark(Verdict.UNKNOWN, there, needed, ask, fix)


Judge = Callable[[Needs, Facts], Iterable[Remark]]
"""A pure function that evaluates one check. Reading an unavailable fact raises, which makes the check unknown."""


@dataclass(frozen=True)
class Check:
    """One preflight check. `needed` describes what the site must provide; `reads` names the facts that it uses.

    `applies` returns whether the topology needs the check at a site. `quick` checks also run before every deployment
    that creates resources.
    """

    id: str
    title: Text
    needed: Text
    judge: Judge
    reads: tuple[str, ...] = ()
    applies: Callable[[Needs], bool] = lambda _: True
    quick: bool = False


@dataclass(frozen=True)
class Result:
    """The verdict and findings of one preflight check at one site."""

    check: Check
    verdict: Verdict
    remarks: tuple[Remark, ...] = ()

    @property
    def open(self) -> tuple[Remark, ...]:
        """The findings that did not pass."""
        return tuple(remark for remark in self.remarks if remark.verdict is not Verdict.PASS)

    def document(self) -> dict[str, Any]:
        return {"verdict": str(self.verdict), "remarks": [remark.document() for remark in self.remarks]}


def judged(check: Check, needs: Needs, facts: Facts) -> Result:
    """Evaluate one check against the facts of a site."""
    if not check.applies(needs):
        return Result(check, Verdict.NOT_NEEDED)
    if check.reads and isinstance(facts.login, GovcloudError) and "login" not in check.reads:
        return Result(check, Verdict.UNKNOWN)  # the login check alone reports the failed login
    remarks: list[Remark] = []
    try:
        remarks.extend(check.judge(needs, facts))
    except GovcloudError as silent:
        remarks.append(Remark(Verdict.UNKNOWN, silent.what, fix=silent.fix))
    found = {remark.verdict for remark in remarks}
    return Result(check, next((v for v in GRAVEST if v in found), Verdict.PASS), tuple(remarks))
