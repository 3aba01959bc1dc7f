"""Wrapped text fits its columns, and a wrapped command gives a shell the same arguments."""

import io
import shlex
import subprocess

import pytest
from rich.cells import cell_len

from govcloud.console import Console, Table
from govcloud.errors import GateRefused
from govcloud.text import Text
from govcloud.wrapping import wrap_text


def measure(text):
    return max(map(cell_len, text.splitlines()))


@pytest.mark.parametrize("line", ["  one word after another, " * 9, "主库位于 east，（无法连接）。" * 9])
def test_wrapped_prose_fits_and_keeps_every_character(line):
    """A Chinese character takes two columns, and no line starts with closing punctuation."""
    wrapped = wrap_text(line, 40)

    assert measure(wrapped) <= 40 < measure(line)
    assert "".join(wrapped.split()) == "".join(line.split())
    assert not any(one.strip().startswith(("，", "。", "）")) for one in wrapped.splitlines())


def test_path_that_is_longer_than_a_line_stays_whole():
    """It gets a line of its own, from which it can be copied."""
    path = "/long" * 12

    assert [line.strip() for line in wrap_text(f"report: {path} is ready", 40).splitlines()] == [
        "report:",
        path,
        "is ready",
    ]


@pytest.mark.parametrize("lead", ["    ", "  -> the host does not answer; to start it, run: ", "主机无应答，请执行："])
@pytest.mark.parametrize("path", ["city.yaml", "my clouds/it's (a), b.yaml", "deep/" * 30, "政务 云/" * 20 + "$HOME"])
def test_wrapped_command_gives_a_shell_the_same_arguments(lead, path):
    """Also if one argument is quoted, or longer than a line."""
    words = ["approve", path, "--plan", "f" * 64, "--as", "li.na", "--key", path, "--allow-data-loss"]

    wrapped = wrap_text(lead + shlex.join(["govcloud", *words]), 60)
    script = 'govcloud() { printf "%s\\n" "$@"; }\n' + wrapped[wrapped.index("govcloud") :]

    assert measure(wrapped) <= 60
    assert subprocess.check_output(["sh", "-c", script], text=True, timeout=20).splitlines() == words


def test_prose_after_a_command_gets_no_backslash():
    """Only a command that ends the line can be pasted."""
    assert "\\" not in wrap_text("run: govcloud status city.yaml, and then ask the team at the other site", 30)


@pytest.mark.parametrize("width", [None, 50])
def test_console_wraps_everything_only_when_asked(width):
    """Other commands print lines of any length."""
    stream, long = io.StringIO(), Text("word " * 30, "")
    console = Console(out=stream, err=stream)
    console.max_width = width

    console.say(long)
    console.print_error(GateRefused(long, fix=long))
    console.print_table(Table((long,), ((long,),), long))

    assert (measure(stream.getvalue()) <= 50) is bool(width)
