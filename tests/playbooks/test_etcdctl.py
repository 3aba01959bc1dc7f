"""`sudo etcdctl` on a host defaults to the local member, and explicit options override the defaults."""

import subprocess

import pytest
from jinja2 import Environment

from tests.repository.sources import ROOT

TEMPLATE = ROOT / "playbooks" / "roles" / "etcd" / "templates" / "etcdctl.j2"
TLS = ["--cacert=/etc/govcloud/tls/ca.crt", "--cert=/etc/govcloud/tls/host.crt", "--key=/etc/govcloud/tls/host.key"]
MINE = "--endpoints=https://10.0.0.1:2379"


@pytest.mark.parametrize(
    ("words", "given"),
    [
        (["get", "/a b", "--keys-only"], [MINE, *TLS]),
        (["--endpoints=https://10.0.0.2:2379", "member", "list"], TLS),
        (["member", "list", "--endpoints", "https://10.0.0.2:2379"], TLS),
    ],
)
def test_etcdctl_is_given_each_option_once(words: list[str], given: list[str]) -> None:
    """The real etcdctl fails if an option is given twice."""
    script = Environment(autoescape=False).from_string(TEMPLATE.read_text(encoding="utf-8"))
    text = script.render(ansible_managed="", etcd_address="10.0.0.1", etcd_client_port=2379)
    told = subprocess.run(
        ["sh", "-c", text.replace("exec /usr/bin/etcdctl", "printf '%s\\n'"), "etcdctl", *words],
        capture_output=True,
        text=True,
        timeout=10,
        check=True,
    ).stdout.splitlines()

    assert sorted(told) == sorted([*words, *given])
    assert [word for word in told if word in words] == words
