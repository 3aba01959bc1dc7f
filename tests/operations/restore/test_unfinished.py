"""What `status` and `recover` say after a restore or load was killed. The hosts are scripted, and the kills are real."""

import json
import multiprocessing
import os
import shlex
import signal
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from cli import app
from commands.app.load import load_data
from commands.registration import run_cli
from govcloud.console import Console
from health.status.cloud import StatusTarget
from health.status.unfinished_restores import list_unfinished_restores
from operations.restore import application, postgresql
from operations.restore.report import PlannedChange
from operations.restore.request import ComparedDatabase
from playbooks.host.applications.file_import import ImportResult
from tests.commands.recover.test_run import PATH, cloud
from tests.commands.status.test_health import printed, sites
from tests.dr_drills import city
from tests.operations.restore.test_application import RESULT, Hosts
from tests.operations.restore.test_plan import AT

__all__ = ["cloud"]

pytestmark = pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")


@pytest.fixture
def hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Hosts:
    """An application with a database that differs if `load` is set. That function then replaces it."""
    made = Hosts(tmp_path)

    def compare(_service, _names, _request, report, _stack):
        if made.load:
            report.changes.append(PlannedChange(action="replace-database", second_person=False, database="d"))
        return ComparedDatabase(made.load and "digest", made.load or print)

    made.load, made.server = None, made.registry.of_service("files")[0].name
    made.answers[f"compare {made.server}"] = {"reply": RESULT | {"overwrites": False}}
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setattr(postgresql, "compare_databases", compare)
    return made


def die(*_) -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def run_until_killed(work) -> None:
    (process := multiprocessing.get_context("fork").Process(target=work, daemon=True)).start()
    process.join(120)
    assert process.exitcode == -signal.SIGKILL


def print_status(hosts: Hosts) -> str:
    workspace = SimpleNamespace(cloud=city.cloud(), home=hosts.home, source=PATH)
    return printed(StatusTarget(workspace, city.everyone()).evaluate(sites(), city.well()), "en")


def test_a_restore_killed_between_files_and_rows_is_reported_until_it_is_repeated(hosts, cloud) -> None:
    """Neither a comparison nor the restore of one path settles it."""
    hosts.load, inspector = die, cloud("well")
    inspector.deployed.home = hosts.home
    command = f"govcloud restore {PATH} --application roads-cases --at {AT.isoformat()} --put-back"

    run_until_killed(lambda: hosts.restore(put_back=True))

    assert (hosts.restore().exit_code, hosts.restore(path="scans", put_back=True).exit_code) == (0, 0)
    headline, advice, *_ = print_status(hosts).splitlines()
    assert ("UNFINISHED" in headline, advice) == (True, f"Next: {command}")
    assert "--application roads-cases" in inspector.recover()[1]
    assert [one["command"] for one in json.loads(inspector.recover(as_json=True)[1])["warnings"]] == [command]

    while_running = []
    hosts.load = lambda _: while_running.append(list_unfinished_restores(hosts.home, PATH))
    assert (hosts.restore(put_back=True).exit_code, while_running) == (0, [()])
    assert "roads-cases" not in print_status(hosts) + inspector.recover()[1]


def test_a_repeat_empties_the_caches_even_if_nothing_differs_any_more(hosts, monkeypatch) -> None:
    """The first run was killed just after it had replaced the database."""
    hosts.load, flushed = die, []
    run_until_killed(lambda: hosts.restore(put_back=True))
    hosts.load, hosts.answers[f"compare {hosts.server}"] = None, {"reply": RESULT | {"changes": 0}}
    monkeypatch.setattr(application, "_flush_caches", flushed.append)

    for _ in range(2):
        assert (hosts.restore(put_back=True).exit_code, len(flushed)) == (0, 1)


def test_a_lost_connection_is_reported_only_if_a_change_had_begun(hosts) -> None:
    """A damaged record still counts."""
    answers = hosts.answers
    for action, count in (("compare", 0), ("put_back", 1)):
        hosts.answers = answers | {f"{action} {one.name}": None for one in hosts.registry.of_service("files")}
        assert hosts.restore(put_back=True).exit_code
        found = list_unfinished_restores(hosts.home, PATH)
        assert len(found) == count
    Path(found[0].file).write_text("{")
    assert "UNFINISHED" in print_status(hosts)


def test_a_killed_load_of_files_is_settled_by_the_printed_command(hosts, monkeypatch, tmp_path) -> None:
    """The command line accepts that command as it is."""
    monkeypatch.setattr("playbooks.controller.deployed_cloud.open_cloud", lambda *_: nullcontext(hosts))
    monkeypatch.setattr("operations.load_files.load_files", die)
    run_until_killed(lambda: load_data(Console("en"), hosts.path, hosts.name, "scans", tmp_path, None, yes=True))
    (found,) = list_unfinished_restores(hosts.home, hosts.path)
    result = ImportResult(loaded=1)
    monkeypatch.setattr("operations.load_files.load_files", lambda *_: result)

    assert run_cli(app, shlex.split(found.command)[1:]) == 0
    assert not list_unfinished_restores(hosts.home, hosts.path)
