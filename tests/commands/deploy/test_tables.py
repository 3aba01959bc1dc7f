"""How the output of `deploy` ends."""

import io
from pathlib import Path
from types import SimpleNamespace

import pytest
from rich.cells import cell_len

from commands.deploy.tables import print_deployment
from govcloud.console import Console
from govcloud.text import Text
from health.smoke_tests.verify import VerifyReport
from health.verdicts import CheckResult, Verdict
from operations.deploy import DeployReport
from tests.operations.test_deploy import BUILT

CONFIGURED = SimpleNamespace(exit_code=0, messages=(), plays=(), hosts=(), changed=0, seconds=1.0, document=dict)


@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize(("verdict", "code"), [(Verdict.SKIPPED, 0), (Verdict.FAIL, 1), (Verdict.UNKNOWN, 5)])
def test_only_smoke_tests_that_did_not_pass_are_named(lang: str, verdict: Verdict, code: int) -> None:
    """The output fits 100 columns, and its last line suggests `status` only after a success."""
    message = Text("a long finding " * 20, "很长的说明" * 20)
    rows = (
        CheckResult("V01", Verdict.PASS, "records", "east", message),
        CheckResult("V10", verdict, "tax", "", message),
    )
    report, out = DeployReport(BUILT, CONFIGURED, VerifyReport(rows)), io.StringIO()

    assert print_deployment(Console(lang, out=out, err=out), report, Path("my city.yaml")) == code

    lines = out.getvalue().splitlines()
    assert max(map(cell_len, lines)) <= 100
    assert (out.getvalue().count("V01"), out.getvalue().count("V10")) == (0, 1)
    assert lines[-1].endswith("govcloud status 'my city.yaml'") == (code == 0)
