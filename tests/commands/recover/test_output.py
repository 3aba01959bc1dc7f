"""Which findings the diagnosis of `recover` lists."""

from types import SimpleNamespace

import pytest

from commands.recover.output import describe_diagnosis
from dr_drills.repair.state import FailedComponent, RepairFinding
from tests.dr_drills.repair.model import SILENT


@pytest.mark.parametrize(("cause", "is_listed"), [("certificate-expiring", True), ("certificate-expired", False)])
def test_failed_check_is_hidden_only_by_a_possible_cause(cause, is_listed):
    """A certificate that is still valid explains nothing."""
    findings = [
        RepairFinding(cause, FailedComponent.CERTIFICATE, "etcd-1", SILENT, needs_operator=True),
        RepairFinding("check-failed", FailedComponent.SERVICE, "db-1", SILENT, rule="S16"),
    ]

    lines = describe_diagnosis(SimpleNamespace(diagnoses={}), findings, ())

    assert any("db-1" in line.en for line in lines) is is_listed
