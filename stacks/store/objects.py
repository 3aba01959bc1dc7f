"""State backend in a folder or an S3 bucket, using obstore."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from configparser import ConfigParser, Error
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import SplitResult, parse_qs, unquote

import requests
from obstore import delete, get, head, put
from obstore import list as listing
from obstore.exceptions import AlreadyExistsError, BaseError, NotFoundError
from obstore.store import LocalStore, S3Store

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.store.backend import backend_unavailable
from stacks.store.bucket_versions import VersionedBucket

if TYPE_CHECKING:
    from obstore.store import ClientConfig, RetryConfig

CLOCK_OBJECT = "clock"
"""The object that is written to read the backend's clock from its modification time."""
CHECKSUM = "SHA256"
"""The only value of `?checksum=`. Buckets with object lock reject uploads without a checksum."""
_REQUEST_TIMEOUT = timedelta(seconds=10)
_RETRY: RetryConfig = {"max_retries": 2, "retry_timeout": _REQUEST_TIMEOUT}


class ObjectBackend:
    """A state backend in a folder or S3 bucket. `bucket` lists object versions, and is None for a folder."""

    def __init__(self, where: str, store: LocalStore | S3Store, bucket: VersionedBucket | None = None) -> None:
        self._where, self._store, self._bucket = where, store, bucket

    def create(self, name: str, data: bytes) -> bool:
        try:
            put(self._store, name, data, mode="create")
        except AlreadyExistsError:
            return False
        except BaseError as error:
            raise backend_unavailable(self._where, error) from error
        return True

    def read(self, name: str) -> bytes | None:
        try:
            return bytes(get(self._store, name).bytes())
        except (NotFoundError, FileNotFoundError):
            return None
        except BaseError as error:
            raise backend_unavailable(self._where, error) from error

    def names(self, prefix: str) -> Sequence[str]:
        try:
            return [found["path"] for page in listing(self._store, prefix) for found in page]
        except BaseError as error:
            raise backend_unavailable(self._where, error) from error

    def ever(self, prefix: str) -> Sequence[str]:
        """Return the names under a prefix, including deleted ones if the bucket is versioned."""
        if self._bucket is None:
            return self.names(prefix)
        try:
            return list(self._bucket.list_all_names(prefix))
        except requests.HTTPError:
            return self.names(prefix)  # a service without versioning may not support this request
        except requests.RequestException as error:
            raise backend_unavailable(self._where, type(error).__name__) from error

    def age(self, name: str) -> float | None:
        try:
            then = head(self._store, name)["last_modified"]
            put(self._store, CLOCK_OBJECT, b"")
            return (head(self._store, CLOCK_OBJECT)["last_modified"] - then).total_seconds()
        except (NotFoundError, FileNotFoundError):
            return None
        except BaseError as error:
            raise backend_unavailable(self._where, error) from error

    def delete(self, name: str) -> None:
        try:
            delete(self._store, name)
        except (NotFoundError, FileNotFoundError):
            return
        except BaseError as error:
            raise backend_unavailable(self._where, error) from error


def open_folder_backend(where: str, url: SplitResult) -> ObjectBackend:
    """Return the backend in an existing folder. It is never created, as it may be an unmounted network share."""
    folder = Path(unquote(url.path))
    if not folder.is_dir():
        raise backend_unavailable(where, Text("no such folder; is it mounted?", "没有该目录；是否已挂载？").en)
    return ObjectBackend(where, LocalStore(folder))


def open_bucket_backend(where: str, url: SplitResult, environ: Mapping[str, str]) -> ObjectBackend:
    """Return the backend in a bucket: `s3://BUCKET/PREFIX?endpoint=URL&profile=NAME`.

    Raises InputInvalid if no endpoint or credentials are configured. There is no fallback to AWS defaults.
    """
    params = {name: values[-1] for name, values in parse_qs(url.query).items()}
    endpoint = params.get("endpoint") or environ.get("AWS_ENDPOINT_URL_S3") or environ.get("AWS_ENDPOINT_URL")
    if not endpoint:
        raise InputInvalid(
            Text("no S3 endpoint is configured for this bucket", "未配置该存储桶的 S3 端点"),
            code="backend-endpoint-missing",
            where=where,
            fix=Text(
                "set AWS_ENDPOINT_URL, or add ?endpoint=https://...",
                "请设置 AWS_ENDPOINT_URL，或加上 ?endpoint=https://...",
            ),
        )
    keys = _read_s3_credentials(where, params.get("profile") or environ.get("AWS_PROFILE") or "", environ)
    options: ClientConfig = {
        "allow_http": endpoint.startswith("http://"),
        "connect_timeout": timedelta(seconds=3),
        "timeout": _REQUEST_TIMEOUT,
    }
    if params.get("checksum", CHECKSUM) != CHECKSUM:
        raise InputInvalid(
            Text(f"the only supported checksum algorithm is {CHECKSUM}", f"校验算法只能是 {CHECKSUM}"),
            code="backend-checksum-unsupported",
            where=where,
        )
    prefix = unquote(url.path).strip("/")
    region = params.get("region") or environ.get("AWS_REGION") or "us-east-1"
    store = S3Store(
        url.netloc,
        prefix=prefix or None,
        endpoint=endpoint,
        region=region,
        access_key_id=keys[0],
        secret_access_key=keys[1],
        client_options=options,
        config={"checksum_algorithm": CHECKSUM} if "checksum" in params else None,
        retry_config=_RETRY,
    )
    return ObjectBackend(where, store, VersionedBucket(f"{endpoint.rstrip('/')}/{url.netloc}", region, keys, prefix))


def _read_s3_credentials(where: str, profile: str, environ: Mapping[str, str]) -> tuple[str, str]:
    """Return the access key id and secret from the named AWS profile, else the environment, else `default`."""
    names = ("aws_access_key_id", "aws_secret_access_key")
    found: Mapping[str, str] = {name: environ.get(name.upper(), "") for name in names}
    file = Path(environ.get("AWS_SHARED_CREDENTIALS_FILE") or Path.home() / ".aws" / "credentials")
    if profile or not all(found.values()):
        parser = ConfigParser(interpolation=None)
        try:
            parser.read(file, encoding="utf-8")
            found = parser[profile or "default"]
        except (Error, KeyError, UnicodeDecodeError):
            found = {}
    key, secret = (found.get(name, "") for name in names)
    if not key or not secret:
        raise InputInvalid(
            Text("no credentials are configured for this bucket", "未配置访问该存储桶的密钥"),
            code="backend-credentials-missing",
            where=where,
            fix=Text(
                f"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write a profile into {file}",
                f"请设置 AWS_ACCESS_KEY_ID 与 AWS_SECRET_ACCESS_KEY，或写入 {file}",
            ),
        )
    return key, secret
