"""Configures an application host's HAProxy, which terminates client TLS and proxies the application's dependencies."""

from __future__ import annotations

import csv
import socket
from collections.abc import Iterator
from pathlib import Path

from playbooks.host.applications.containers.network import NAMESPACE
from playbooks.host.applications.files import InstallRecord, has_content, write_file
from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, HostPaths, Settings, Upstream, compute_digest
from playbooks.host.paths import TLS

FRONTEND = "clients"
SOCKET_TIMEOUT_S = 2
PREAMBLE = """\
# Written by govcloud.
global
  user haproxy
  group haproxy
  maxconn 8000
  stats socket {socket} mode 600 level admin
  ssl-default-bind-options ssl-min-ver TLSv1.2
  # After a reload the old process checks no server, so its sessions would not leave a lost site.
  hard-stop-after 30s
  log /dev/log local0 notice

defaults
  log global
  mode tcp
  retries 4
  option redispatch 1
  timeout connect 1s
  timeout check 2s
  timeout client 24d
  timeout server 24d
  timeout client-fin 1m
  timeout server-fin 1m
"""
FRONT = f"""
frontend {FRONTEND}
  mode http
  # A flood of clients must leave connections for the program's database.
  maxconn 4000
  bind {{address}} ssl {{certificates}}
  timeout client 1m
  timeout http-request 30s
  timeout http-keep-alive 15s
  http-request del-header Forwarded
  http-request del-header Client-IP
  http-request del-header Proxy
  http-request del-header X-Forwarded- -m beg
  # CGI and Rack make no difference between hyphens and underscores.
  http-request del-header ^x[-_](forwarded[-_]|real_ip$)|^client_ip$ -m reg
  http-request set-header X-Forwarded-For %[src]
  http-request set-header X-Real-IP %[src]
  http-request set-header X-Forwarded-Proto https
  http-request set-header X-Forwarded-Port %[dst_port]
  http-after-response set-header Connection close if {{{{ var(proc.closing) -m bool }}}} !{{{{ status 101 }}}}
  default_backend program

backend program
  mode http
  timeout connect 5s
  timeout server 10m
  timeout tunnel 1h
  retries 1
  server program {{program}}
"""
# A lost site fails three connection checks in about 2 s. The kernel answers them, so a busy server does not.
SERVER_CHECK = "check inter 500ms fastinter 100ms downinter 500ms fall 3 rise 2 on-marked-down shutdown-sessions"
CACHE_CHECK = "check port 8009 inter 1s fastinter 200ms downinter 500ms fall 3 rise 1 on-marked-down shutdown-sessions"
# Servers at other sites get connections only while this site has none, so their checks need not cross the WAN as often.
SPARE_CHECK, SPARE_STATUS_CHECK = " inter 3s downinter 3s", " inter 12s downinter 3s"


def render_proxy_configuration(settings: Settings, paths: HostPaths, certificates: list[Path]) -> str:
    instance, text = settings.instance, PREAMBLE.format(socket=paths.proxy_socket)
    if instance.port:
        # The program's own certificate cannot be verified, and the connection never leaves the host.
        text += FRONT.format(
            address=f"{instance.address}:{instance.https_port}",
            certificates=" ".join(f"crt {path}" for path in certificates),
            program=f"{settings.program_address}:{instance.port}{' ssl verify none' if instance.tls else ''}",
        )
    for upstream in settings.upstreams:
        text += "".join(f"{line}\n" for line in _render_upstream(upstream, instance.site))
        if settings.program.containers:
            text += f"  bind {LOOPBACK}:{upstream.port} namespace {NAMESPACE}\n"
    return text


def backend_name(upstream: Upstream) -> str:
    return f"{upstream.kind}-{upstream.name}"


def _render_upstream(upstream: Upstream, site: str) -> Iterator[str]:
    if upstream.kind == "cache":
        yield from _render_cache(upstream)
        return
    name, remote = backend_name(upstream), [server for server in upstream.servers if server["site"] != site]
    spare = remote if len(remote) < len(upstream.servers) else []
    if upstream.kind == "store":
        # An object server's HAProxy also accepts connections while Swift is down. This check carries no data.
        yield from ("", f"backend status-of-{name}", "  option httpchk GET /_status")
        for server in upstream.servers:
            check = "check check-ssl verify none inter 3s fastinter 1s fall 2 rise 1"
            check += SPARE_STATUS_CHECK * (server in spare)
            yield f"  server {server['name']} {server['address']}:{server['port']} {check}"
    yield from ("", f"listen {name}", f"  bind {LOOPBACK}:{upstream.port}", f"  default-server {SERVER_CHECK}")
    for server in upstream.servers if upstream.kind == "store" else ():
        yield f"  use-server {server['name']} if {{ srv_is_up(status-of-{name}/{server['name']}) }}"
    for server in upstream.servers:
        options = SPARE_CHECK * (server in spare) + " backup" * (server in remote)
        yield f"  server {server['name']} {server['address']}:{server['port']}{options}"


def _render_cache(upstream: Upstream) -> Iterator[str]:
    """Each host's agent says whether the Sentinels have elected it. The proxy adds the TLS that many programs lack."""
    yield from ("", f"listen {backend_name(upstream)}", f"  bind {LOOPBACK}:{upstream.port}", "  option tcp-check")
    yield from (f"  tcp-check send {upstream.name}\\n", "  tcp-check expect string primary")
    yield f"  default-server ssl verify required ca-file {CA_FILE} {CACHE_CHECK}"
    for server in upstream.servers:
        yield f"  server {server['name']} {server['address']}:{server['port']} verifyhost {server['name']}"


def write_certificates(settings: Settings, paths: HostPaths) -> dict[Path, str]:
    """Write the host's certificate and that of the department's domain in HAProxy's format, and return them."""
    tls = paths.locate(str(TLS))
    host = "\n".join((tls / name).read_text(encoding="utf-8") for name in ("host.crt", "host.key"))
    certificates = {}
    for name, text in (("host.pem", host), ("domain.pem", settings.certificate)):
        path = paths.configuration / name
        if text and settings.instance.port:
            # An empty line would end the certificate on HAProxy's admin socket.
            certificates[path] = "".join(f"{line.strip()}\n" for line in text.splitlines() if line.strip())
            if not has_content(path, certificates[path].encode()):
                write_file(path, certificates[path].encode())
        else:
            path.unlink(missing_ok=True)
    return certificates


def apply_proxy(settings: Settings, paths: HostPaths, record: InstallRecord) -> bool:
    """Update the local HAProxy's configuration and certificates, and return whether anything changed.

    A renewed certificate is loaded without closing connections.
    """
    certificates = write_certificates(settings, paths)
    text, path = (
        render_proxy_configuration(settings, paths, list(certificates)),
        paths.locate("/etc/haproxy/haproxy.cfg"),
    )
    loaded = {"proxy": compute_digest(text), "certificates": compute_digest(list(certificates.values()))}
    control = ProxyControl(paths.proxy_socket)
    is_configured = record.get("proxy") == loaded["proxy"] and has_content(path, text.encode()) and control.is_running()
    if is_configured and record.get("certificates") == loaded["certificates"]:
        return False
    if not (is_configured and all(control.replace_certificate(*entry) for entry in certificates.items())):
        draft = paths.configuration / "haproxy.draft"
        write_file(draft, text.encode())
        run_tool("haproxy", "-c", "-f", str(draft))
        draft.unlink()
        record.save({"proxy": ""})
        write_file(path, text.encode(), 0o644)
        run_tool("systemctl", "reload-or-restart", "haproxy.service")
    record.save(loaded)
    return True


class ProxyControl:
    """A client for the admin socket of an application host's local HAProxy."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def is_running(self) -> bool:
        return bool(self._send("show version"))

    def admit_clients(self, *, accept: bool, keep_alive: bool) -> None:
        """Open or close the HTTPS port. A closed port refuses connections, so clients try the next address."""
        verb = "enable" if accept else "disable"
        # HAProxy 2.6 counts `set var` as experimental.
        self._send(
            f"experimental-mode on; set var proc.closing bool({int(not keep_alive)}); {verb} frontend {FRONTEND}"
        )

    def count_requests(self) -> int:
        """Return the number of client requests that the program has not finished."""
        rows = (row for row in self._read_statistics() if (row["pxname"], row["svname"]) == ("program", "BACKEND"))
        return sum(int(row["scur"]) for row in rows)

    def list_reachable_backends(self) -> set[str]:
        """Return the backends with a server that passed its last check. HAProxy starts by assuming that all are up."""
        rows = self._read_statistics()
        return {row["pxname"] for row in rows if row["status"].startswith("UP") and row["check_status"].endswith("OK")}

    def replace_certificate(self, path: Path, text: str) -> bool:
        self._send(f"set ssl cert {path} <<\n{text}")
        return "Success" in self._send(f"commit ssl cert {path}")

    def _read_statistics(self) -> list[dict[str, str]]:
        return list(csv.DictReader(self._send("show stat").removeprefix("# ").splitlines(), restval=""))

    def _send(self, command: str) -> str:
        """Send a command to HAProxy's admin socket and return the response, or "" if HAProxy does not respond."""
        try:
            with socket.socket(socket.AF_UNIX) as connection, connection.makefile(encoding="utf-8") as answer:
                connection.settimeout(SOCKET_TIMEOUT_S)
                connection.connect(str(self._path))
                connection.sendall(f"{command}\n".encode())
                return answer.read()
        except OSError:
            return ""
