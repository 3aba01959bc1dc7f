"""Runs smoke tests in parallel, retrying each until it passes or the timeout expires."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer, Unknown, ask
from govcloud.text import Text
from health.verdicts import Row, Verdict

PAUSE = 1.0
GRACE = 5.0
"""Extra seconds for an attempt that is still running when the timeout expires."""


class Disproved(Exception):
    """A smoke test got a wrong response. The test is retried, because the service may still converge."""

    def __init__(self, en: str, zh: str) -> None:
        super().__init__(en)
        self.message = Text(en, zh)


@dataclass(frozen=True)
class Proof:
    """One smoke test. `run` returns a success message, or raises Disproved.

    A refused connection also fails the test; any other error makes its result unknown.
    """

    rule: str
    subject: str
    where: str
    run: Callable[[], Text]


def prove(proofs: tuple[Proof, ...], seconds: float) -> tuple[Row, ...]:
    """Run all smoke tests in parallel, retrying each until it passes; return their results within about `seconds`."""
    until = time.monotonic() + seconds
    told = ask({number: partial(_insist, proof, until) for number, proof in enumerate(proofs)}, seconds + GRACE)
    return tuple(
        _row(proof, Verdict.UNKNOWN, row.reason, seconds) if isinstance(row := told[number], Unknown) else row
        for number, proof in enumerate(proofs)
    )


def _insist(proof: Proof, until: float) -> Row:
    began = time.monotonic()
    while True:
        verdict, message = _try(proof)
        if verdict is Verdict.PASS or time.monotonic() + PAUSE > until:
            return _row(proof, verdict, message, time.monotonic() - began)
        time.sleep(PAUSE)


def _try(proof: Proof) -> tuple[Verdict, Text]:
    try:
        return Verdict.PASS, proof.run()
    except Disproved as error:
        return Verdict.FAIL, error.message
    except NoAnswer as error:
        return Verdict.FAIL if error.shut else Verdict.UNKNOWN, error.what
    except GovcloudError as error:
        return Verdict.UNKNOWN, error.what


def _row(proof: Proof, verdict: Verdict, message: Text, seconds: float) -> Row:
    return Row(proof.rule, verdict, proof.subject, proof.where, message, seconds)
