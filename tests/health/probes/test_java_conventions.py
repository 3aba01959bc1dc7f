"""Probes against applications that put their status in the body, return file paths, and start slowly."""

import json
import time
from contextlib import contextmanager
from dataclasses import replace
from threading import Event

import pytest

from govcloud.parallel import NoAnswer
from health.probes.application_instances import ObservableApplication, read_instance
from health.probes.http_client import ProbeClient
from health.probes.step_values import StepValues
from health.probes.transaction import Presence, StepRejected, TransactionProbe, WriteReceipt
from playbooks.host.applications.checks import find_readiness_problem
from tests.health.tracker import INSTANCE, KEYS, PROBE, Tracker, describe_tracker, serve_requests
from tests.playbooks.host.applications.hosts import build_settings

PRESENT, MISSING, UNKNOWN = Presence


@contextmanager
def open_probe(handle, warm_up_s=0, **changes):
    with serve_requests(handle, None) as port:
        steps = PROBE | {"timeout": "60s"} | changes
        yield TransactionProbe(describe_tracker(port, steps, tls=False), KEYS, warm_up_s=warm_up_s)


@pytest.mark.parametrize("refusal", [{"code": 401}, {"status": "403", "data": None}])
def test_refusal_in_the_body_renews_the_login_for_one_write_step(refusal):
    """The session expires between the upload and the record, and the refusal quotes a path with the mark."""
    tracker = Tracker()

    def answer(request):
        response = tracker(request)
        if request.path == "/files":
            tracker.token += "x" * (len(tracker.stored) == 3)
        return (200, json.dumps(refusal | {"msg": "denied: /second"}), {}) if response[0] == 401 else response

    with open_probe(answer) as probe:
        probe.write(INSTANCE, "first")
        assert probe.read(INSTANCE, probe.write(INSTANCE, "second")).record is PRESENT

    assert (len(tracker.stored), sum(one.path == "/login" for one in tracker.requests)) == (4, 2)


@pytest.mark.parametrize(
    ("status", "record", "keep"),
    [(200, {"id": 7}, {}), (200, {"message": "mark"}, {}), (200, {"n": 7}, {"n": "n"}), (201, {}, {})],
)
def test_record_with_a_code_of_403_is_written_once(status, record, keep):
    """A room's number is not a refusal."""
    response = (status, json.dumps(record | {"code": 403}), {})
    tracker = Tracker(overrides={"POST /rooms": response, "GET": (200, "mark", {})})
    with open_probe(
        tracker, write=[{"post": "/rooms", "keep": keep}], read=[{"get": "/", "contains": "{mark}"}]
    ) as probe:
        for _ in range(2):
            probe.write(INSTANCE, "mark")

    assert sum(one.path == "/rooms" for one in tracker.requests) == 2


@pytest.mark.parametrize(
    ("code", "changes"),
    [
        (401, {}),
        (500, {}),
        (1002000, {}),
        (500, {"login": [{"post": "/issues"}]}),
        (500, {"write": [{"post": "/issues"}]}),
    ],
)
def test_error_shows_the_code_but_not_the_body(code, changes):
    """This includes steps that expect nothing of their response."""
    tracker = Tracker(overrides={"POST /issues": (200, json.dumps({"code": code, "msg": "private"}), {})})
    tracker.overrides["GET"] = (503, "", {})
    with open_probe(tracker, **changes) as probe, pytest.raises(NoAnswer) as caught:
        probe.write(INSTANCE, "mark")

    assert all(f"code: {code}" in text and "private" not in text for text in caught.value.what)


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ('{"code": 500, "msg": "private"}', "code: 500"),
        ('{"code": 401, "msg": "誠"}'.encode("gbk"), "code: 401"),
        ('\ufeff{"code": 404}', "code: 404"),
        ('{"status": "DOWN"}', "status: DOWN"),
        ('{"status": "OUT_OF_SERVICE"}', "status: OUT_OF_SERVICE"),
        ('{"success": false, "code": "private"}', "success: false"),
        ('{"error": "private"}', "error"),
        ('{"status": "UP"}', ""),
        ('{"code": 20000, "msg": "ok", "error": null}', ""),
        ('<form><input type="password">', ""),
        ("", ""),
    ],
)
def test_agent_status_and_probe_agree_on_readiness(body, error):
    """Every response has the status 200."""
    with serve_requests(lambda _: (200, body, {}), None) as port:
        deployed = describe_tracker(port, {"ready": "/", "timeout": "60s"}, tls=False)
        observed = ObservableApplication("a", False, False, (INSTANCE,), deployed)
        own = replace(build_settings().instance, port=port, tls=False, ready_path="/", ready_timeout=60)
        problems = [find_readiness_problem(own), read_instance(ProbeClient(KEYS, 60), observed, INSTANCE).reason, ""]
        try:
            TransactionProbe(deployed, KEYS).check_ready(INSTANCE)
        except StepRejected as rejected:
            problems[-1] = rejected.what.en

    assert all(f"`{error}`" in one and "private" not in one if error else not one for one in problems), problems


@pytest.mark.parametrize(
    ("template", "value", "path"),
    [
        ("/{file:path}", "/a/泉 1%.txt", "/a/%E6%B3%89%201%25.txt"),
        ("/files/{file:path}", "a/b%20c..txt", "/files/a/b%20c..txt"),
        ("/files{file:path}", "/a/b", "/files/a/b"),
        ("/{file:path}", "https://u:p@other.example:8/a?s=b%2F&t=1#c", "/a?s=b%2F&t=1"),
        ("/{file:path}?x=1", "//other.example//a?y=2", "/a?x=1&y=2"),
        ("/get?name={file:path}", "/a/b&c d", "/get?name=/a/b%26c%20d"),
    ],
)
def test_kept_path_keeps_its_slashes_but_not_its_host(template, value, path):
    """Applications return paths both raw and percent-encoded."""
    assert StepValues(frozenset({"file"}), {"file": value}).fill_path(template) == path


@pytest.mark.parametrize(
    "value", ["../a", "/a/%2e%2E/b", "a/%252e%252e", "a/..;x/b", "a\\b", "a\r\nb", "/", "http://a"]
)
def test_kept_path_to_another_resource_is_refused(value):
    """A cleanup step would delete it."""
    with pytest.raises(NoAnswer):
        StepValues(frozenset({"file"}), {"file": value}).fill_path("/files/{file:path}")


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("mark", PRESENT),
        ("other", MISSING),
        ("", UNKNOWN),
        ('{"code": 500, "msg": "No static resource a/mark.txt"}', UNKNOWN),
        ('{"code": 404, "path": "/a/mark.txt"}', MISSING),
    ],
)
def test_file_at_a_kept_path_is_judged_by_its_content(body, expected):
    """An error that quotes the file's name is not the file."""
    tracker = Tracker(overrides={"POST /up": (201, "at /a/mark.txt", {}), "GET /a/mark.txt": (200, body, {})})
    read = [{"get": "/{file:path}", "contains": "{mark}", "counts": "file"}]
    with open_probe(tracker, write=[{"post": "/up", "keep": {"file": "after:at "}}], read=read, cleanup=[]) as probe:
        assert probe.read(INSTANCE, probe.write(INSTANCE, "mark")).file is expected


@pytest.mark.parametrize(("code", "expected"), [(500, UNKNOWN), (404, MISSING), (200, MISSING)])
def test_failed_lookup_of_a_path_is_not_a_loss(code, expected):
    """The first read step only saves a value for the second."""
    read = [{"get": "/a", "keep": {"url": "data.url"}}, {"get": "/{url:path}", "contains": "{mark}"}]
    with open_probe(Tracker(overrides={"GET": (200, json.dumps({"code": code}), {})}), read=read) as probe:
        assert probe.read(INSTANCE, WriteReceipt("mark", {})).record is expected


def test_only_the_first_run_of_a_step_may_be_slow():
    """A drill's probe, which has no warm-up, keeps to the timeout from the start."""
    is_warm, is_over = Event(), Event()

    def answer(_request):
        is_over.wait() if is_warm.is_set() else time.sleep(1.2)
        return 201, "", {}

    steps = {"timeout": "1s", "login": [], "write": [{"post": "/"}]}
    with open_probe(answer, 60, **steps) as patient, open_probe(answer, **steps) as strict:
        patient.write(INSTANCE, "mark")
        is_warm.set()
        for probe in (patient, strict):
            with pytest.raises(NoAnswer, match=r"was 1 s.*probe\.timeout"):
                probe.write(INSTANCE, "mark")
        is_over.set()
