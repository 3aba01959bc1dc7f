"""Asserts the code of a raised error, so that tests do not depend on its wording."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from govcloud.errors import GovcloudError


@contextmanager
def raises_code[Error: GovcloudError](
    kind: type[Error], code: str, match: str | None = None
) -> Iterator[pytest.ExceptionInfo[Error]]:
    """Like `pytest.raises`, but the error must also have this code."""
    with pytest.raises(kind, match=match) as raised:
        yield raised
    assert raised.value.code == code
