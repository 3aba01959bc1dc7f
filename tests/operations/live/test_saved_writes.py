"""The saved writes of a MySQL member are followed like those of a PostgreSQL server."""

from health.kinds.mysql import RULES, GroupView
from health.status.report import HealthReport, _evaluate_view
from operations.live.saved_writes import update_saved_writes
from tests.dr_drills.city import SILENT
from tests.playbooks.host.mysql.test_group import NAMES, build_online


def report(**changes):
    members = {name: build_online(name, is_serving=name == "north") for name in NAMES} | changes
    return HealthReport((_evaluate_view(GroupView("content", members, has_backups=False), RULES),))


def test_saved_file_is_forgotten_only_when_its_own_member_answers_without_it():
    """The silence of another member does not keep it."""
    saved = update_saved_writes((), report(south=build_online("south", saved=[{"path": "x.sql", "transactions": 2}])))

    assert [(one.finding.where, one.is_current) for one in saved] == [("south", True)]
    assert update_saved_writes(saved, report(south=SILENT)) == (saved[0]._replace(is_current=False),)
    assert update_saved_writes(saved, report(away=SILENT)) == ()
