"""Serves each need's `address` in the containers' network, and adds TLS for the clients that connect without it.

It only forwards to the local HAProxy, so plain text never leaves the containers' loopback.
"""

from __future__ import annotations

import os
import resource
import select
import socket
import ssl
import sys
import time
from contextlib import ExitStack, suppress
from threading import Event, Thread

from playbooks.host.applications.containers.network import list_need_addresses
from playbooks.host.applications.databases import ENGINES
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need, Settings
from playbooks.host.applications.wire import TLS_HANDSHAKE, StartTls, receive_exactly
from playbooks.host.systemd import notify_ready

CHUNK_BYTES = 256 << 10
"""It exceeds a TLS record, so a read leaves no decrypted bytes behind that `poll` would not report."""
LOGIN_TIMEOUT_S = 60
NOBODY = 65534
NOT_NOW = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def run_gateway(settings: Settings) -> None:
    """Serve the addresses until this process is killed. It must have been started in the containers' network."""
    listeners = [
        (need, socket.create_server((address, int(need.address.partition(":")[2])), backlog=1024))
        for need, address in list_need_addresses(settings)
    ]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.setgroups([])
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    for need, listener in listeners:
        Thread(target=serve_need, args=(listener, need, settings.secrets[need.key]), daemon=True).start()
    notify_ready()
    Event().wait()


def serve_need(listener: socket.socket, need: Need, secret: str, ca_file: str = CA_FILE) -> None:
    """Serve each client of a listener in a thread, until the listener is closed."""
    while listener.fileno() >= 0:
        try:
            client = listener.accept()[0]
            Thread(target=_serve_client, args=(client, need, secret, ca_file), daemon=True).start()
        except (OSError, RuntimeError):  # no descriptor or thread is left
            time.sleep(0.1)


def _serve_client(client: socket.socket, need: Need, secret: str, ca_file: str) -> None:
    with suppress(OSError), client, ExitStack() as stack:

        def start_tls(connection: socket.socket) -> socket.socket:
            # The CA may have been rotated, so each connection reads the file again.
            context = ssl.create_default_context(cafile=ca_file)
            try:
                return stack.enter_context(context.wrap_socket(connection, server_hostname=LOOPBACK))
            except ssl.SSLCertVerificationError as error:
                print(f"The server behind {need.address} is not trusted: {error.verify_message}", file=sys.stderr)
                raise

        server = stack.enter_context(socket.create_connection((LOOPBACK, need.port), LOGIN_TIMEOUT_S))
        client.settimeout(LOGIN_TIMEOUT_S)
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        others = {"cache": _admit_cache_client, "bucket": _admit_http_client}
        admit = others.get(need.kind, ENGINES[need.engine].admit_client)
        _copy_both_ways(client, admit(client, server, secret, start_tls))


def _admit_cache_client(client: socket.socket, server: socket.socket, secret: str, _: StartTls) -> socket.socket:
    """Log in for the client, because many images have no setting for a cache's password. HAProxy adds the TLS."""
    server.sendall(f"*2\r\n$4\r\nAUTH\r\n${len(secret.encode())}\r\n{secret}\r\n".encode())
    if (answer := receive_exactly(server, 5)) != b"+OK\r\n":
        client.sendall(answer)
    return server


def _admit_http_client(client: socket.socket, server: socket.socket, _: str, start_tls: StartTls) -> socket.socket:
    return server if client.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE else start_tls(server)


def _copy_both_ways(one: socket.socket, other: socket.socket) -> None:
    """Copy until either end closes. One thread serves both directions, because a TLS socket is not thread-safe."""
    peers, unsent, poller = {one: other, other: one}, {one: b"", other: b""}, select.poll()
    for end in peers:
        end.setblocking(False)
    while True:
        for end, peer in peers.items():
            poller.register(end, (0 if unsent[peer] else select.POLLIN) | (select.POLLOUT if unsent[end] else 0))
        events = dict(poller.poll())
        for end, peer in peers.items():
            happened = events.get(end.fileno(), 0)
            if happened & select.POLLIN:
                with suppress(*NOT_NOW):
                    if not (data := end.recv(CHUNK_BYTES)):
                        return
                    unsent[peer] = data
            elif happened & (select.POLLERR | select.POLLHUP):
                return
            if unsent[peer]:
                with suppress(*NOT_NOW):
                    unsent[peer] = unsent[peer][peer.send(unsent[peer]) :]
