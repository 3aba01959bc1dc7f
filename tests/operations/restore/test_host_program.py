"""The input and the answer of a program on a host."""

from __future__ import annotations

from itertools import repeat

import pytest

from operations.restore.host_program import call_host_program


def call(script: str, write_input):
    return call_host_program(["sh", "-c", script], print, print, write_input)


def test_the_program_receives_its_whole_input() -> None:
    """The input is larger than a pipe."""
    answer = call("""printf '{"result": %s}\n' $(wc -c)""", lambda stdin: stdin.write(bytes(1 << 20)))
    assert answer == {"result": 1 << 20}


def test_an_early_answer_is_returned_although_the_input_is_unread() -> None:
    """The broken pipe does not hide the reason."""
    answer = call("""echo '{"error": "space"}'""", lambda stdin: stdin.writelines(repeat(b"row")))
    assert answer == {"error": "space"}


@pytest.mark.parametrize("failure", [OSError, ValueError, MemoryError])
def test_any_failure_to_produce_the_input_ends_the_program(failure: type[Exception]) -> None:
    """It would otherwise wait for the rest of its input."""

    def fail(_stdin) -> None:
        raise failure

    with pytest.raises(failure):
        call("read line", fail)
