"""The trust stores that MySQL's JDBC URLs name, on a host and in exported files."""

import shutil
import subprocess
from pathlib import Path
from urllib.parse import parse_qsl, unquote

import pytest

from inventories.application_access import _build_trust_store
from inventories.certificates import create_ca
from playbooks.host.applications.files import write_file
from playbooks.host.applications.mysql import describe_login
from playbooks.host.applications.settings import CA_FILE, HostPaths, Need
from playbooks.host.applications.trust_store import update_trust_store
from tests.dr_drills.pretence import AUTHORITY, NOW
from tests.topology.town import ROOT
from topology.derived.need_values import TRUST_STORE_FILE
from topology.kinds.mysql import KIND

BOTH = AUTHORITY.certificate + create_ca("next", NOW).certificate


def count_trusted(login: dict[str, str], paths: HostPaths) -> int:
    """Have Java open the store with the options of the URL."""
    if not shutil.which("keytool"):
        subprocess.run([ROOT / "tests/tools.sh", "java"], cwd=ROOT, input=b"", check=True, timeout=1200)
    options = dict(parse_qsl(login["jdbc_url"].partition("?")[2]))
    assert options["sslMode"] == dict(parse_qsl(login["url"].partition("?")[2]))["ssl-mode"] == "VERIFY_IDENTITY"
    store = paths.locate(unquote(options["trustCertificateKeyStoreUrl"].removeprefix("file:")))
    argv = ["keytool", "-list", "-keystore", store, "-storepass", options["trustCertificateKeyStorePassword"]]
    argv += ["-storetype", options.get("trustCertificateKeyStoreType", "JKS")]
    return subprocess.run(argv, capture_output=True, timeout=120, check=True).stdout.count(b"trustedCertEntry")


@pytest.mark.extended
def test_host_s_store_follows_the_ca(tmp_path: Path) -> None:
    """During a rotation, both CAs are trusted."""
    paths, login = HostPaths(tmp_path), describe_login(Need("db", "database", 3306, "shop", user="shop"), "secret")
    for count, pem in enumerate((AUTHORITY.certificate, BOTH), 1):
        write_file(paths.locate(CA_FILE), pem.encode())
        update_trust_store(paths)
        assert count_trusted(login, paths) == count


@pytest.mark.extended
def test_exported_store_is_beside_the_ca(tmp_path: Path) -> None:
    """The folder's name may have characters that are special in a URL."""
    paths, login = HostPaths(tmp_path), {"host": "db", "port": 1, "name": "shop", "password": "secret"}
    write_file(paths.locate(f"/a & b/{TRUST_STORE_FILE}"), _build_trust_store(BOTH))
    assert count_trusted(KIND.describe_login(login | {"sslrootcert": "/a & b/ca.crt"}), paths) == 2
