"""Unpacking the archive that an operator supplies instead of the default build."""

import tarfile

from playbooks.host.mysql import install
from playbooks.host.mysql.install import unpack_package


def test_the_vendor_s_archive_loses_its_top_folder(tmp_path):
    """The vendor names that folder after the version."""
    (program := tmp_path / "mysqld").write_text("server")
    with tarfile.open(tmp_path / "archive", "w:xz") as archive:
        archive.add(program, "mysql-8.4.6-linux-glibc2.28-x86_64/bin/mysqld")
    (target := tmp_path / "installed").mkdir()

    unpack_package(tmp_path / "archive", target)

    assert (target / "bin/mysqld").read_text() == "server"


def test_only_builds_that_nothing_uses_are_removed(tmp_path, monkeypatch):
    """A server that has not restarted since the last update still loads plugins from its own build."""
    old, running, installed = (tmp_path / f"mysql-{digit * 12}" for digit in "abc")
    for folder in (old, running, installed, tmp_path / "mysql-notes"):
        folder.mkdir()
    monkeypatch.setattr(install, "PROGRAM", link := tmp_path / "mysql")
    monkeypatch.setattr(install, "STARTED_WITH", tmp_path / "started.json")
    monkeypatch.setattr(install, "DATA", tmp_path)
    link.symlink_to(running)
    install.prepare_start(None)
    link.unlink()
    link.symlink_to(installed)

    install.remove_unused_programs()

    assert set(tmp_path.glob("mysql-*")) == {running, installed, tmp_path / "mysql-notes"}
