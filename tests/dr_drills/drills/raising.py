"""Asserts that a block raises an error with a given code."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from govcloud.errors import GovcloudError


@contextmanager
def raises_code(
    kind: type[GovcloudError], code: str, match: str | None = None
) -> Iterator[pytest.ExceptionInfo[GovcloudError]]:
    """Work like `pytest.raises`, and also check the error's code."""
    with pytest.raises(kind, match=match) as raised:
        yield raised
    assert raised.value.code == code
