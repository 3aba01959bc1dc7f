"""Logins whose CAPTCHA answer is in a real Redis server, read by the host's own command or by `app probe`."""

import io
import json
import secrets
import subprocess
from contextlib import redirect_stdout
from dataclasses import dataclass, replace
from urllib.parse import parse_qs

import pytest
import yaml

import cli
from commands.registration import run_cli
from govcloud.parallel import NotReached
from health.probes.step_sender import EXEC_COMMAND
from health.probes.transaction import Presence, TransactionProbe
from playbooks.host.applications import command
from playbooks.host.applications.cache_keys import read_cache_key
from playbooks.host.applications.settings import Need
from tests.dr_drills.pretence import unreachable
from tests.health.tracker import INSTANCE, KEYS, PASSWORD, PROBE, Tracker, describe_tracker, serve_requests
from tests.playbooks.host.applications.hosts import build_settings
from tests.playbooks.host.local_calls import run_probe_here
from tests.playbooks.host.local_hosts import require_files, wait_for
from tests.ports import free_port

SERVER, CACHE_PASSWORD = "/usr/bin/redis-check-rdb", "password-of-the-cache"
READ_CACHE = {"cache": "captcha:{uuid}", "keep": {"code": "body"}}
JAVA = r"\xac\xed\x00\x05"


def run_client(port: int, commands: str) -> str:
    argv, stdin = ["redis-cli", "-p", str(port)], f"AUTH {CACHE_PASSWORD}\n{commands}\n"
    return subprocess.run(argv, input=stdin, text=True, capture_output=True, timeout=60, check=False).stdout


@pytest.fixture(scope="module")
def cache(tmp_path_factory):
    require_files(SERVER)
    port = free_port()
    argv = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--requirepass", CACHE_PASSWORD]
    with subprocess.Popen(argv, executable=SERVER, cwd=tmp_path_factory.mktemp("cache")) as server:
        try:
            wait_for(lambda: "PONG" in run_client(port, "PING"))
            yield port
        finally:
            server.kill()


@dataclass
class GuardedTracker(Tracker):
    """A tracker that gives each login its own CAPTCHA, and also accepts the code `fixed`."""

    cache: int = 0
    answer: str = ""

    def __call__(self, request):
        if request.path == "/captcha":
            uuid, self.answer = secrets.token_hex(), secrets.token_hex()
            run_client(self.cache, f"SET captcha:{uuid} '{json.dumps(self.answer)}'")
            return 200, json.dumps({"uuid": uuid}), {}
        if request.path == "/login" and parse_qs(request.body)["code"][0] not in {self.answer, "fixed"}:
            return 200, '{"code": 500}', {}
        return super().__call__(request)


def build_steps(middle):
    last = PROBE["login"][0] | {"form": {"password": "{key}", "code": "{code}"}}
    return PROBE | {"timeout": "60s", "login": [{"get": "/captcha", "keep": {"uuid": "uuid"}}, middle, last]}


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        ("SET 键 007", {"value": "007"}),
        (r"""SET 键 '"\u6cc97"'""", {"value": "泉7"}),
        ("""SET 键 '{"a": 1}'""", {"value": '{"a": 1}'}),
        ("SELECT 15\nSET 键 ab", {"value": "ab"}),
        (rf'SET "{JAVA}t\x00\x03键" "{JAVA}t\x00\x02ab"', {"value": "ab"}),
        (f'SET 键 "{JAVA}sr"', {"problem": "not-text"}),
        ("HSET 键 a b", {"problem": "not-text"}),
        ("SET other ab", {"problem": "missing"}),
    ],
)
def test_cached_text_is_found_and_unwrapped(cache, commands, expected):
    """Applications differ in their serialiser and their database number."""
    run_client(cache, f"FLUSHALL\n{commands}")

    assert read_cache_key(("127.0.0.1", cache), CACHE_PASSWORD, "键", 60) == expected


@pytest.mark.parametrize(
    ("middle", "error"),
    [
        (READ_CACHE, ""),
        ({"command": ["echo", "fixed"], "keep": {"code": "body"}}, ""),
        ({"command": ["echo", "wrong"], "keep": {"code": "body"}}, "login step 3.*code: 500"),
        (READ_CACHE | {"cache": "other:{uuid}"}, "login step 2.*no such key"),
    ],
)
def test_login_gets_its_answer_from_the_host(cache, monkeypatch, middle, error):
    """The login is repeated with a new answer after the session has expired."""
    settings = replace(build_settings(), needs=[Need("c", "cache", cache)], secrets={"c": CACHE_PASSWORD})
    monkeypatch.setattr(command, "load_settings", lambda _: settings)

    def run_on_host(_host, argv, stdin, seconds):
        if argv == EXEC_COMMAND:
            return run_probe_here(json.loads(stdin)["argv"], "", seconds)
        with monkeypatch.context() as patch, redirect_stdout(io.StringIO()) as output:
            patch.setattr("sys.argv", list(argv))
            patch.setattr("sys.stdin", io.StringIO(stdin))
            for name in ("signal.signal", "os.umask"):
                patch.setattr(name, lambda *_: None)
            assert command.main() == 0
        return output.getvalue()

    with serve_requests(tracker := GuardedTracker(cache=cache)) as port:
        probe = TransactionProbe(describe_tracker(port, build_steps(middle)), KEYS, run_on_host)
        if error:
            with pytest.raises(NotReached, match=error):
                probe.write(INSTANCE, "mark")
            return
        receipt, tracker.token = probe.write(INSTANCE, "mark"), "another"
        assert probe.read(INSTANCE, receipt).record is Presence.PRESENT


def test_login_does_not_wait_for_ssh_to_a_silent_host():
    """A drill's client can try the next instance after its connect timeout."""
    with unreachable() as port:
        application = describe_tracker(port, PROBE | {"login": [{"cache": "a"}]})
        with pytest.raises(NotReached):
            TransactionProbe(application, KEYS, lambda *_: pytest.fail("SSH was used")).write(INSTANCE, "mark", 0.1)


@pytest.mark.parametrize(
    ("changes", "options", "code", "text"),
    [
        ({}, "--cache=127.0.0.1:{cache} --secret=sessions=sessions", 0, "CACHE captcha:{uuid}"),
        ({}, "--cache=127.0.0.1:{cache} --secret=sessions=key", 1, "password is wrong"),
        ({}, "--cache=127.0.0.1:{cache}", 1, "password is wrong"),
        ({}, f"--cache=redis://:{CACHE_PASSWORD}@127.0.0.1:{{cache}}", 2, "HOST:PORT"),
        ({}, "", 3, "--cache"),
        (build_steps({"command": ["/bin/false"], "keep": {"code": "body"}}), "", 3, "code=FILE"),
        (build_steps({"command": ["/bin/false"], "keep": {"code": "body"}}), "--secret=code=code", 0, "/login"),
        ({"cleanup": [{"cache": "a"}]}, "", 3, "T392"),
    ],
)
def test_login_can_be_tried_before_a_deployment(cache, tmp_path, monkeypatch, capsys, changes, options, code, text):
    """Without the cache's address or the value, the error names the option."""
    needs = {"key": {"secret": "given"}, "sessions": {"cache": "caches"}}
    entry = {
        "port": 80,
        "needs": needs,
        "program": {"units": ["a.service"]},
        "probe": build_steps(READ_CACHE) | changes,
    }
    files = {"application.yaml": yaml.safe_dump(entry), "key": PASSWORD, "sessions": CACHE_PASSWORD, "code": "fixed"}
    for name, content in files.items():
        (tmp_path / name).write_text(content)
    monkeypatch.chdir(tmp_path)
    with serve_requests(GuardedTracker(cache=cache), None) as port:
        words = f"--url=http://127.0.0.1:{port} --secret=key=key --json {options.format(cache=cache)}".split()
        ended = run_cli(cli.app, ["app", "probe", str(tmp_path), *words])
    output = "".join(capsys.readouterr())

    assert (ended, text in output, CACHE_PASSWORD in output) == (code, True, False), output
