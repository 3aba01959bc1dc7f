"""Forwards s3fs's requests to the object store, and adds to each transfer the version on which it is based.

s3fs cannot say that itself: whenever a file is opened again, it takes the newest version's metadata, but keeps the old
content. The kernel also chooses the offset of an append from a size that it has read before the open.
"""

from __future__ import annotations

import asyncio
import re
import socket
import ssl
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from threading import Thread
from urllib.parse import unquote, urlsplit

from playbooks.host.applications.settings import CA_FILE, LOOPBACK
from playbooks.host.folder_protocol import BUCKET

CHUNK_BYTES = 1 << 20
CONNECT_SECONDS = 5
TRANSFER = re.compile(rf"(?:PUT|GET) /{BUCKET}/([^ ?]+) ".encode())
LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)


class Relay:
    """Listens at `url`. It has no key, so other programs of this host gain nothing by using it."""

    def __init__(self, store_url: str) -> None:
        self._store, self._listener = urlsplit(store_url), socket.create_server((LOOPBACK, 0))
        self.url = f"http://{LOOPBACK}:{self._listener.getsockname()[1]}"
        self.build_headers: Callable[[str], dict[str, str]] = lambda _name: {}
        """Returns the headers to add to an upload or a download of a file."""

    def start(self) -> None:
        Thread(target=asyncio.run, args=(self._serve(),), daemon=True).start()

    async def _serve(self) -> None:
        server = await asyncio.start_server(self._connect, sock=self._listener, limit=CHUNK_BYTES)
        await server.serve_forever()

    async def _connect(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        """Serve a connection until either side ends it. s3fs repeats a request that gets no answer."""
        with suppress(OSError), closing(client), ExitStack() as cleanup:
            # Without this, each answer that arrives in two parts would wait 40 ms for a delayed acknowledgement.
            client.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # A folder stays mounted while the CA is rotated, so each connection reads the file again.
            tls = ssl.create_default_context(cafile=CA_FILE) if self._store.scheme == "https" else None
            opening = asyncio.open_connection(self._store.hostname, self._store.port, ssl=tls, limit=CHUNK_BYTES)
            answers, store = await asyncio.wait_for(opening, CONNECT_SECONDS)
            cleanup.callback(store.transport.abort)
            tasks = [asyncio.create_task(self._forward(requests, store)), asyncio.create_task(_copy(answers, client))]
            for task in tasks:
                cleanup.callback(task.cancel)
            await next(asyncio.as_completed(tasks))

    async def _forward(self, requests: asyncio.StreamReader, store: asyncio.StreamWriter) -> None:
        with suppress(OSError, EOFError):
            while head := await requests.readuntil(b"\r\n\r\n"):
                if transfer := TRANSFER.match(head):
                    added = self.build_headers(unquote(transfer[1].decode())).items()
                    head = head[:-2] + "".join(f"{key}: {value}\r\n" for key, value in added).encode() + b"\r\n"
                store.write(head)
                if length := LENGTH.search(head):
                    await _copy(requests, store, int(length[1]))


async def _copy(source: asyncio.StreamReader, target: asyncio.StreamWriter, limit: int = 1 << 62) -> None:
    with suppress(OSError):
        while limit and (chunk := await source.read(min(limit, CHUNK_BYTES))):
            limit -= len(chunk)
            target.write(chunk)
            await target.drain()
