"""What a person at a terminal reads and answers during `recover`, on the three-site model."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from rich.cells import cell_len

from commands.plan_text import MAY_LOSE, TO_TYPE, WILL_DO, WRONG
from commands.recover import run as recover
from dr_drills.drills.planning import DrillOptions
from govcloud.errors import GateRefused
from tests.commands.recover.test_run import FakeInspector
from tests.dr_drills.repair.model import SILENT, Failure, ModelCloud, get_host
from tests.topology.planning.sites import CITY, DR
from tests.topology.planning.test_recovery import STATES
from topology.planning.cluster_state import Tristate


@pytest.fixture
def cloud(tmp_path, monkeypatch):
    return lambda situation, *failures: FakeInspector(build_model(situation, *failures), tmp_path, monkeypatch)


def build_model(situation, *failures):
    return ModelCloud.from_truth(STATES[situation][0]).fail(*failures)


def list_servers(*sites):
    return [Failure(get_host(kind, site)) for kind in ("postgresql", "etcd", "dns") for site in sites]


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_every_situation_fits_100_columns_in_the_same_order(cloud, lang):
    """With a plan, all four sections are printed."""
    titles, complete = [title.say(lang) for title in (WRONG, WILL_DO, MAY_LOSE, TO_TYPE)], 0
    for situation in STATES:
        lines = cloud(situation).recover(plan_only=True, lang=lang)[1].splitlines()
        shown = [line for line in lines if line in titles]

        assert max(map(cell_len, lines)) <= 100, situation
        assert shown == [title for title in titles if title in shown], situation
        complete += shown == titles
    assert complete > 5


@pytest.mark.parametrize("as_json", [False, True])
def test_missing_approval_prints_the_commands_that_get_one(cloud, monkeypatch, as_json):
    """With --json they are in the error, which is all that is printed. The operator's options are kept."""
    city = cloud("city-lost")
    city.deployed.cloud = SimpleNamespace(departments={}, sites=(*CITY, DR))

    def refuse(*_):
        raise GateRefused(SILENT, code="approval-required")

    monkeypatch.setattr(recover, "execute_run", refuse)
    with pytest.raises(GateRefused) as refused:
        city.recover(yes=True, to=DR, as_json=as_json)

    text = refused.value.fix.en if as_json else city.console.out.getvalue()
    assert f"govcloud recover city.yaml --to {DR} --yes --vouched a.off --vouched b.off" in text


@pytest.mark.parametrize(("situation", "lost"), [("dr-leads", CITY), ("survivor-leads", ("a", DR))])
@pytest.mark.parametrize("are_off", [True, False])
def test_sites_rejoin_after_one_confirmation(cloud, monkeypatch, situation, lost, are_off):
    """If their servers are shut off, these are started first. Each reason for waiting is printed once."""
    servers = list_servers(*lost) if are_off else []
    city, questions, started_before_plan = cloud(situation, *servers), [], []

    def run_plan(*_):
        started_before_plan.append(sorted(city.orders))
        city.model = build_model("well")
        return 0

    monkeypatch.setattr("commands.terminal.ConsoleTerminal.confirm", lambda _, one, __: questions.append(one) or True)
    monkeypatch.setattr(recover, "execute_run", run_plan)

    assert (city.recover()[0], len(questions), started_before_plan) == (0, 1, [sorted(servers)])
    notes = city.console.err.getvalue().splitlines()
    assert len(notes) == len(set(notes))


@pytest.mark.parametrize("are_off", [True, False])
def test_failover_to_the_dr_site_is_not_undone_by_the_same_command(cloud, monkeypatch, are_off):
    """The plan has shut the active sites' databases off through Nova, or stopped them over SSH."""
    city, ran = cloud("city-lost"), []

    def run_plan(*_):
        ran.append(1)
        city.model = build_model("dr-leads", *(list_servers(*CITY) if are_off else ()))
        return 0

    monkeypatch.setattr(recover, "execute_run", run_plan)
    code, output = city.recover(yes=True)

    assert (code, len(ran), city.orders) == (1, 1, [])
    assert output.split()[-3:] == ["govcloud", "recover", "city.yaml"]


@pytest.mark.parametrize("vouched", [(), (Path("a.off"), Path("b.off"))])
def test_approval_without_attestations_gets_a_warning(cloud, monkeypatch, vouched):
    """The plan would otherwise wait for a quarter of an hour without saying why."""
    city = cloud("city-lost")
    monkeypatch.setattr(recover, "execute_run", lambda *_: 6)

    city.recover(yes=True, drill_options=DrillOptions(approval=Path("signed"), attestation_files=vouched))

    assert ("--vouched" in city.console.err.getvalue()) is (not vouched)


def test_long_wait_is_announced_once(cloud):
    """The clients stay unserved for the two minutes that `recover` waits."""
    city = cloud("well")
    city.served = Tristate.NO

    city.recover(yes=True)

    assert (city.now > 100, city.console.err.getvalue().count("waiting")) == (True, 1)
