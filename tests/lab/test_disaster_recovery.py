"""The recoveries of last resort on a deployed lab: point-in-time restore, takeover by the DR site, and failback."""

import base64
import gzip
import signal
from datetime import UTC, datetime
from pathlib import Path

import pytest

from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.verify import read_intact_prefix
from dr_drills.evidence.report.history import RESTORES_FOLDER
from dr_drills.evidence.report.restores import get_restore_state
from dr_drills.workloads.attempts import ClientKind
from govcloud.errors import Interrupted
from govcloud.home import get_state_directory
from govcloud.locks import read_lock_holder
from govcloud.polling import wait_until
from tests.lab.command import CommandResult
from tests.lab.ransomware import DESTROY, restore_with_approval
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.serve.deployed_city import THIRD_PARTY_APPLICATION, THIRD_PARTY_FOLDER, DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.timeout(1500)]

CITY_HOSTS, DR_HOST = ("records-north-1", "records-south-1"), "records-away-1"
CITY_SITES = ("--site", "north", "--site", "south")
WRITERS = (ClientKind.WRITER,)
"""`recover` runs clients of all kinds itself. A second full set overloads two cores while the city boots."""
LIST_IDS = "SELECT string_agg(id::text, ',' ORDER BY id) FROM {}"


def query(lab: DeployedCity, host: str, *statements: str) -> str:
    options = (word for statement in statements for word in ("-c", statement))
    psql = ("runuser", "-u", "postgres", "--", "psql", "-qAtX", "-vON_ERROR_STOP=1", "permits", *options)
    return lab.govcloud.run("lab", "shell", lab.path, host, "--", *psql).out.strip()


def is_primary(lab: DeployedCity, host: str) -> bool:
    return query(lab, host, "SELECT pg_is_in_recovery()") == "f"


def find_city_primary(lab: DeployedCity) -> str:
    (primary,) = (host for host in CITY_HOSTS if is_primary(lab, host))
    return primary


@pytest.mark.extended
def test_dropped_table_is_restored_to_a_point_in_time(small_city: DeployedCity) -> None:
    """The table and its view come back without the row that was written after that time, and no number repeats."""
    primary = find_city_primary(small_city)
    query(small_city, primary, "CREATE TABLE deeds (id serial PRIMARY KEY)", "INSERT INTO deeds VALUES (1), (2)")
    query(small_city, primary, "CREATE VIEW shown_deeds AS TABLE deeds")
    target_time = query(small_city, primary, "SELECT now()")
    query(small_city, primary, "INSERT INTO deeds VALUES (3)", "SELECT setval('deeds_id_seq', 500)")
    query(small_city, primary, "DROP TABLE deeds CASCADE")

    options = ("--at", target_time, "--table", "deeds", "--put-back", "--yes")
    small_city.govcloud.run("restore", small_city.path, *options, limit=600)

    assert query(small_city, primary, "SELECT nextval('deeds_id_seq')") == "501"
    assert query(small_city, primary, LIST_IDS.format("shown_deeds"), "DROP TABLE deeds CASCADE") == "1,2"


def test_rows_and_files_come_back_after_ransomware(small_city: DeployedCity, tmp_path: Path) -> None:
    """Root on one of PowerDNS's hosts destroys its folder and its rows. The host at the DR site reads the result."""

    def run(command: str, *options: str | Path, expect: int | None = 0) -> CommandResult:
        return small_city.govcloud.run(*command.split(), small_city.path, *options, expect=expect, limit=600)

    def run_on(site: str, *argv: str) -> str:
        return run("lab shell", f"{THIRD_PARTY_APPLICATION}-{site}-1", "--", *argv).out

    def read_state() -> tuple[str, str]:
        files = run_on("away", "sh", "-ec", f"cd {THIRD_PARTY_FOLDER}; find . -type f | sort | xargs sha256sum")
        return files, run_on("away", "pdnsutil", "list-zone", "town.invalid")

    export = f"cd {THIRD_PARTY_FOLDER}; mkdir 2026; for n in 1 2 3 4 5 6; do head -c 9000 /dev/urandom > 2026/$n; done"
    run_on("south", "sh", "-ec", f"pdnsutil create-zone town.invalid ns.town.invalid; {export}")
    before, at = read_state(), datetime.now(UTC).isoformat()
    run_on("south", "python3", "-c", DESTROY, "UPDATE records SET ttl = 1")
    assert all(now != then for now, then in zip(read_state(), before, strict=True))

    restore_with_approval(run, small_city.path, tmp_path, "--application", THIRD_PARTY_APPLICATION, "--at", at)

    assert read_state() == before
    small_city.wait_until_healthy()


@pytest.mark.extended
def test_files_that_change_while_the_rows_are_loaded_come_back(small_city: DeployedCity, tmp_path: Path) -> None:
    """They were the same at the comparison. The command is paused when its journal announces the load."""
    restores = get_state_directory(small_city.cloud.name, small_city.govcloud.environ).folder / RESTORES_FOLDER

    def run_in_folder(line: str) -> str:
        host, script = f"{THIRD_PARTY_APPLICATION}-south-1", f"cd {THIRD_PARTY_FOLDER}; {line}"
        return small_city.govcloud.run("lab", "shell", small_city.path, host, "--", "sh", "-ec", script).out

    def is_loading(earlier: set[Path]) -> bool:
        journals = set(restores.glob(f"*/{JOURNAL}")) - earlier
        return any(get_restore_state(read_intact_prefix(one.read_bytes()))["changes"] for one in journals)

    def run(command: str, *options: str | Path, expect: int | None = 0) -> CommandResult:
        earlier = set(restores.glob(f"*/{JOURNAL}"))
        running = small_city.govcloud.start(*command.split(), small_city.path, *options)
        if "--approval" in options:
            assert wait_until(lambda: is_loading(earlier), 600, 0.05)
            running.signal(signal.SIGSTOP)
            try:
                run_in_folder("rm deleted; echo new > overwritten")
            finally:
                running.signal(signal.SIGCONT)
        ended = running.wait(600)
        assert ended.code == expect, ended.text
        return ended

    run_in_folder("echo old | tee deleted overwritten")
    at = datetime.now(UTC).isoformat()
    run_in_folder("pdnsutil create-zone later.invalid ns.later.invalid")

    restore_with_approval(run, small_city.path, tmp_path, "--application", THIRD_PARTY_APPLICATION, "--at", at)

    assert run_in_folder("cat deleted overwritten; rm deleted overwritten").split() == ["old", "old"]
    small_city.wait_until_healthy()


@pytest.mark.extended
def test_a_real_restore_stops_the_restore_test(small_city: DeployedCity) -> None:
    """The test is stopped while it holds the lock, and passes when it is repeated."""
    home = get_state_directory(small_city.cloud.name, small_city.govcloud.environ)
    test = small_city.govcloud.start("restore", small_city.path, "--rehearse")
    assert wait_until(lambda: read_lock_holder(home.folder / RESTORES_FOLDER / "records/lock"), 120, 0.1)

    print(small_city.govcloud.run("restore", small_city.path, "--at", datetime.now(UTC).isoformat(), limit=600).text)

    assert test.wait(60).code == Interrupted.exit_code
    small_city.govcloud.run("restore", small_city.path, "--rehearse", limit=600)


@pytest.mark.extended
def test_pg_dump_file_replaces_an_applications_data_only_with_an_approval(
    small_city: DeployedCity, tmp_path: Path
) -> None:
    """PowerDNS reads and writes the loaded database. Half of a plain dump is refused, and a custom one is loaded."""

    def run(command: str, *options: str | Path, expect: int = 0) -> CommandResult:
        return small_city.govcloud.run(*command.split(), small_city.path, *options, expect=expect, limit=600)

    def run_pdnsutil(*argv: str) -> str:
        return run("lab shell", f"{THIRD_PARTY_APPLICATION}-south-1", "--", "pdnsutil", *argv).out

    def dump(option: str) -> bytes:
        script = f"cd / && runuser -u postgres -- pg_dump {option} network_office_zones_db | base64"
        return base64.b64decode(run("lab shell", find_city_primary(small_city), "--", "sh", "-c", script).out)

    run_pdnsutil("create-zone", "dumped.invalid", "ns.dumped.invalid")
    before, plain, custom = run_pdnsutil("list-zone", "dumped.invalid"), dump("-cC"), dump("-Fc")
    run_pdnsutil("delete-zone", "dumped.invalid")
    load = ("app load", THIRD_PARTY_APPLICATION, "db", "--from", file := tmp_path / "dump", "--yes", "--json")

    file.write_bytes(plain[: len(plain) // 2])
    run(*load, expect=3)
    secured = b"CREATE TABLE public.cases (); ALTER TABLE public.cases OWNER TO migrator;"
    file.write_bytes(plain + secured + b"ALTER TABLE public.cases ENABLE ROW LEVEL SECURITY;\n")
    forced, kept = (run(*load, *role, expect=4).document["findings"] for role in ((), ("--source-role", "migrator")))
    assert (forced["forced"], kept.get("forced")) == (["public.cases"], None)
    file.write_bytes(gzip.compress(custom))
    plan = run(*load, expect=4).document["plan_sha256"]
    assert "dumped.invalid" not in run_pdnsutil("list-all-zones")
    key = create_approvers(tmp_path, small_city.path, ["li.na"])["li.na"]
    run("approve", "--plan", plan, "--as", "li.na", "--key", key, "--output", tmp_path / "approval")
    run(*load, "--approval", tmp_path / "approval")

    assert run_pdnsutil("list-zone", "dumped.invalid") == before
    run_pdnsutil("delete-zone", "dumped.invalid")
    small_city.wait_until_healthy()


@pytest.mark.last
def test_dr_site_takes_over_with_a_second_person_and_fails_back(small_city: DeployedCity, tmp_path: Path) -> None:
    """Both active sites lose power. The DR site is promoted only with an approval, and its writes survive failback."""
    operator = OnCallOperator(
        small_city.govcloud, small_city.path, create_approvers(tmp_path, small_city.path, ("li.na", "chen.jing"))
    )
    query(small_city, find_city_primary(small_city), "CREATE TABLE visits AS SELECT 1 AS id")

    with BackgroundClients(small_city, "city-loss", WRITERS) as clients:
        small_city.govcloud.run("lab", "power", "off", small_city.path, *CITY_SITES, limit=600)
        operator.wait_for_recovery_plan()
        refused = small_city.govcloud.run("recover", small_city.path, "--yes", "--json", expect=4, limit=600)
        assert refused.document["error"]["code"] == "approval-required"
        assert not is_primary(small_city, DR_HOST)
        service = operator.recover(1, "north", "south")["services"]["records"]
    assert (service["situation"], service["leader"]) == ("dr-leads-alone", "away")
    assert clients.measure_impact().rows > 0
    query(small_city, DR_HOST, "INSERT INTO visits VALUES (2)")

    with BackgroundClients(small_city, "failback", WRITERS) as clients:
        small_city.govcloud.run("lab", "power", "on", small_city.path, *CITY_SITES, limit=600)
        small_city.govcloud.run("lab", "up", small_city.path, limit=600)  # The plan to sign exists only once they run.
        service = operator.recover(0, signed=True)["services"]["records"]
    assert service["situation"] == "well"
    assert clients.measure_impact().lost == 0
    assert not is_primary(small_city, DR_HOST)
    assert query(small_city, find_city_primary(small_city), LIST_IDS.format("visits"), "DROP TABLE visits") == "1,2"
