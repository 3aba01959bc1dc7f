"""The options with which the dashboard starts, and the viewers whom it admits."""

from base64 import b64encode
from dataclasses import replace

import pytest

from commands.dashboard.access import check_access_options
from govcloud.errors import GovcloudError

TOKEN = "0123456789abcdef:x"


@pytest.mark.parametrize(
    ("listen", "token", "has_certificate", "code"),
    [
        ("0.0.0.0", None, False, "dashboard-unprotected"),
        ("0.0.0.0", TOKEN.encode(), False, "dashboard-unprotected"),
        ("::", None, True, "dashboard-unprotected"),
        ("127.0.0.1:80", None, False, "dashboard-address-invalid"),
        ("127.0.0.1", b"\n", False, "dashboard-token-invalid"),
        ("127.0.0.1", f"{TOKEN}令牌".encode("gbk"), False, "dashboard-token-invalid"),
        ("127.0.0.1", TOKEN.encode(), True, "dashboard-certificate-invalid"),
    ],
)
def test_unsafe_or_unusable_options_are_refused(tmp_path, listen, token, has_certificate, code):
    """The certificate is a file without PEM."""
    (file := tmp_path / "file").write_bytes(token or b"")

    with pytest.raises(GovcloudError) as caught:
        check_access_options(listen, 0, token and file, file if has_certificate else None, None)

    assert caught.value.code == code
    assert TOKEN not in caught.value.say("en")


def test_each_start_generates_a_token_that_every_path_needs():
    """Other users of the machine can reach loopback too."""
    access, other = (check_access_options("localhost", 0, None, None, None) for _ in range(2))
    paths = [access.root, f"{access.root}/reports/x", "/", "", f"{access.root[:-1]}/", f"{other.root}/", "/é\udcff"]

    assert [path for path in paths if access.admits(path, "")] == paths[:2]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_only_the_whole_token_is_admitted(tmp_path, encoding):
    """Its file was saved on Windows."""
    (file := tmp_path / "token").write_bytes(f"{TOKEN}\r\n".encode(encoding))
    access = check_access_options("::1", 0, file, None, None)
    logins = [f"Basic {b64encode(one.encode()).decode()}" for one in (f"值班:{TOKEN}", f"a:{TOKEN[:-1]}", "a:")]

    assert [one for one in (*logins, "", "Basic é", "Basic a") if access.admits("/", one)] == logins[:1]


def test_port_in_use_is_reported():
    """A second dashboard is started on the port of the first."""
    access = check_access_options("127.0.0.1", 0, None, None, None)

    with access.listen()[0] as first, pytest.raises(GovcloudError) as caught:
        replace(access, port=first.getsockname()[1]).listen()

    assert caught.value.code == "dashboard-listen-failed"
