"""Renders findings as JUnit XML, which CI servers show as test results."""

import re
from collections.abc import Collection, Sequence
from typing import NamedTuple
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Severity
from topology.formats.repository import repository_relative_path

_NOT_XML = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


class JunitCase(NamedTuple):
    """One JUnit test case and its findings."""

    name: Text
    findings: tuple[Finding, ...] = ()


class JunitSuite(NamedTuple):
    """The JUnit test cases of one topology; `name` is its path."""

    name: str
    cases: tuple[JunitCase, ...]


def render_junit(command: str, suites: Sequence[JunitSuite], failing: Collection[Severity], lang: str) -> str:
    """Return JUnit XML with one suite per topology. A case fails if a finding has one of the `failing` severities."""
    root = Element("testsuites", name=f"govcloud {command}")
    for suite in suites:
        failed = sum(any(finding.severity in failing for finding in case.findings) for case in suite.cases)
        counted = {"tests": str(len(suite.cases)), "failures": str(failed), "errors": "0"}
        shown = SubElement(root, "testsuite", {"name": _sanitize_xml(suite.name), **counted})
        for case in suite.cases:
            _add_case(shown, suite.name, case, failing, lang)
    indent(root)
    # Use character references, so that the output does not depend on the terminal's encoding.
    plain = tostring(root, encoding="unicode").encode("ascii", "xmlcharrefreplace").decode()
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{plain}'


def _add_case(suite: Element, name: str, case: JunitCase, failing: Collection[Severity], lang: str) -> None:
    file = repository_relative_path(case.findings[0].place.file if case.findings else name)
    shown = SubElement(
        suite,
        "testcase",
        name=_sanitize_xml(case.name.say(lang)),
        classname=_sanitize_xml(name),
        file=_sanitize_xml(file),
    )
    if not case.findings:
        return
    against = next((finding for finding in case.findings if finding.severity in failing), None)
    part = SubElement(shown, "failure" if against else "system-out")
    if against:
        part.attrib |= {"type": against.id, "message": _sanitize_xml(against.message.say(lang))}
    part.text = _sanitize_xml("\n".join(finding.say(lang) for finding in case.findings))


def _sanitize_xml(text: str) -> str:
    """Return text without the characters that XML 1.0 cannot hold."""
    return _NOT_XML.sub("�", text)
