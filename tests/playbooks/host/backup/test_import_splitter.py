"""Fuzzes the splitter of psql scripts. test_postgresql_dumps.py also compares it with a real server."""

import random
from collections.abc import Iterator
from itertools import chain, repeat

import pytest

from playbooks.host.backup import import_splitter
from playbooks.host.backup.import_script import ImportScript
from playbooks.host.backup.import_splitter import DumpObstacle, ScriptSplitter

# In GBK, the second byte of 誠 is a backslash.
FRAGMENTS = (
    *"';\"\\()$-/*\n\r\t eE誠泉",
    *("--", "/*", "*/", "$$", "$a$", "\r\n", "\n\\.\n", " BEGIN ATOMIC ", " END;", "\n\\connect other\n", ":USER"),
    *("\nALTER TABLE t OWNER TO x;\n", "\nCOPY t FROM stdin;\n", "\n-- PostgreSQL database dump complete\n"),
    *("\nSET transaction_timeout = 0;\n", "\nSET standard_conforming_strings = off;\n"),
)


def build_text(rng: random.Random) -> str:
    return "".join(rng.choices(FRAGMENTS, k=rng.randrange(9)))


def quote_text(rng: random.Random, text: str, *, escapes: bool) -> str:
    escaped = text.replace("\\", "\\\\").replace("'", rng.choice(["''", "\\'"]))
    plain = escaped if escapes else text.replace("'", "''")
    return rng.choice([f"'{plain}'", f"E'{escaped}'", f"$誠1${text}$誠1$", f"/* '; /* $$ */ */ -- ';\n'{plain}'"])


def cut_blocks(rng: random.Random, content: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(content):
        yield content[at : (at := at + rng.choice([1, 2, 7, 300]))]


def test_statements_are_found_at_any_block_boundaries() -> None:
    """The script is put together from known statements."""
    shapes = (
        "SELECT {}, 1-2/3 AS a$b$, $1, date{};",
        'INSERT INTO "a;""\'\\" VALUES ({}, {});',
        "CREATE RULE r AS ON INSERT TO 誠 DO (SELECT {}; SELECT {};);",
        "CREATE FUNCTION f(begin int) BEGIN\n ATOMIC SELECT CASE WHEN a_end THEN {} END; SELECT {}; END;",
    )
    for seed in range(1000):
        rng = random.Random(seed)
        encoding, escapes = rng.choice(["UTF8", "GBK", "GB18030"]), rng.random() < 0.3
        wanted = [
            f"SET client_encoding = '{encoding}';",
            f"SET standard_conforming_strings = {'off' if escapes else 'on'};",
        ]
        for shape in rng.choices(shapes, k=4):
            literal = quote_text(rng, build_text(rng), escapes=escapes)
            wanted.append(shape.format(literal, "'a'" if escapes else "'\\'"))
        gaps = (
            "",
            "\n",
            "-- it's;\n",
            "/* ; */",
            "\\x '\n",
            "COPY t FROM stdin;\n\\.\n",
            "COPY t FROM stdin;\n';\n\\\\.\n\\.\n",
        )
        script = "".join(one + rng.choice(gaps) for one in wanted).encode(encoding)

        pieces = list(ScriptSplitter(cut_blocks(rng, script)).split())

        assert [one.text.decode(encoding) for one in pieces if one.kind == "statement"] == wanted, seed
        assert b"".join(one.text for one in pieces) == script
        assert pieces[-1].line + pieces[-1].text.count(b"\n") == script.count(b"\n") + 1


def test_garbage_has_the_same_result_at_any_block_boundaries() -> None:
    """It raises nothing, and no line moves."""
    for seed in range(1000):
        rng = random.Random(seed)
        head, garbage = (
            b"-- PostgreSQL database dump\n" + b" " * 8192,
            "".join(build_text(rng) for _ in range(3)).encode(),
        )
        whole, cut = (ImportScript(chain([head], one), {}) for one in ([garbage], cut_blocks(rng, garbage)))
        output = b"".join(whole.adapt())

        assert b"".join(cut.adapt()) == output, seed
        assert [one.args[:2] for one in cut.obstacles] == [one.args[:2] for one in whole.obstacles], seed
        assert whole.obstacles or output.count(b"\n") == garbage.count(b"\n") + 2


def test_an_endless_statement_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    """A row of COPY data has no such limit, because it is not held."""
    monkeypatch.setattr(import_splitter, "MAX_STATEMENT_BYTES", 1000)
    assert list(ScriptSplitter([b"COPY t FROM stdin;\n", *[b"x" * 99] * 99, b"\n\\.\n"]).split())
    with pytest.raises(DumpObstacle, match="long-statement"):
        list(ScriptSplitter(chain([b"SELECT '"], repeat(b"x" * 99))).split())
