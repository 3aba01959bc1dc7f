"""The example as a managed application: its own templates, program and probe, with a real PostgreSQL."""

import compileall
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import httpx
import pytest

from govcloud.polling import poll
from health.probes.service_probe import load_service_probe
from health.probes.transaction import Presence, TransactionProbe
from inventories.applications import ProxiedDatabase
from inventories.components import ProxyEndpoint
from playbooks.host.applications.sandbox import render_template
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, Server, running
from tests.examples.certificates.test_scans import FIELDS, PDF
from tests.health.tracker import INSTANCE, KEYS, describe_tracker
from tests.ports import free_port
from topology.editing.application_folder import EXAMPLES_FOLDER, read_application_folder

EXAMPLE = EXAMPLES_FOLDER / "certificates"
HERE = "127.0.0.1"


@contextmanager
def run_instance(root: Path, server: Server) -> Iterator[int]:
    """Install the example's files below `root`, start its program, and yield its port once it is ready."""
    port, database = free_port(), {"host": HERE, "port": server.port, "name": DATABASE, "user": USER}
    (root / "ca.crt").write_text(AUTHORITY.certificate)
    (root / "scans").mkdir()
    values = {
        "app": {"host": "host", "site": "east", "port": port},
        "db": database | {"password": PASSWORD, "sslrootcert": str(root / "ca.crt")},
        "scans": {"path": str(root / "scans")},
    }
    for file in read_application_folder(EXAMPLE).files:
        path, text = root / file.path[1:], file.content.decode()
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(
            render_template(text.replace('"/etc/', f'"{root}/etc/'), values)["text"] if file.is_template else text
        )
    argv = [sys.executable, "-m", "certificates", root / "etc/certificates/settings.json"]
    with subprocess.Popen(argv, cwd=root / "opt/certificates") as program:
        try:
            for _ in poll(60, 0.2):
                assert program.poll() is None
                with suppress(httpx.TransportError):
                    if httpx.get(f"http://{HERE}:{port}/health", trust_env=False, verify=False).is_success:
                        break
            yield port
        finally:
            program.kill()


def build_probe(port: int, server: Server) -> TransactionProbe:
    database = ProxiedDatabase("records", DATABASE, USER, USER, (ProxyEndpoint("proxy", "a", HERE, server.port),))
    application = describe_tracker(port, {}, tls=False, secret_names={}, databases={"db": database})
    probe = read_application_folder(EXAMPLE).spec.probe
    return TransactionProbe(replace(application, probe=probe), replace(KEYS, passwords={USER: PASSWORD}))


@pytest.mark.slow
def test_both_probes_find_and_delete_records_of_the_running_program(tmp_path: Path) -> None:
    """The probe of application.yaml can also fail, and the SQL of service-probe.yaml fits the program's real schema.

    A scan sent with the web form is kept in the shared folder.
    """
    with running(certified(HERE)) as server:
        server.admin("DROP TABLE applications")
        server.admin("ALTER SYSTEM SET synchronous_standby_names = ''")
        server.admin("SELECT pg_reload_conf()")
        with run_instance(tmp_path, server) as port, server.account(DATABASE) as connection:
            probe, statements = build_probe(port, server), load_service_probe().sql
            probe.check_ready(INSTANCE)
            first, second, _ = (probe.write(INSTANCE, f"mark-of-a-test-{number}") for number in range(3))

            assert probe.read(INSTANCE, first).record is Presence.PRESENT
            assert probe.read(INSTANCE, replace(first, mark=second.mark)).record is Presence.MISSING
            assert connection.execute(statements.has_number, [first.kept["number"]]).fetchall() == [(True,)]

            probe.clean_up(INSTANCE, first)
            assert probe.read(INSTANCE, first).record is Presence.MISSING
            assert connection.execute(statements.has_number, [first.kept["number"]]).fetchall() == [(False,)]
            assert connection.execute(statements.delete_by_keys, [[second.mark]]).fetchall() == [(1,)]
            keys = connection.execute(statements.list_keys_by_label, ["govcloud probe"]).fetchall()
            assert keys == [("mark-of-a-test-2",)]
            assert connection.execute(statements.delete_by_label, ["somebody else"]).rowcount == 0
            assert connection.execute(statements.delete_by_label, ["govcloud probe"]).rowcount == 1

            with httpx.Client(base_url=f"http://{HERE}:{port}", trust_env=False, follow_redirects=True) as browser:
                page = browser.post("/applications", data=FIELDS, files={"scan": ("扫描.pdf", PDF)})
                assert browser.get(f"/api{page.url.path}/scan", params={"key": FIELDS["key"]}).content == PDF
            assert [path.read_bytes() for path in (tmp_path / "scans").iterdir()] == [PDF]


def test_compiled_python_files_are_not_part_of_the_program(tmp_path: Path) -> None:
    """Installing the wheel compiles the example, and `app add` must not copy the results into a topology."""
    copy = shutil.copytree(EXAMPLE, tmp_path / "example", ignore=shutil.ignore_patterns("__pycache__"))
    before = read_application_folder(copy).files
    compileall.compile_dir(copy, quiet=1)

    assert list(copy.rglob("*.pyc"))
    assert read_application_folder(copy).files == before
