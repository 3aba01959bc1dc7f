"""A real etcd member on loopback."""

import subprocess

import pytest

from tests.ports import free_port


@pytest.fixture(scope="module")
def etcd_port(etcd_program, tmp_path_factory):
    port, peer = free_port(), f"http://127.0.0.1:{free_port()}"
    url, folder = f"http://127.0.0.1:{port}", tmp_path_factory.mktemp("etcd")
    options = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}"]
    with subprocess.Popen([etcd_program, f"--data-dir={folder}", *options], stderr=subprocess.DEVNULL) as server:
        yield port
        server.kill()
