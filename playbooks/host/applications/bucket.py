"""A minimal S3 client for an application's own bucket, which the local HAProxy forwards to the object store."""

from __future__ import annotations

import hmac
import ssl
from base64 import b64encode
from collections.abc import Iterable, Mapping
from email.utils import formatdate
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from queue import Empty, SimpleQueue
from urllib.parse import quote, urlsplit

from playbooks.host.applications.settings import CA_FILE
from playbooks.host.folder_protocol import BUCKET


class Bucket:
    """Sends signed requests from any number of threads, and reuses their connections."""

    def __init__(self, url: str, access_key: str, secret_key: str) -> None:
        self._url, self._access_key, self._secret_key = urlsplit(url), access_key, secret_key.encode()
        self._idle = SimpleQueue[HTTPConnection]()

    def read_head(self, name: str, seconds: float) -> HTTPResponse:
        """Return the response to a HEAD request, whatever its status. Raises OSError."""
        while True:
            try:
                connection = self._idle.get_nowait()
            except Empty:
                return self._send(self._connect(), "HEAD", name, {}, None, seconds)
            try:
                return self._send(connection, "HEAD", name, {}, None, seconds)
            except (ConnectionError, ssl.SSLError):
                continue  # the store has closed the idle connection

    def upload(self, name: str, headers: Mapping[str, str], body: Iterable[bytes], seconds: float) -> HTTPResponse:
        """Return the response to a PUT request, whatever its status. Raises OSError."""
        try:
            connection = self._idle.get_nowait()
        except Empty:
            connection = self._connect()
        return self._send(connection, "PUT", name, headers, body, seconds)

    def close(self) -> None:
        while not self._idle.empty():
            self._idle.get().close()

    def _connect(self) -> HTTPConnection:
        if self._url.scheme != "https":
            return HTTPConnection(self._url.netloc)
        # A folder stays mounted while the CA is rotated, so each connection reads the file again.
        return HTTPSConnection(self._url.netloc, context=ssl.create_default_context(cafile=CA_FILE))

    def _send(
        self,
        connection: HTTPConnection,
        method: str,
        name: str,
        headers: Mapping[str, str],
        body: Iterable[bytes] | None,
        seconds: float,
    ) -> HTTPResponse:
        path, date = quote(f"/{BUCKET}/{name}"), formatdate(usegmt=True)
        own = [f"{key}:{value}" for key, value in sorted(headers.items()) if key.startswith("x-amz-")]
        text = "\n".join((method, "", headers.get("content-type", ""), date, *own, path))
        signature = b64encode(hmac.digest(self._secret_key, text.encode(), "sha1")).decode()
        connection.timeout = seconds
        if connection.sock:
            connection.sock.settimeout(seconds)
        try:
            signed = {**headers, "Date": date, "Authorization": f"AWS {self._access_key}:{signature}"}
            connection.request(method, path, body, signed)
            (response := connection.getresponse()).read()
        except (OSError, HTTPException) as error:
            connection.close()
            raise error if isinstance(error, OSError) else ConnectionError(repr(error)) from None
        self._idle.put(connection)
        return response
