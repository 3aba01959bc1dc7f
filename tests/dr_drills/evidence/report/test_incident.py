"""An incident report is about the users' outage and data, whatever the run's own test clients saw."""

import pytest

from dr_drills.coverage.rehearsals import list_rehearsals
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.files import verify_run
from dr_drills.evidence.report.history import summarize_finished_drills
from dr_drills.evidence.report.incident_runs import parse_time
from dr_drills.evidence.report.metrics import render_report_metrics
from dr_drills.evidence.report.page import render_report_html
from govcloud.home import get_state_directory
from tests.dr_drills.evidence.report import incidents as story
from tests.dr_drills.evidence.report.folders import write_run
from tests.dr_drills.evidence.report.incidents import COPY, DR, at, build_failback, build_failover, build_host
from tests.dr_drills.evidence.report.runs import measured, site_lost
from tests.dr_drills.evidence.report.test_page import Elements

TRUE_OUTAGE_S = story.RESTORED - story.POWER_OFF
UNCHANGED = [build_host(site, story.REPLICATED) for site in story.CITY]


def judge(events):
    """Return the incident, and the verdict of each rule."""
    report = build_drill_report(events)
    return report["incident"], {one["rule"]: one["verdict"] for one in report["reasons"]} | {"all": report["verdict"]}


def test_failover_bounds_the_true_outage_and_loss_and_does_not_pass():
    """Its test clients were served after 6 s and lost nothing."""
    incident, verdicts = judge(build_failover())

    outage, loss = incident["outage"], incident["loss"]
    assert (outage["low_s"], outage["high_s"]) == (100, 416)
    assert outage["low_s"] <= TRUE_OUTAGE_S <= outage["high_s"]
    assert parse_time(loss["from"]) <= at(story.FIRST_LOST) <= at(story.LAST_LOST) <= parse_time(loss["until"])
    assert (loss["transactions"], incident["state"]) == (None, "open")
    assert (verdicts["R01"], verdicts["R02"], verdicts["all"]) == ("fail", "unknown", "fail")


def test_decisions_name_the_witness_the_approver_and_the_operators():
    """They are ordered by when people signed, and the failback repeats those of the first run."""
    incident, _ = judge(build_failback(build_failover()))

    assert [(one["role"], one["who"], one["at"][11:19]) for one in incident["decisions"]] == [
        ("approver", "chen.jing", "01:50:00"),
        ("witness", "wu.min", "01:59:00"),
        ("operator", "lin.wei", "02:00:00"),
        ("operator", "lin.wei", "02:16:40"),
    ]


def test_failback_completes_the_incident_and_narrows_its_bounds():
    """The returned hosts' last commit is much later than the DR replica's."""
    incident, verdicts = judge(build_failback(build_failover()))

    outage, loss = incident["outage"], incident["loss"]
    assert (incident["id"], incident["state"]) == (story.FIRST_RUN, "complete")
    assert outage["low_s"] <= TRUE_OUTAGE_S <= outage["high_s"] == story.RESTORED - story.LAST_LOST
    assert (loss["transactions"], loss["exact"], parse_time(loss["until"])) == (30, True, at(story.LAST_LOST))
    assert [run["interruption_s"] for run in incident["runs"]] == [None, 6.1]
    assert incident["saved"] == [{"service": story.SERVICE, **COPY}]
    assert verdicts["R02"] == "fail"


@pytest.mark.parametrize(("rpo_s", "verdict"), [(100.0, "fail"), (200.0, "unknown"), (300.0, "pass")])
def test_rpo_is_judged_by_the_age_of_the_lost_writes(rpo_s, verdict):
    """They span 170 s, and the last replicated commit is 270 s before the last of them."""
    assert judge(build_failback(build_failover(rpo_s=rpo_s)))[1]["R02"] == verdict


def test_writes_saved_after_a_synchronous_failover_may_be_unacknowledged():
    """The old primary may have been waiting for its standby."""
    assert judge(build_failback(build_failover(name="failover-20261122T210000Z")))[1]["R02"] == "unknown"


def test_short_incident_without_later_commits_passes_only_after_the_comparison():
    """Until the lost hosts return, nothing shows that they have no later commit."""
    hosts = [build_host(site, -20) for site in (*story.CITY, DR)]
    first = build_failover(hosts[2:], seen_down=-10)

    incident, verdicts = judge(build_failback(first, hosts, copies=()))

    assert judge(first)[1]["all"] == "unknown"
    assert (incident["loss"]["transactions"], verdicts["all"]) == (0, "pass")


@pytest.mark.parametrize(
    "primary",
    [
        build_host("donghai"),
        {"host": "db-donghai", "site": "donghai", "service": story.SERVICE, "error": "no answer"},
        build_host("donghai", 900),
        build_host("donghai", story.LAST_LOST),
    ],
    ids=["empty", "silent", "already resynchronised", "had more but saved nothing"],
)
def test_nothing_saved_is_not_nothing_lost(primary):
    """Only hosts that return with their data unchanged can prove that."""
    incident, verdicts = judge(build_failback(build_failover(), [primary, UNCHANGED[1]], copies=()))

    assert (incident["loss"]["transactions"], verdicts["R02"]) == (None, "unknown")
    assert judge(build_failback(build_failover(), UNCHANGED, copies=()))[1]["R02"] == "pass"


def test_promotion_with_a_proof_loses_nothing_from_its_first_report():
    """The commits that the old primary saves later were waiting for the DR site."""
    first = build_failover(lossless=[story.SERVICE])

    for incident, verdicts in map(judge, (first, build_failback(first))):
        assert (incident["loss"]["transactions"], verdicts["R02"]) == (0, "pass")
    assert judge(build_failover(lossless=["another"]))[1]["R02"] == "unknown"


def test_failback_withdraws_the_proof_if_the_old_primary_could_commit_alone():
    """The DR site was cut off when that was approved, so it still had the record."""
    incident, verdicts = judge(build_failback(build_failover(lossless=[story.SERVICE]), waived=[story.SERVICE]))

    assert (incident["loss"]["transactions"], verdicts["R02"]) == (30, "fail")


@pytest.mark.parametrize(
    ("at_two_sites", "contained", "standby_at", "lost"),
    [
        ([story.SERVICE], ["anxi"], story.REPLICATED - 1, 0),
        ([], ["anxi"], story.REPLICATED - 1, 30),
        ([story.SERVICE], [], story.REPLICATED - 1, 30),
        ([story.SERVICE], ["anxi"], story.REPLICATED - 3600, 30),
    ],
    ids=["one site has them", "one site sufficed", "both sites have them", "the standby came back much older"],
)
def test_commits_at_one_site_only_were_never_acknowledged(at_two_sites, contained, standby_at, lost):
    """This decides the incidents in which the second site was lost before the DR site got its record."""
    hosts = [story.RETURNED[0], build_host("anxi", standby_at)]

    incident, _ = judge(build_failback(build_failover(at_two_sites=at_two_sites), hosts, contained=contained))

    assert incident["loss"]["transactions"] == lost


@pytest.mark.parametrize(("state", "lost"), [("compared", 0), ("kept", 30), ("changed", 30)])
def test_member_that_rejoins_with_nothing_to_save_proves_the_same(state, lost):
    """No step of a MySQL plan compares the members' data. They do that themselves."""
    hosts = [story.RETURNED[0], build_host("anxi", story.REPLICATED - 1)]
    data = {hosts[1]["host"]: {"site": "anxi", "state": state}}

    incident, _ = judge(build_failback(build_failover(at_two_sites=[story.SERVICE]), hosts, data=data))

    assert incident["loss"]["transactions"] == lost


def test_failback_without_the_first_journal_counts_but_cannot_judge():
    """The run then stands for the whole incident."""
    incident, verdicts = judge(build_failback())

    assert set(incident["outage"].values()) == {None}
    assert (incident["id"], incident["loss"]["transactions"]) == (story.SECOND_RUN, 30)
    assert (verdicts["R01"], verdicts["R02"]) == ("unknown", "unknown")


def test_disagreeing_clock_widens_the_bounds():
    """The outage is then no longer certainly over the RTO."""
    incident, verdicts = judge(build_failover([build_host(DR, story.REPLICATED, skew_s=50.0)]))

    assert (incident["outage"]["low_s"], incident["outage"]["high_s"], verdicts["R01"]) == (50, 466, "unknown")
    assert parse_time(incident["loss"]["from"]) == at(story.REPLICATED - 50)


@pytest.mark.parametrize("commits", [(), (3600,)], ids=["no commit", "commit from a clock that is ahead"])
def test_outage_has_no_upper_bound_without_a_usable_commit(commits):
    """The run itself took far less than the RTO."""
    incident, verdicts = judge(build_failover([build_host(DR, *commits)], seen_down=-5))

    assert (incident["outage"]["high_s"], incident["loss"]["from"], verdicts["R01"]) == (None, None, "unknown")


def test_commit_after_a_sighting_refutes_it():
    """The operator was only cut off from a city that still worked."""
    incident, _ = judge(build_failback(build_failover(seen_down=-350)))

    assert incident["outage"]["low_s"] <= TRUE_OUTAGE_S


def test_test_writes_count_against_an_incident_but_never_for_it():
    """Their rule appears only if some were lost."""
    first = build_failover()

    assert "R21" not in judge(build_failback(first))[1]
    assert judge(build_failback(first, ledger={**measured()["ledger"], "lost": 2}))[1]["R21"] == "fail"


@pytest.mark.parametrize("is_complete", [False, True])
def test_page_shows_the_incident_and_not_the_test_rows(is_complete):
    """A drill's page with the same measurements shows those rows."""
    events = build_failback(build_failover()) if is_complete else build_failover()

    page = render_report_html(build_drill_report(events))

    assert Elements(page).open == []
    assert "Incident report" in page
    assert "wu.min" in page
    assert (COPY["command"] in page) == is_complete
    assert ">731<" not in page
    assert ">731<" in render_report_html(build_drill_report(site_lost()))


def test_incident_verifies_but_is_no_drill_for_metrics_assessment_or_coverage(tmp_path):
    """A missed objective must not raise the alert for failed drills."""
    home, events = get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)}), build_failback(build_failover())
    folder = write_run(home.folder / "drills" / story.SECOND_RUN, events, ())
    (tmp_path / "head.json").write_bytes((folder / "head.json").read_bytes())

    assert verify_run(folder, tmp_path / "head.json") == ()
    assert "failback" not in render_report_metrics(home)
    assert summarize_finished_drills([build_drill_report(events)]) == ()
    assert list(list_rehearsals(None, events)) == []


def test_copied_servers_at_a_lost_site_keep_every_run_of_the_incident_from_passing():
    """The database lost nothing, and was back in time."""
    quick = {"hosts": [build_host(DR, -5)], "seen_down": -1, "lossless": [story.SERVICE]}
    first = build_failover(**quick, copied=["health-registry"])

    for alone, both in ((build_failover(**quick), first), map(build_failback, (build_failover(**quick), first))):
        (_, before), (_, after) = judge(alone), judge(both)
        assert (before["R02"], "R22" in before) == ("pass", False)
        assert after == before | {"R22": "unknown", "all": after["all"]}
        assert after["all"] != "pass"
    assert "health-registry" in render_report_html(build_drill_report(first))
