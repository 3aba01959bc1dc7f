"""What `sql_files` must do in every database engine."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from playbooks.host.applications.databases import DatabaseRecords
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import HostPaths, Need
from playbooks.host.applications.sql_files import run_sql_files
from tests.playbooks.host.applications.hosts import SECRETS, build_settings

SCHEMA = """DROP TABLE IF EXISTS fees;\r\nCREATE TABLE fees (id int PRIMARY KEY, title text, due int);
INSERT INTO fees VALUES (1, '泉州; 100%s 𠮷', 10) -- the last statement has no semicolon"""
RAISE = "UPDATE fees SET due = due + 1;\n"


@dataclass
class SqlDeployment:
    """`query` uses a connection of the test's own."""

    store: DatabaseRecords
    query: Callable[[str], list]
    root: Path
    applied: dict[str, bool] = field(default_factory=dict)

    def deploy(self, **files: str | bytes) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_bytes(text.encode() if isinstance(text, str) else text)
        need = Need("db", "database", sql_files=[f"/{name}" for name in files], sql_files_applied=self.applied)
        run_sql_files(self.store, build_settings(), need, HostPaths(self.root))

    def read_refusal(self, **files: str | bytes) -> str:
        with pytest.raises(InstallFailed) as refused:
            self.deploy(**files)
        assert refused.value.code == "sql"
        return str(refused.value)

    def read_due(self) -> int:
        return int(self.query("SELECT due FROM fees")[0][0])


def check_each_file_runs_once(deployment: SqlDeployment) -> None:
    deployment.deploy(schema=SCHEMA.encode("utf-8-sig"))
    for _ in range(2):
        deployment.deploy(schema=f"-- edited\n{SCHEMA}", later=RAISE.encode("utf-16"))
    assert deployment.query("SELECT title, due FROM fees") == [("泉州; 100%s 𠮷", 11)]

    assert "/renamed" in deployment.read_refusal(renamed=SCHEMA, later=RAISE)
    assert deployment.read_due() == 11


def check_a_failed_file_runs_again(deployment: SqlDeployment) -> None:
    padding = "x" * 50  # MySQL then quotes only the beginning of the secret
    refusal = deployment.read_refusal(
        schema=SCHEMA, later=f"{RAISE}\nUPDATE '{padding} {padding[:15]}{SECRETS['db']}';"
    )
    assert ("/later, line 3" in refusal, SECRETS["db"][:8] in refusal) == (True, False)
    for damaged in (f"{RAISE}-- 泉州".encode("gbk"), f"{RAISE}SELECT 'cut", f"{RAISE}\0{RAISE}"):
        deployment.read_refusal(schema=SCHEMA, later=damaged)
    assert deployment.read_due() == 10

    deployment.deploy(schema=SCHEMA, later=RAISE)
    assert deployment.read_due() == 11


def check_loaded_data_is_kept(deployment: SqlDeployment) -> None:
    deployment.query("CREATE TABLE fees (id int PRIMARY KEY, due int)")
    deployment.query("INSERT INTO fees VALUES (1, 70)")

    assert "/schema, /upgrade" in deployment.read_refusal(schema=SCHEMA, upgrade=RAISE)
    deployment.applied["/schema"] = True
    assert "/upgrade" in deployment.read_refusal(schema=SCHEMA, upgrade=RAISE)
    assert deployment.read_due() == 70

    deployment.applied["/upgrade"] = False
    deployment.deploy(schema=SCHEMA, upgrade=RAISE)
    deployment.deploy(schema=SCHEMA, upgrade=RAISE, later=RAISE)
    assert deployment.read_due() == 72


def check_a_file_that_version_1_skipped_can_run(deployment: SqlDeployment) -> None:
    deployment.query("CREATE TABLE fees (id int PRIMARY KEY, due int)")
    deployment.query("INSERT INTO fees VALUES (1, 70)")
    deployment.store.swap(deployment.store.read(), "sql-files", {"skipped": ["schema", "upgrade"]})

    assert "/upgrade" in deployment.read_refusal(schema=SCHEMA, upgrade=RAISE, later=RAISE)
    deployment.applied |= {"/schema": True, "/upgrade": False}
    deployment.deploy(schema=SCHEMA, upgrade=RAISE, later=RAISE)

    assert deployment.read_due() == 72


def check_another_file_of_the_same_name_is_not_skipped(deployment: SqlDeployment) -> None:
    deployment.applied["/v1/upgrade"] = True  # it says nothing about an empty database
    deployment.deploy(**{"v1/schema": SCHEMA, "v1/upgrade": RAISE})

    assert "/v2/upgrade" in deployment.read_refusal(**{"v2/schema": SCHEMA, "v2/upgrade": 2 * RAISE})
    deployment.applied["/v2/upgrade"] = True
    deployment.deploy(**{"v2/schema": SCHEMA, "v2/upgrade": 2 * RAISE})

    assert deployment.read_due() == 11


CASES = (
    check_each_file_runs_once,
    check_a_failed_file_runs_again,
    check_loaded_data_is_kept,
    check_a_file_that_version_1_skipped_can_run,
    check_another_file_of_the_same_name_is_not_skipped,
)
