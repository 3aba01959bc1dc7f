"""Tests that the JUnit report is always well-formed and marks failing findings as failures."""

from xml.etree import ElementTree as ET

from govcloud.text import Text
from tests.topology.formats.test_render import HOSTILE, NOTE
from topology.diagnostics.findings import Severity
from topology.formats.junit import JunitCase, JunitSuite, render_junit

CASE_NAME = Text("asked <&>", "问")


def render_report(*cases: JunitCase, lang: str = "en") -> ET.Element:
    return ET.fromstring(render_junit("validate", [JunitSuite("a b/文.yaml", cases)], {Severity.ERROR}, lang).encode())


def test_report_of_a_hostile_message_is_well_formed() -> None:
    """Markup in a message stays text, and characters XML cannot hold are replaced."""
    root = render_report(JunitCase(CASE_NAME, (NOTE, HOSTILE)), JunitCase(CASE_NAME, (NOTE,)), JunitCase(CASE_NAME))

    (suite,) = root
    assert (suite.get("tests"), suite.get("failures")) == ("3", "1")
    (failure,) = suite.iter("failure")
    assert failure.get("message") == '</failure><x a="1">&��]]>'
    assert "by the way" in str(failure.text)
    assert root.find(".//x") is None
    assert {case.get("file") for case in suite} == {"a b/文.yaml", "whole.yaml"}


def test_passing_case_has_no_child_elements() -> None:
    """CI servers count an empty test case as passed."""
    ((case,),) = render_report(JunitCase(CASE_NAME), lang="zh")

    assert (case.get("name"), len(case)) == ("问", 0)
