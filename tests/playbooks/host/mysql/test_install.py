"""Unpacking the archive that an operator supplies instead of the default build."""

import tarfile

from playbooks.host.mysql.install import unpack_package


def test_the_vendor_s_archive_loses_its_top_folder(tmp_path):
    """The vendor names that folder after the version."""
    (program := tmp_path / "mysqld").write_text("server")
    with tarfile.open(tmp_path / "archive", "w:xz") as archive:
        archive.add(program, "mysql-8.4.6-linux-glibc2.28-x86_64/bin/mysqld")
    (target := tmp_path / "installed").mkdir()

    unpack_package(tmp_path / "archive", target)

    assert (target / "bin/mysqld").read_text() == "server"
