"""Output on terminals whose encoding lacks some characters, and on closed pipes."""

import io
import json
import subprocess
import sys

import pytest

from govcloud.console import Console, choose_language
from govcloud.text import Text

WORDS = Text("a city", "泉州🌐")


def terminal(encoding: str) -> io.TextIOWrapper:
    return io.TextIOWrapper(io.BytesIO(), encoding=encoding)


def written(stream: io.TextIOWrapper) -> bytes:
    return stream.buffer.getvalue()  # type: ignore[attr-defined]  # it is a BytesIO


@pytest.mark.parametrize(("encoding", "shown"), [("ascii", r"\u6cc9\u5dde\ud83c\udf10"), ("gbk", r"泉州\ud83c\udf10")])
def test_unencodable_characters_are_escaped(encoding: str, shown: str) -> None:
    """An unencodable character never makes a command fail."""
    out = terminal(encoding)

    Console("zh", out=out, err=terminal(encoding)).say(WORDS)

    assert written(out).decode(encoding) == f"{shown}\n"


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "gbk", "utf-8"])
def test_document_for_any_terminal_is_valid_json(encoding: str) -> None:
    """The output is valid UTF-8 JSON in every terminal encoding."""
    out = terminal(encoding)

    Console("zh", as_json=True, out=out, err=terminal(encoding)).print_document({"title": WORDS.zh})

    assert json.loads(written(out).decode("utf-8")) == {"title": WORDS.zh}


def test_terminal_without_chinese_gets_english() -> None:
    """Unless Chinese is asked for."""
    chinese = {"LANG": "zh_CN.UTF-8"}

    assert choose_language(chinese, terminal=terminal("latin-1")) == "en"
    assert choose_language(chinese, terminal=terminal("gbk")) == "zh"
    assert choose_language(chinese, "zh", terminal("ascii")) == "zh"


def test_command_continues_after_a_table_on_a_closed_pipe() -> None:
    """`restore --put-back --yes | head` prints its comparison before it changes anything."""
    program = (
        "from govcloud.console import *; sys.stdin.read();"
        "Console().print_table(Table((Text('a', 'a'),), (('b',),))); sys.exit(7)"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.close()
        process.stdin.close()
        assert process.wait(timeout=60) == 7
