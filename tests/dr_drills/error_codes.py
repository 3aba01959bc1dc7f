"""Asserts the code of a raised error, so that tests do not depend on its wording."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TypeVar

import pytest

from govcloud.errors import GovcloudError

Error = TypeVar("Error", bound=GovcloudError)


@contextmanager
def raises_code(kind: type[Error], code: str, match: str | None = None) -> Iterator[pytest.ExceptionInfo[Error]]:
    """Like `pytest.raises`, but the error must also have this code."""
    with pytest.raises(kind, match=match) as raised:
        yield raised
    assert raised.value.code == code
