"""State backend in an S3 bucket, using obstore."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from obstore import delete, get, head, put
from obstore import list as listing
from obstore.exceptions import AlreadyExistsError, BaseError
from obstore.store import S3Store

from stacks.store.bucket_versions import list_versioned_names
from stacks.store.s3_errors import convert_failure, parse_library_error
from stacks.store.s3_settings import CHECKSUM, BucketSettings

if TYPE_CHECKING:
    from obstore.store import ClientConfig, RetryConfig

CLOCK_OBJECT = "clock"
"""The name of an empty S3 object that is written only to read the server's current time from its timestamp."""
_REQUEST_TIMEOUT = timedelta(seconds=10)
_RETRY: RetryConfig = {"max_retries": 2, "retry_timeout": _REQUEST_TIMEOUT}
_MAX_RECONNECTS = 5
_CLOSED_CONNECTION = re.compile("ConnectionReset|BrokenPipe|IncompleteMessage")


class BucketBackend:
    """A state backend in an S3 bucket."""

    def __init__(self, where: str, settings: BucketSettings) -> None:
        self._where, self._settings = where, settings
        with self._convert_errors():
            self._store = _create_client(settings)

    def create(self, name: str, data: bytes) -> bool:
        with self._convert_errors(is_conditional=True):
            # MinIO closes the connection after it refuses a write, and obstore does not repeat a conditional one.
            for _ in range(_MAX_RECONNECTS):
                try:
                    return self._put_if_absent(name, data)
                except BaseError as error:
                    if not _CLOSED_CONNECTION.search(str(error)):
                        raise
            return self._put_if_absent(name, data)

    def _put_if_absent(self, name: str, data: bytes) -> bool:
        try:
            put(self._store, name, data, mode="create", use_multipart=False)
        except AlreadyExistsError:
            return False
        return True

    def read(self, name: str) -> bytes | None:
        with self._convert_errors():
            try:
                return bytes(get(self._store, name).bytes())
            except FileNotFoundError as error:
                failure = parse_library_error(error)
                if not failure.is_missing_object:
                    raise
        if not failure.code:
            # Only a listing shows whether this 404 came from the bucket or from a gateway in front of it.
            self.names(f"{name}/")
        return None

    def names(self, prefix: str) -> Sequence[str]:
        with self._convert_errors():
            return [found["path"] for page in listing(self._store, prefix) for found in page]

    def ever(self, prefix: str) -> Sequence[str]:
        """Return the names under a prefix, including deleted ones if the bucket is versioned."""
        names = list_versioned_names(self._where, self._settings, prefix)
        return self.names(prefix) if names is None else names

    def age(self, name: str) -> float | None:
        with self._convert_errors():
            try:
                then = head(self._store, name)["last_modified"]
            except FileNotFoundError:
                return None
            put(self._store, CLOCK_OBJECT, b"")
            return (head(self._store, CLOCK_OBJECT)["last_modified"] - then).total_seconds()

    def delete(self, name: str) -> None:
        with self._convert_errors():
            try:
                delete(self._store, name)
            except FileNotFoundError as error:
                if not parse_library_error(error).is_missing_object:
                    raise

    @contextmanager
    def _convert_errors(self, *, is_conditional: bool = False) -> Iterator[None]:
        try:
            yield
        except (BaseError, OSError, ValueError) as error:
            # The library's error is not chained, because it holds the whole response, which may echo a session token.
            failure = parse_library_error(error)
            raise convert_failure(self._where, self._settings, failure, is_conditional=is_conditional) from None


def _create_client(settings: BucketSettings) -> S3Store:
    """Return an obstore S3 client. All settings are explicit, so that AWS_* environment variables cannot alter them."""
    options: ClientConfig = {
        "allow_http": settings.endpoint.startswith("http://"),
        "allow_invalid_certificates": False,
        "connect_timeout": timedelta(seconds=3),
        "timeout": _REQUEST_TIMEOUT,
    }
    if settings.ca_certificates:
        options["root_certificate"] = settings.ca_certificates
    keys = settings.credentials
    config: Any = {
        "endpoint": settings.endpoint,
        "aws_endpoint_url_s3": settings.endpoint,
        "region": settings.region,
        "virtual_hosted_style_request": settings.is_virtual_host,
        "conditional_put": "etag",
        "skip_signature": False,
        "disable_bulk_delete": True,
        "access_key_id": keys.key_id,
        "secret_access_key": keys.secret,
        **({"session_token": keys.token} if keys.token else {}),
        **({"checksum_algorithm": CHECKSUM} if settings.sends_checksums else {}),
    }
    # Only a credential provider keeps the environment's session token from being sent with a profile's keys.
    has_foreign_token = not keys.token and "AWS_SESSION_TOKEN" in os.environ
    credential: Any = {
        "access_key_id": keys.key_id,
        "secret_access_key": keys.secret,
        "token": None,
        "expires_at": None,
    }
    return S3Store(
        settings.bucket,
        prefix=settings.prefix or None,
        config=config,
        client_options=options,
        retry_config=_RETRY,
        credential_provider=(lambda: credential) if has_foreign_token else None,
    )
