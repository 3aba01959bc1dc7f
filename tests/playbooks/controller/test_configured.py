"""The stored record of configured hosts, and the digest of a host's inputs."""

from pathlib import Path

from playbooks.controller.configured import ConfiguredHosts, HostConfigRecord, HostConfigStatus, host_digest
from tests.playbooks.controller.fakes import BASE, ETCD


def entry(host: str, standing: HostConfigStatus = HostConfigStatus.DONE) -> HostConfigRecord:
    return HostConfigRecord(host, "server-1", "digest", standing, "2026-01-01T00:00:00+08:00")


def test_entries_put_are_read_beside_the_others(tmp_path: Path) -> None:
    """A new entry replaces only that host's earlier one."""
    store = ConfiguredHosts(tmp_path / "configured.json")
    store.put([entry("a"), entry("b", HostConfigStatus.IN_PROGRESS)])
    store.put([entry("b")])

    assert ConfiguredHosts(tmp_path / "configured.json").read() == {"a": entry("a"), "b": entry("b")}
    assert [path.name for path in tmp_path.iterdir()] == ["configured.json"]


def test_entries_that_are_damaged_count_as_none(tmp_path: Path) -> None:
    """Every host is then configured again, which is harmless."""
    for text in ("", "{", '[{"host": "a"}]', '[{"host": "a", "standing": "odd"}]'):
        (tmp_path / "configured.json").write_text(text, encoding="utf-8")
        assert ConfiguredHosts(tmp_path / "configured.json").read() == {}


def test_host_digest_changes_with_each_input() -> None:
    """The inputs are variables, plays, certificate and bundle."""
    base = host_digest({"a": 1}, [BASE], "cert", "bundle")

    others = {
        host_digest({"a": 2}, [BASE], "cert", "bundle"),
        host_digest({"a": 1}, [ETCD], "cert", "bundle"),
        host_digest({"a": 1}, [BASE], "new", "bundle"),
        host_digest({"a": 1}, [BASE], "cert", "other"),
    }
    assert base not in others
    assert len(others) == 4
    assert host_digest({"a": 1}, [BASE], "cert", "bundle") == base
