"""The words of preflight: a check is a row, what it finds is a remark with a verdict."""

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
    """What is there and what is needed; `ask` is for those who run the site, `fix` for the topology."""

    verdict: Verdict
    there: Text
    needed: Text = NOTHING
    ask: Text = NOTHING
    fix: Text = NOTHING

    def anywhere(self, site: str) -> Remark:
        """Return it with the keys that the topology has for any site instead of those for this one."""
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
"""Pure. A fact that could not be read raises its reason, which makes the check unknown."""


@dataclass(frozen=True)
class Check:
    """One row: what is asked of a site. `needed` is what its people have to provide, `reads` are questions.

    `applies` says whether the topology needs it there; `quick` rows are asked before every deployment that creates.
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
    """What a check came to at a site."""

    check: Check
    verdict: Verdict
    remarks: tuple[Remark, ...] = ()

    @property
    def open(self) -> tuple[Remark, ...]:
        """What does not pass."""
        return tuple(remark for remark in self.remarks if remark.verdict is not Verdict.PASS)

    def document(self) -> dict[str, Any]:
        return {"verdict": str(self.verdict), "remarks": [remark.document() for remark in self.remarks]}


def judged(check: Check, needs: Needs, facts: Facts) -> Result:
    """Return what a check makes of the facts."""
    if not check.applies(needs):
        return Result(check, Verdict.NOT_NEEDED)
    if check.reads and isinstance(facts.login, GovcloudError) and "login" not in check.reads:
        return Result(check, Verdict.UNKNOWN)  # why nothing could be asked is told once, by the first check
    remarks: list[Remark] = []
    try:
        remarks.extend(check.judge(needs, facts))
    except GovcloudError as silent:
        remarks.append(Remark(Verdict.UNKNOWN, silent.what, fix=silent.fix))
    found = {remark.verdict for remark in remarks}
    return Result(check, next((v for v in GRAVEST if v in found), Verdict.PASS), tuple(remarks))
