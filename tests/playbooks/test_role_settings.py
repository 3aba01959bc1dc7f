"""Settings of the roles whose effect shows only after a reboot, after hours or with very large data."""

import re
import shutil
import subprocess
from configparser import ConfigParser
from pathlib import Path

import pytest
import yaml

from dr_drills.failover.hosts.fences import FENCE_DIRECTORY
from inventories.settings.backup import ARCHIVE_COMMAND
from playbooks.controller.host_package import build_host_package
from playbooks.host.database.patroni_node import ARCHIVE_TARGETS
from tests.playbooks.role_rendering import VARIABLES, read_role, render_template, render_text

DATABASE, REPOSITORY = "citizen-db-east-1", "files-far-1"
BASE, PATRONI = read_role("base", "vars"), read_role("patroni", "vars")


def find_file(files: list[dict[str, str]], folder: str) -> dict[str, str]:
    (found,) = (file for file in files if file["path"].startswith(folder))
    return found


def parse_ini(text: str) -> ConfigParser:
    settings = ConfigParser(interpolation=None)
    settings.read_string(text)
    return settings


def render_proxy_section(heading: str) -> str:
    text = render_template("haproxy", "haproxy.cfg.j2", "entrance-east-1", base_ca="", haproxy_management=[])
    return re.split(r"\n(?=\w)", re.sub(r"#.*", "", text).split(f"\n{heading}\n")[1])[0]


def test_firewall_waits_for_the_file_system_of_the_fences() -> None:
    """A host with a separate /var would otherwise boot unfenced."""
    drop_in = find_file(BASE["base_system_files"], "/etc/systemd/system/nftables.service.d/")

    assert parse_ini(drop_in["content"])["Unit"]["RequiresMountsFor"] == FENCE_DIRECTORY


def test_cloud_init_leaves_the_hosts_file_alone() -> None:
    """The setting overrides that of a vendor's image, because cloud-init reads its files in order of name."""
    file = find_file(BASE["base_identity_files"], "/etc/cloud/cloud.cfg.d/")

    assert yaml.safe_load(file["content"])["manage_etc_hosts"] is False
    assert file["path"].endswith(".cfg")
    assert Path(file["path"]).name > "99_vendor.cfg"


def test_database_host_drops_an_unreachable_peer_in_seconds() -> None:
    """Keepalives do not cover unacknowledged data. Linux retransmits it after 0.2 s and doubles the pause."""
    file = find_file(PATRONI["patroni_first_files"], "/etc/sysctl.d/")
    text = render_text("patroni", file["content"], DATABASE, **PATRONI)
    (retries,) = re.findall(r"^-?net.ipv4.tcp_retries2 = (\d+)$", text, re.MULTILINE)

    assert 10 < 0.2 * (2 ** (int(retries) + 1) - 1) < 20
    assert file["path"] > find_file(BASE["base_system_files"], "/etc/sysctl.d/")["path"], "the last file wins"


def test_archive_command_is_installed_before_patroni_first_starts() -> None:
    """A new replica can be promoted before the play for backups reaches it."""
    tasks = read_role("patroni", "tasks")
    install = [task.get("ansible.builtin.include_role") for task in tasks].index({"name": "backup"})
    start = [task.get("ansible.builtin.include_tasks") for task in tasks].index("settle.yml")
    condition = "{{ " + tasks[install]["when"] + " }}"

    assert install < start
    assert render_text("patroni", condition, DATABASE, patroni_look={"archiver": False}) == "True"
    assert str(ARCHIVE_TARGETS) in build_host_package()[Path(ARCHIVE_COMMAND.split()[0]).name]
    assert find_file(read_role("backup", "vars")["backup_client_files"], str(ARCHIVE_TARGETS))


@pytest.mark.parametrize(("host", "feedback"), [(DATABASE, "on"), ("citizen-db-far-1", "off")])
def test_only_replicas_that_serve_reads_hold_back_vacuum(host: str, feedback: str) -> None:
    """The read port never routes to a replica at the DR site."""
    parameters = PATRONI["patroni_managed"]["postgresql"]["parameters"]

    assert render_text("patroni", parameters["hot_standby_feedback"], host) == feedback


def test_read_port_keeps_the_sessions_of_a_lagging_replica() -> None:
    """It still ends those of an unreachable replica, and the write port those of a former primary."""
    read = render_proxy_section("defaults") + render_proxy_section("backend citizen-db-read")

    assert "/read-only?lag=" in read
    assert "shutdown-sessions" not in read
    assert "tcp-ut" in read
    assert "shutdown-sessions" in render_proxy_section("backend citizen-db-write")


@pytest.mark.parametrize(("side", "section"), [("client", "frontend"), ("server", "backend")])
def test_proxy_lets_a_statement_run_for_days(side: str, section: str) -> None:
    """HAProxy refuses a timeout of 2^31 ms or more."""
    (days,) = re.findall(rf"timeout {side} (\d+)d\n", render_proxy_section("defaults"))

    assert 0 < int(days) * 86_400_000 < 2**31
    for port in ("read", "write"):
        assert f"timeout {side} " not in render_proxy_section(f"{section} citizen-db-{port}")


@pytest.mark.parametrize(("option", "value"), [("process-max", "3"), ("archive-timeout", "3600")])
def test_pgbackrest_applies_the_option_to_backups(tmp_path: Path, option: str, value: str) -> None:
    """Its help shows the value that it reads from the sections for the command and the stanza."""
    if not shutil.which("pgbackrest"):
        pytest.skip("needs pgBackRest: make tools")
    stanza = VARIABLES[REPOSITORY]["backup_stanzas"][0] | {"processes": 3}
    changed = {"backup_stanzas": [stanza], "backup_client": False, "backup_data_dir": tmp_path}
    changed |= {"base_host": REPOSITORY, "base_tls": {REPOSITORY: {"certificate": ""}}}
    settings = tmp_path / "pgbackrest.conf"
    settings.write_text(render_template("backup", "pgbackrest.conf.j2", REPOSITORY, **changed))

    argv = ["pgbackrest", f"--config={settings}", f"--stanza={stanza['name']}", "help", "backup", option]
    assert f"current: {value}\n" in subprocess.check_output(argv, text=True, timeout=60)


@pytest.mark.parametrize("server", ["proxy", "site-proxy"])
def test_multipart_upload_can_have_as_many_parts_as_in_s3(server: str) -> None:
    """Swift has three limits. Each part's manifest entry holds a name of up to 1 KiB, which escaping can triple."""
    changed = {"object_store_self": VARIABLES[REPOSITORY]["object_store_servers"][0], "object_store_keys": {}}
    changed |= {"server": server, "object_store_ports": {server: 1}}
    settings = parse_ini(render_template("object_store", "server.conf.j2", REPOSITORY, **changed))

    assert settings.getint("filter:s3api", "max_upload_part_num") == 10_000
    assert settings.getint("filter:slo", "max_manifest_segments") >= 10_000
    assert settings.getint("filter:slo", "max_manifest_size") > 10_000 * 3 * 1024


@pytest.mark.parametrize(("volume_gb", "limits"), [(100, ["40000MB"]), (0, [])])
def test_metrics_leave_most_of_the_monitoring_volume_free(volume_gb: int, limits: list[str]) -> None:
    """The logs are guaranteed 40% of it, and 20% stay free."""
    text = render_template(
        "monitoring", "prometheus.conf.j2", DATABASE, monitoring_address="", monitoring_volume_gb=volume_gb
    )
    command = text.replace("\\\n", "").splitlines()[-1]

    assert command.startswith("ExecStart=/usr/bin/prometheus ")
    assert re.findall(r"retention\.size=(\S+)", command) == limits
