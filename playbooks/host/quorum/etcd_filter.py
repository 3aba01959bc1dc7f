"""The etcd access filter: relays the requests of etcd's clients to the local member if their accounts permit them.

nftables redirects the clients' connections here. A client's account is the common name of its host certificate. The
filter keeps no state and asks etcd nothing, so it needs no quorum. Responses are passed on unread, watches included.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import re
import socket
import ssl
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.paths import TLS
from playbooks.host.quorum.etcd_permissions import Account, Forbidden, authorize_request
from playbooks.host.systemd import notify_ready, notify_watchdog

LOOPBACK = "127.0.0.1"
RELOAD_SECONDS = 1.0
HANDSHAKE_SECONDS = 10.0
MAX_BODY_BYTES = 1 << 20
MAX_CONNECTIONS_PER_HOST = 512
REQUEST_LINE = re.compile(r"([A-Z]+) (/[!-~]*) HTTP/1\.1")
# gRPC's "unavailable", after which Patroni tries another member. After one "permission denied" it would insist on a
# password login until it is restarted.
REFUSAL_CODE = 14
KEEPALIVE_OPTIONS = ((socket.TCP_KEEPIDLE, 30), (socket.TCP_KEEPINTVL, 10), (socket.TCP_KEEPCNT, 6))


@dataclass(frozen=True)
class FilterSettings:
    """The etcd access filter's settings and TLS contexts. `operator` is the certificate name that has full access."""

    address: str
    port: int
    etcd_port: int
    operator: str
    accounts: Mapping[str, Account]
    server_tls: ssl.SSLContext
    client_tls: ssl.SSLContext

    @classmethod
    def read(cls, path: Path, tls: Path) -> FilterSettings:
        """Return the settings in `path`, with the certificates in the folder `tls`. Raises OSError, ValueError."""
        fields = json.loads(path.read_text(encoding="utf-8"))
        server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        for context in (server, client):
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_verify_locations(tls / "ca.crt")
            context.load_cert_chain(tls / "host.crt", tls / "host.key")
        accounts = {host: Account.from_settings(entry) for entry in fields["accounts"] for host in entry["hosts"]}
        return cls(fields["address"], fields["port"], fields["etcd_port"], fields["operator"], accounts, server, client)


@dataclass(frozen=True)
class Request:
    """An HTTP request. `is_last` is whether the client asked to close the connection after the response."""

    method: str
    path: str
    body: bytes
    is_last: bool


async def read_request(reader: asyncio.StreamReader) -> Request:
    """Read one HTTP/1.1 request with a known length. Raises Forbidden, or EOFError if the client hangs up."""
    try:
        first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").split("\r\n")
    except asyncio.LimitOverrunError as error:
        raise Forbidden("the request's headers are too long") from error
    headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
    start, length = REQUEST_LINE.fullmatch(first), headers.get("content-length", "0")
    if not start or "transfer-encoding" in headers or not re.fullmatch(r"[0-9]{1,9}", length):
        raise Forbidden("only HTTP/1.1 requests with a Content-Length are accepted")
    if int(length) > MAX_BODY_BYTES:
        raise Forbidden("the request is too large")
    body = await reader.readexactly(int(length))
    return Request(start[1], start[2], body, headers.get("connection", "").lower() == "close")


def format_message(first_line: str, body: bytes, *, is_last: bool) -> bytes:
    """Serialise an HTTP request or response with fixed headers, so that no client header is forwarded to etcd."""
    close = "Connection: close\r\n" if is_last else ""
    return (
        f"{first_line}\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n{close}\r\n".encode() + body
    )


async def copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(1 << 16):
        writer.write(data)
        await writer.drain()


async def accept_tls(client: socket.socket, tls: ssl.SSLContext) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Complete the TLS handshake with a client. asyncio's own server cannot change its certificates while it runs."""
    client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in (*KEEPALIVE_OPTIONS, (socket.TCP_NODELAY, 1)):
        client.setsockopt(socket.IPPROTO_TCP, option, value)
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    transport, protocol = await loop.connect_accepted_socket(
        lambda: asyncio.StreamReaderProtocol(reader), client, ssl=tls, ssl_handshake_timeout=HANDSHAKE_SECONDS
    )
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)


class AccessFilter:
    """A TLS proxy in front of one etcd member that forwards only the requests that a client's account permits.

    Renewed certificates and changed accounts take effect without a restart.
    """

    def __init__(self, path: Path, tls: Path) -> None:
        self._path, self._tls = path, tls
        self._loaded_at = self._read_change_times()
        self._settings = FilterSettings.read(path, tls)
        self._connections: Counter[str] = Counter()

    async def serve(self) -> None:
        """Accept connections until the process is stopped."""
        address = (self._settings.address, self._settings.port)
        with socket.create_server(address, backlog=socket.SOMAXCONN) as listener:
            listener.setblocking(False)
            notify_ready()
            await asyncio.gather(self._accept_clients(listener), self._keep_reloading())

    async def _accept_clients(self, listener: socket.socket) -> None:
        loop, tasks = asyncio.get_running_loop(), set()
        while True:
            client, (address, _) = await loop.sock_accept(listener)
            if self._connections[address] >= MAX_CONNECTIONS_PER_HOST:
                client.close()
                continue
            self._connections[address] += 1
            task = loop.create_task(self._serve_client(client, address))
            tasks.add(task)  # The event loop holds only weak references.
            task.add_done_callback(tasks.discard)

    async def _keep_reloading(self) -> None:
        while True:
            await asyncio.sleep(RELOAD_SECONDS)
            notify_watchdog()
            # A renewal writes the certificate before its key. Until the two match, the previous settings stay in use.
            with contextlib.suppress(OSError, ValueError):
                if (changed_at := self._read_change_times()) != self._loaded_at:
                    self._settings, self._loaded_at = FilterSettings.read(self._path, self._tls), changed_at

    def _read_change_times(self) -> list[int]:
        files = (self._path, *(self._tls / name for name in ("ca.crt", "host.crt", "host.key")))
        return [file.stat().st_mtime_ns for file in files]

    async def _serve_client(self, client: socket.socket, address: str) -> None:
        """Relay one connection. If either side closes it or etcd is down, both sides are closed."""
        try:
            with contextlib.suppress(OSError), contextlib.ExitStack() as cleanup:
                from_client, to_client = await accept_tls(client, self._settings.server_tls)
                cleanup.callback(to_client.close)
                subject = to_client.get_extra_info("peercert")["subject"]
                name = dict(attribute for part in subject for attribute in part).get("commonName", "")
                from_etcd, to_etcd = await asyncio.open_connection(
                    LOOPBACK,
                    self._settings.etcd_port,
                    ssl=self._settings.client_tls,
                    ssl_handshake_timeout=HANDSHAKE_SECONDS,
                )
                cleanup.callback(to_etcd.transport.abort)
                requests = (
                    copy_stream(from_client, to_etcd)
                    if name == self._settings.operator
                    else self._relay_requests(name, from_client, to_client, to_etcd)
                )
                relays = [asyncio.create_task(relay) for relay in (requests, copy_stream(from_etcd, to_client))]
                await asyncio.wait(relays, return_when=asyncio.FIRST_COMPLETED)
                for relay in relays:
                    relay.cancel()
                for outcome in await asyncio.gather(*relays, return_exceptions=True):
                    if isinstance(outcome, Exception) and not isinstance(outcome, OSError | EOFError):
                        raise outcome
        finally:
            self._connections[address] -= 1

    async def _relay_requests(
        self,
        name: str,
        from_client: asyncio.StreamReader,
        to_client: asyncio.StreamWriter,
        to_etcd: asyncio.StreamWriter,
    ) -> None:
        """Authorise each request of a client and forward it to etcd; reply with 403 and stop at the first refusal."""
        try:
            while True:
                request = await read_request(from_client)
                account = self._settings.accounts.get(name, Account())
                body = authorize_request(account, request.method, request.path, request.body)
                first_line = f"{request.method} {request.path} HTTP/1.1\r\nHost: {LOOPBACK}"
                to_etcd.write(format_message(first_line, body, is_last=request.is_last))
                await to_etcd.drain()
        except Forbidden as error:
            reason = f"the etcd access filter refused {name}: {str(error)[:300]}"
            print(reason, flush=True)
            body = json.dumps({"error": reason, "message": reason, "code": REFUSAL_CODE}).encode()
            to_client.write(format_message("HTTP/1.1 403 Forbidden", body, is_last=True))


def main() -> None:
    """Run the filter with the settings file on the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", type=Path)
    parser.add_argument("--tls", type=Path, default=TLS, help="the folder of the certificates")
    args = parser.parse_args()
    asyncio.run(AccessFilter(args.settings, args.tls).serve())


if __name__ == "__main__":
    main()
