"""`report verify` on evidence that earlier commits wrote: it is intact, even where today's rules judge it differently.

Each `drill` archive is a drill in a lab. `synthetic` is that commit's report for a journal that its tests built.
"""

import io
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from commands.drill.reports import verify_evidence
from govcloud.console import Console

GOLDEN = Path(__file__).parents[3] / "golden"
UNMEASURED = {"verdict": ("pass", "unknown"), "R19": (None, "unknown")}
SAMPLES: dict[str, dict[str, Any]] = {
    "d2d3bf5/drill": {},
    "f3564a6/oldcity": {},
    "389f4449/drill": UNMEASURED,
    "389f4449/synthetic": {**UNMEASURED, "outage petitions-hotline": (18.1, 42.7)},
    "fea55a82/drill": {},
}


def unpack(sample: str, folder: Path) -> Path:
    subprocess.run(["tar", "-xf", GOLDEN / f"{sample}.tar.xz", "-C", folder], check=True, timeout=60)
    (head,) = folder.rglob("head.json")
    shutil.copy(head, head.parent.with_name("kept.json"))
    return head.parent


def verify(run: Path) -> tuple[int, dict[str, Any]]:
    out = io.StringIO()
    code = verify_evidence(Console("en", as_json=True, out=out, err=io.StringIO()), run, run.with_name("kept.json"))
    return code, json.loads(out.getvalue())


@pytest.mark.parametrize("sample", SAMPLES)
def test_untouched_report_is_intact_and_differences_are_listed_apart(sample: str, tmp_path: Path) -> None:
    """If this fails after a change to verdicts or figures, that change needs a new RULES_REVISION."""
    code, document = verify(unpack(sample, tmp_path))

    assert (code, document["findings"]) == (0, [])
    assert {one["subject"]: (one["stored"], one["current"]) for one in document["judged_differently"]} == SAMPLES[
        sample
    ]


@pytest.mark.slow
@pytest.mark.parametrize("sample", SAMPLES)
@pytest.mark.parametrize(
    ("file", "old", "new", "named"),
    [
        ("report.json", r'("ledger": \{[^}]*"lost": )0', r"\g<1>1", "ledger.lost"),
        ("report.json", '"verdict": "pass"', '"verdict": "fail"', "verdict"),
        ("report.html", 'class="big">', 'class="big">1', "report.html"),
        ("attempts.jsonl", '"acknowledged"', '"refused"', "attempts.jsonl"),
    ],
    ids=["lost rows", "verdict", "figure on the page", "attempts"],
)
def test_edit_of_old_evidence_is_found_and_named(
    sample: str, file: str, old: str, new: str, named: str, tmp_path: Path
) -> None:
    """Only a page from before the first revision of the rules may also differ for an innocent reason."""
    path = unpack(sample, tmp_path) / file
    path.write_text(re.sub(old, new, path.read_text(encoding="utf-8")), encoding="utf-8")
    code, document = verify(path.parent)

    assert code == (5 if file == "report.html" and sample.startswith(("d2d3bf5", "f3564a6")) else 1)
    assert named in document["findings"][0]["message"]["en"]
    assert document["judged_differently"] == []
