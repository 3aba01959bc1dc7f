"""Gives each test module its own three Redis hosts."""

from collections.abc import Iterator

import pytest

from tests.playbooks.host.redis.redis_hosts import RedisHost, run_redis_hosts


@pytest.fixture(scope="module")
def hosts() -> Iterator[list[RedisHost]]:
    with run_redis_hosts() as running:
        yield running
