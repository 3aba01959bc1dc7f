"""`govcloud app probe` against a local application."""

import json
import time
from pathlib import Path

import pytest
import yaml

import cli
from commands.registration import run_cli
from tests.dr_drills.pretence import certified
from tests.health.tracker import KEYS, PASSWORD, PROBE, Tracker, serve_requests

CHECKS = ["ready", "write", "read", "control", "cleanup", "deleted"]


@pytest.fixture
def tracker() -> Tracker:
    return Tracker()


@pytest.fixture
def try_probe(tracker: Tracker, tmp_path: Path, capsys: pytest.CaptureFixture[str]):
    """Yield a function that runs the command with some keys of the probe and some options replaced."""
    (tmp_path / "key").write_text(f"{PASSWORD}\n")
    (tmp_path / "ca.crt").write_text(KEYS.ca_certificate)

    def run(changes=None, **options):
        entry = {"port": 80, "needs": {"key": {"secret": "given"}}, "probe": PROBE | (changes or {})}
        (tmp_path / "application.yaml").write_text(yaml.safe_dump(entry))
        given = {"url": f"https://127.0.0.1:{port}", "secret": f"key={tmp_path}/key", "ca_file": tmp_path / "ca.crt"}
        words = [f"--{key.replace('_', '-')}={value}" for key, value in (given | options).items() if value]
        code = run_cli(cli.app, ["app", "probe", str(tmp_path), *words, "--json"])
        output = capsys.readouterr()
        assert PASSWORD not in output.out + output.err
        return code, json.loads(output.out)

    with serve_requests(tracker, certified("127.0.0.1")) as port:
        yield run


def test_working_probe_passes_and_leaves_no_record(try_probe, tracker: Tracker) -> None:
    """Each request is listed with its placeholders."""
    code, document = try_probe()

    assert (code, [one["check"] for one in document["checks"]], tracker.stored) == (0, CHECKS, {})
    assert len(document["steps"]) == len(tracker.requests) - 1
    assert ("GET /issues/{id}", 200) in {(step["request"], step["status"]) for step in document["steps"]}


@pytest.mark.parametrize(
    ("changes", "options", "code", "check"),
    [
        ({"read": [{"get": "/search?q={mark}", "contains": "{mark}"}]}, {}, 1, "control"),
        ({"read": [{"get": "/issues/{id}", "contains": "{mark}", "missing": "gone"}]}, {}, 6, "control"),
        ({"cleanup": [{"delete": "/issues/0"}]}, {}, 1, "deleted"),
        ({"headers": {}}, {}, 1, "write"),
        ({}, {"ca_file": ""}, 1, "ready"),
    ],
)
def test_faulty_probe_is_named_by_its_first_failing_check(try_probe, changes, options, code: int, check: str) -> None:
    """A search page that repeats the query would never notice a lost record."""
    ended, document = try_probe(changes, **options)

    assert (ended, next(one["check"] for one in document["checks"] if one["verdict"] != "pass")) == (code, check)


@pytest.mark.parametrize(
    ("changes", "options", "code"),
    [
        ({}, {"url": "127.0.0.1"}, 2),
        ({}, {"url": "http://127.0.0.1:99999"}, 2),
        ({}, {"url": "http://127.0.0.1:1/app"}, 2),
        ({}, {"secret": ""}, 2),
        ({}, {"secret": f"key={PASSWORD}"}, 2),
        ({}, {"ca_file": "/dev/null"}, 2),
        ({"cleanup": [{"contains": "x"}]}, {}, 3),
    ],
)
def test_bad_input_sends_nothing(try_probe, tracker: Tracker, changes, options, code: int) -> None:
    """A secret that was written in place of its file is not printed."""
    assert (try_probe(changes, **options)[0], tracker.requests) == (code, [])


def test_slow_first_request_does_not_fail_the_trial(try_probe, monkeypatch: pytest.MonkeyPatch) -> None:
    """The application answers only after `timeout`."""
    monkeypatch.setattr(Tracker, "__call__", lambda *_: time.sleep(1.2) or (200, "", {}))
    only_ready = {"timeout": "1s", "headers": {}, "login": [], "write": [], "read": [], "cleanup": []}

    assert try_probe(only_ready)[0] == 0
