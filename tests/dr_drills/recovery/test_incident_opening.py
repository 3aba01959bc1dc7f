"""A recovery continues the open incident of its databases, and no other."""

from pathlib import Path
from types import SimpleNamespace

from dr_drills.drills.runs import RecordedRun
from dr_drills.evidence.journal.event import EventKind
from dr_drills.recovery.incidents import list_cut_off_applications, list_earlier_runs, may_have_served_alone
from tests.dr_drills.evidence.report.incidents import DR, FIRST_RUN, SERVICE, build_failback, build_failover
from tests.dr_drills.evidence.report.runs import site_lost, without
from tests.topology.estate_town import write_estate_town
from topology.load import load_cloud
from topology.planning.cluster_state import ObservedSite, Tristate


def find_earlier(*journals, services=(SERVICE,), down=()):
    runs = [RecordedRun("run", Path(), events) for events in journals]
    return [one["run"] for one in list_earlier_runs(runs, services, down)]


def test_failback_continues_the_open_incident_of_its_service():
    """An unreadable journal is passed over."""
    assert find_earlier(build_failover()) == [FIRST_RUN]
    assert find_earlier(build_failover(), services=("other-db",)) == []
    assert find_earlier(()) == []


def test_completed_incident_is_not_continued():
    """An interrupted failback has not completed it."""
    first = build_failover()

    assert find_earlier(first, build_failback(first)) == []
    assert len(find_earlier(first, without(build_failback(first), EventKind.RUN_ENDED))) == 2


def test_incident_is_not_continued_after_another_run_changed_the_service():
    """A run for another service does not matter."""
    assert find_earlier(build_failover(), site_lost(script={"services": [SERVICE]})) == []
    assert find_earlier(build_failover(), site_lost(script={"services": ["other-db"]})) == [FIRST_RUN]


def test_new_outage_opens_a_new_incident_but_a_second_attempt_does_not():
    """The difference is whether a write was acknowledged in between."""
    failed = without(build_failover(), EventKind.STEP_DONE, EventKind.MEASURED)

    assert find_earlier(build_failover(), down=[SERVICE]) == []
    assert find_earlier(failed, down=[SERVICE]) == [FIRST_RUN]


def test_site_may_have_served_alone_until_its_incident_is_closed():
    """That withdraws another site's proof that it has every write, but not its own in a second attempt."""
    alone = RecordedRun("run", Path(), build_failover(name="serve-alone-20270301T060500Z"))
    closed = RecordedRun("run", Path(), build_failback(alone.events))

    assert may_have_served_alone([alone], SERVICE, "anxi")
    assert not may_have_served_alone([alone], SERVICE, DR)
    assert not may_have_served_alone([alone], "other-db", "anxi")
    assert not may_have_served_alone([alone, closed], SERVICE, "anxi")


def test_copied_applications_are_named_only_if_no_host_of_their_site_answers(tmp_path: Path):
    cloud = load_cloud(write_estate_town(tmp_path))

    def find(*observations: dict[str, Tristate]) -> list[str]:
        sites = ({name: ObservedSite(reached) for name, reached in one.items()} for one in observations)
        return list_cut_off_applications(cloud, (SimpleNamespace(sites=one) for one in sites))

    assert find({"east": Tristate.NO}) == find({"east": Tristate.UNKNOWN}) == ["health-registry"]
    assert find({"east": Tristate.YES, "west": Tristate.NO}) == []
    assert find({"east": Tristate.NO}, {"east": Tristate.YES}) == []
