"""Each invalid topology in tests/bad yields the findings that its first line lists, with path and position."""

import re
from pathlib import Path

import jsonschema
import pytest
import yaml

from tests.topology.town import BAD, list_shipped_topologies, write_town
from topology.addressing.ledger_rules import LEDGER_RULES
from topology.changes.rules import CHANGE_RULES
from topology.checks.program_sources import PROGRAM_SOURCE_RULES
from topology.diagnostics.findings import Severity
from topology.formats.catalogue import RULES
from topology.language.schema import json_schema
from topology.language.text_rules import BAD_APPROVER, MULTIPLE_CLOUDS, SYMLINKED_FOLDER
from topology.load import read
from topology.review.acceptance import ACCEPTANCE_RULES
from topology.review.estate import ESTATE_REVIEWS
from topology.review.run import REVIEW_RULES

FILES = sorted(BAD.glob("*.yaml"))
EXPECTED_FINDING = re.compile(r"(T\d{3}) (.+?) (\d+:\d+)(?:; |$)")
# JSON Schema cannot check host bits or the value of a duration, and JSON has no NaN.
BEYOND_SCHEMA = {"network-host-bits", "latency-nan", "application-zero-timeout"}


def read_expected_findings(path: Path) -> list[tuple[str, str, str]]:
    """Return (id, dotted path or -, line:column) for each finding that the first line lists."""
    first = path.read_bytes().split(b"\n", 1)[0].decode()
    assert first.startswith("# expect: "), path
    return sorted(EXPECTED_FINDING.findall(first.removeprefix("# expect: ")))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_bad_topology_yields_the_listed_findings(path: Path) -> None:
    """There are no findings besides those in the first line."""
    findings = read(path).findings

    actual = sorted((f.id, f.path or "-", f"{f.place.line}:{f.place.column}") for f in findings)

    assert actual == read_expected_findings(path)


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_bad_topology_is_rejected_with_bilingual_findings(path: Path) -> None:
    """An error prevents loading, and each finding has a printable message and fix in both languages."""
    reading = read(path)

    refused = any(RULES[rule_id].severity is Severity.ERROR for rule_id, _, _ in read_expected_findings(path))
    assert (reading.cloud is None) == refused
    for finding in reading.findings:
        texts = (*finding.message, *finding.fix, finding.path)
        assert all(part.isprintable() for part in texts)
        assert all((*finding.message, *finding.fix))
        assert re.search("[\u4e00-\u9fff]", finding.message.zh)


def test_bad_topologies_cover_every_rule() -> None:
    """Each rule is triggered by a file, except the folder, ledger, change, program and review rules, which have their own tests."""
    triggered = {rule_id for path in FILES for rule_id, _, _ in read_expected_findings(path)}
    tested_elsewhere = {
        rule.id
        for rule in (
            MULTIPLE_CLOUDS,
            SYMLINKED_FOLDER,
            BAD_APPROVER,
            *LEDGER_RULES,
            *CHANGE_RULES,
            *PROGRAM_SOURCE_RULES,
            *ACCEPTANCE_RULES,
            *(review.rule for review in (*REVIEW_RULES, *ESTATE_REVIEWS)),
        )
    }

    assert triggered == set(RULES) - tested_elsewhere


def test_bad_topologies_number_at_least_sixty() -> None:
    """The parametrized tests would pass trivially if the files were not found."""
    assert len(FILES) >= 60


@pytest.mark.parametrize("path", list_shipped_topologies(), ids=lambda path: path.stem)
def test_shipped_topology_has_no_findings(path: Path) -> None:
    """Valid topologies pass, as a control for the tests above."""
    reading = read(path)

    assert reading.findings == ()
    assert reading.cloud is not None


def test_town_has_no_findings(tmp_path: Path) -> None:
    """The base topology that other tests modify is valid."""
    assert read(write_town(tmp_path)).findings == ()


@pytest.fixture(scope="module")
def validator() -> jsonschema.Draft202012Validator:
    return jsonschema.Draft202012Validator(json_schema())


@pytest.mark.parametrize(
    "path",
    [p for p in FILES if all(rule_id.startswith("T1") for rule_id, _, _ in read_expected_findings(p))],
    ids=lambda path: path.stem,
)
def test_schema_error_is_also_rejected_by_json_schema(path: Path, validator: jsonschema.Draft202012Validator) -> None:
    """An editor reports the same errors as the loader, as far as JSON Schema can express them."""
    valid = validator.is_valid(yaml.safe_load(path.read_bytes()))

    assert valid == (path.stem in BEYOND_SCHEMA)
