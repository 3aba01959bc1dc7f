"""Real Patroni nodes on loopback, each with its own copy of the host programs of role patroni."""

import base64
import json
import os
import shutil
import signal
import subprocess
import sys
import uuid
from contextlib import ExitStack, contextmanager, suppress

import httpx
import psutil
import psycopg

from govcloud.polling import wait_until
from playbooks.host.database.patroni_leadership import encode
from playbooks.host.database.patroni_wal import AS_POSTGRES
from playbooks.host.paths import PROGRAMS
from tests.playbooks.host.database.database_host import Instance, relocated_programs
from tests.ports import free_port

# The virtual environment may be in a folder that only root can enter.
READ_ANYWHERE = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search") if AS_POSTGRES else ()


class PatroniProcess:
    def __init__(self, name, root, cluster, *, is_guarded):
        self.name, self.root, self.api_port = name, root, free_port()
        self.server = Instance(root, root / PROGRAMS.parent.name / "main", free_port())
        self._program = [root / "patroni_guard.py"] if is_guarded else ["-m", "patroni"]
        self._etcd, self._scope = f"http://{cluster['etcd3']['host']}/v3", cluster["scope"]
        address, api = f"127.0.0.1:{self.server.port}", f"127.0.0.1:{self.api_port}"
        users = {"superuser": "postgres", "replication": "replicator", "rewind": "rewinder"}
        postgresql = {
            "listen": address,
            "connect_address": address,
            "data_dir": str(self.server.data),
            "bin_dir": str(PROGRAMS),
            "bin_name": {"pg_rewind": str(root / "patroni_rewind.py")},
            "pgpass": str(root / "pgpass"),
            "authentication": {role: {"username": user, "password": "test"} for role, user in users.items()},
            "parameters": {"unix_socket_directories": str(root), "fsync": "off", "shared_buffers": "8MB"},
            "basebackup": ["no-sync", {"checkpoint": "fast"}],
            "use_pg_rewind": True,
        }
        restapi = {"listen": api, "connect_address": api}
        settings = {**cluster, "name": name, "restapi": restapi, "postgresql": postgresql, "watchdog": {"mode": "off"}}
        (root / "patroni.yml").write_text(json.dumps(settings))

    def configure(self, **settings):
        file = self.root / "patroni.yml"
        file.write_text(json.dumps(json.loads(file.read_text()) | settings))

    def patch_config(self, **settings):
        httpx.patch(f"http://127.0.0.1:{self.api_port}/config", json=settings).raise_for_status()

    def signal_all(self, number):
        """Signal Patroni and PostgreSQL. While they are stopped, the node is as silent as one that is cut off."""
        self._process.send_signal(number)
        self.signal_server(number)

    def start(self):
        argv = [*AS_POSTGRES, *READ_ANYWHERE, sys.executable, *self._program, self.root / "patroni.yml"]
        with (self.root / "log").open("a") as log:
            environ = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}
            # `kill` finds the process that starts PostgreSQL by this folder: its arguments do not name the node.
            self._process = subprocess.Popen(argv, cwd=self.root, env=environ, stdout=log, stderr=log)

    def stop(self):
        """Stop Patroni and PostgreSQL cleanly."""
        self._process.terminate()
        self._process.wait(90)

    def take_snapshot(self):
        """Copy the data directory as a storage snapshot does, while nothing writes to it."""
        self.signal_server(signal.SIGSTOP)
        try:
            subprocess.run(["cp", "-a", self.server.data, self.root / "snapshot"], check=True, timeout=120)
        finally:
            self.signal_server(signal.SIGCONT)
        (self.root / "snapshot/postmaster.pid").unlink()

    def revert(self):
        shutil.rmtree(self.server.data)
        (self.root / "snapshot").rename(self.server.data)

    def read_key(self, name):
        key = encode(f"/service/{self._scope}/{name}")
        rows = httpx.post(f"{self._etcd}/kv/range", json={"key": key}).json().get("kvs", ())
        return "".join(base64.b64decode(row["value"]).decode() for row in rows)

    def write_key(self, name, value):
        request = {"key": encode(f"/service/{self._scope}/{name}"), "value": encode(json.dumps(value))}
        httpx.post(f"{self._etcd}/kv/put", json=request).raise_for_status()

    def delete_key(self, name):
        key = encode(f"/service/{self._scope}/{name}")
        httpx.post(f"{self._etcd}/kv/deleterange", json={"key": key}).raise_for_status()

    def list_copies(self):
        return list(self.root.glob("diverged/timeline-*"))

    def list_server_processes(self):
        with suppress(OSError, psutil.Error):
            postmaster = psutil.Process(int((self.server.data / "postmaster.pid").read_text().split()[0]))
            return [postmaster, *postmaster.children()]
        return []

    def signal_server(self, number):
        for process in self.list_server_processes():
            with suppress(psutil.NoSuchProcess):
                process.send_signal(number)

    def kill(self):
        """End everything that runs on the node, as a crash does: a rewind or a starting server outlives Patroni."""
        self._process.kill()
        self._process.wait()
        # One scan misses a process whose parent starts it and exits during that scan.
        is_quiet = wait_until(lambda: not (self._kill_processes() or self._kill_processes()), 30, 0.05)
        assert is_quiet, "a process of the node did not end"

    def _kill_processes(self):
        """Kill the processes that work in the node's folder or name it in their arguments, and return them."""
        processes = [
            process
            for process in psutil.process_iter(["cwd", "cmdline"])
            if any(str(self.root) in word for word in (process.info["cwd"] or "", *(process.info["cmdline"] or ())))
        ]
        for process in processes:
            with suppress(psutil.NoSuchProcess):
                process.kill()
        return processes

    def expire_lease(self):
        """Revoke the node's lease, which is what etcd does 20 s after the last renewal."""
        key = encode(f"/service/{self._scope}/members/{self.name}")
        for row in httpx.post(f"{self._etcd}/kv/range", json={"key": key}).json().get("kvs", ()):
            httpx.post(f"{self._etcd}/lease/revoke", json={"ID": row["lease"]})

    def passes(self, check):
        with suppress(httpx.TransportError):
            return httpx.get(f"http://127.0.0.1:{self.api_port}/{check}", verify=False).is_success
        return False

    def holds(self, condition):
        with suppress(psycopg.Error):
            return self.server.query(f"SELECT {condition}")
        return False

    def wait_for(self, probe):
        is_done = wait_until(lambda: self._process.poll() is not None or probe(), 90, 0.25)
        assert is_done, self._read_log()
        assert self._process.returncode is None, self._read_log()

    def _read_log(self):
        return (self.root / "log").read_text()[-6000:]


@contextmanager
def patroni_pair(etcd_port, *, is_guarded=True, is_synchronous=True):
    """Yield a primary and its streaming standby."""
    timings = {"ttl": 30, "loop_wait": 1, "retry_timeout": 10}
    if is_synchronous:  # These are the role's defaults. Patroni's own lag limit would hide a reverted primary.
        timings |= {"maximum_lag_on_failover": 1 << 62, "primary_start_timeout": 0}
    cluster = {
        "scope": uuid.uuid4().hex,
        "etcd3": {"host": f"127.0.0.1:{etcd_port}"},
        "bootstrap": {"dcs": {**timings, "synchronous_mode": is_synchronous}, "initdb": ["no-sync"]},
    }
    with ExitStack() as stack:
        nodes = []
        for name, check in (("a", "primary"), ("b", "sync" if is_synchronous else "replica")):
            node = PatroniProcess(name, stack.enter_context(relocated_programs()), cluster, is_guarded=is_guarded)
            node.start()
            stack.callback(node.kill)
            node.wait_for(lambda node=node, check=check: node.passes(check))
            nodes.append(node)
        yield nodes


@contextmanager
def three_sites(etcd_port, *, is_strict=True):
    """Yield a primary, its synchronous standby at the other active site, and the DR site's standby leader."""
    settings = {"ttl": 30, "loop_wait": 1, "retry_timeout": 3, "failsafe_mode": True, "primary_start_timeout": 0}
    timeouts = {"wal_sender_timeout": "3s", "wal_receiver_timeout": "5s", "wal_retrieve_retry_interval": "1s"}
    settings |= {"maximum_lag_on_failover": 1 << 62}
    settings |= {"synchronous_mode_strict": is_strict, "postgresql": {"parameters": timeouts}}
    city, etcd = uuid.uuid4().hex, {"host": f"127.0.0.1:{etcd_port}"}
    with ExitStack() as stack:
        a, b, dr = nodes = [
            PatroniProcess(name, stack.enter_context(relocated_programs()), cluster, is_guarded=True)
            for name, scope in (("a", city), ("b", city), ("dr", f"{city}-dr"))
            for cluster in [{"scope": scope, "etcd3": etcd}]
        ]
        addresses = {node.name: f"127.0.0.1:{node.server.port}" for node in nodes}
        active = settings | {"synchronous_mode": True, "slots": {"dr": {"type": "physical"}}}
        for node, other in ((a, b), (b, a)):
            peers = {"other_site": [other.name], "other_cluster": {"dr": addresses["dr"]}}
            node.configure(bootstrap={"dcs": active, "initdb": ["no-sync"]}, govcloud=peers)
        source = {"host": "127.0.0.1,127.0.0.1", "port": f"{a.server.port},{b.server.port}", "primary_slot_name": "dr"}
        peers = {"other_site": [], "other_cluster": {name: addresses[name] for name in "ab"}}
        dr.configure(bootstrap={"dcs": settings | {"standby_cluster": source}}, govcloud=peers)
        for node, check in zip(nodes, ("primary", "sync", "standby-leader"), strict=True):
            node.start()
            stack.callback(node.kill)
            node.wait_for(lambda node=node, check=check: node.passes(check))
        a.server.query("CREATE TABLE acknowledged (n int)")
        dr.wait_for(lambda: dr.holds("count(*) = 0 FROM acknowledged"))
        yield nodes
