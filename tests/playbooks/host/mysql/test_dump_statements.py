"""The statement splitter. Random files are assembled from known statements and tokens, which are the oracle."""

import itertools
import random
import tracemalloc

import pytest

from playbooks.host.mysql import dump_statements
from playbooks.host.mysql.dump_statements import Dialect, StatementReader, read_tokens

TRAPS = (*"'\"`\\;#\n\0 a乗乣民", "\r\n", "-- ", "/*", "*/", "/*!", "$$", "//", "\nDELIMITER |\n", "\nUSE a\n")
"""In GBK, 乗 ends with a backslash and 乣 with a backtick."""
COMMENTS = ("-- it's;\n", '#";$$\r\n', "/* ';\n// ` **/", "--\n", "/*M!100616 x; */", "/*!999999\\- ' */", "/**/")


def build_token(rng: random.Random, dialect: Dialect) -> str:
    if not (quote := rng.choice(["", "'", '"', "`"])):
        return rng.choice(["a", "乣", "x乗", "-", "/", "*", "(", ")", "a$b", "delimiter", "1"])
    text = "".join(rng.choices(TRAPS, k=rng.randrange(6)))
    if dialect.has_escapes and (quote == "'" or (quote == '"' and not dialect.has_ansi_quotes)):
        return quote + text.replace("\\", "\\\\").replace(quote, rng.choice(["\\", quote]) + quote) + quote
    return quote + text.replace(quote, quote * 2) + quote


def build_file(rng: random.Random, charset: str):
    """Return a file, and the text, line, tokens and dialect of each of its statements."""
    file, delimiter, statements = "", ";", []
    for _ in range(rng.randrange(1, 8)):
        dialect = Dialect(charset, rng.random() < 0.7, rng.random() < 0.3)
        if rng.random() < 0.3:
            delimiter = rng.choice([";", ";;", "$$", "//", "|"])
            file += f"\n{rng.choice(['DELIMITER', 'delimiter'])} {delimiter}" + rng.choice(["\n", " \r\n"])
        file += "".join(rng.choices([*COMMENTS, "\n", "\r\n", "--glued'\n"], k=rng.randrange(3)))
        tokens = ["CREATE", *(build_token(rng, dialect) for _ in range(rng.randrange(8))), *[";"] * (delimiter != ";")]
        text = "".join(f"{one} {rng.choice(['', '', rng.choice(COMMENTS)])}" for one in tokens) + "1--1"
        text = rng.choice([text, f"/*!50003 {text} */ "])
        statements.append((text, file.count("\n") + 1, [*tokens, *"1--1"], dialect))
        file += text + delimiter
    return file, statements


def cut_randomly(rng: random.Random, data: bytes) -> list[bytes]:
    cuts = sorted(rng.choices(range(len(data) + 1), k=rng.choice([0, 5, len(data)])))
    return [data[start:end] for start, end in itertools.pairwise([0, *cuts, len(data)])]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "gbk"])
def test_any_chunking_gives_the_statements_that_were_written(encoding, monkeypatch) -> None:
    """The dialect changes from one statement to the next, as after SET sql_mode."""
    monkeypatch.setattr(dump_statements, "READ_BYTES", 1)
    for seed in range(300):
        rng = random.Random(seed)
        file, statements = build_file(rng, "gbk" if encoding == "gbk" else "utf8mb4")
        reader = StatementReader(cut_randomly(rng, file.encode(encoding)))
        found = (one for one in reader if not one.is_comment)
        for text, line, tokens, dialect in statements:
            reader.dialect = dialect
            data, number, _ = next(found)
            words = [dialect.decode(data[one.start : one.end]) for one in read_tokens(data, dialect)]
            assert (dialect.decode(data), number, words) == (text, line, tokens), seed
        assert (list(found), reader.rest) == ([], b""), seed


def test_malformed_files_are_split_alike_in_any_chunking(monkeypatch) -> None:
    """Their quotes and comments need not be closed."""
    monkeypatch.setattr(dump_statements, "READ_BYTES", 1)
    for seed in range(1000):
        rng = random.Random(seed)
        data = "".join(rng.choices([*TRAPS, *COMMENTS, *";;;-/"], k=60)).encode()
        whole, cut = StatementReader([data]), StatementReader(cut_randomly(rng, data))
        assert (list(whole), whole.rest, whole.line) == (list(cut), cut.rest, cut.line), seed


def test_a_statement_cut_at_any_byte_is_not_returned() -> None:
    """After a complete row it would be valid SQL."""
    data = b"INSERT INTO t VALUES ('a;\\';'), /* ; */ (`;`), (2);"
    for size in range(1, len(data)):
        reader = StatementReader([data[:size]])
        assert (list(reader), reader.rest) == ([], data[:size])


@pytest.mark.parametrize("start", [b"INSERT '", b"/* ", b"-- "])
def test_an_endless_statement_stops_in_bounded_memory(start, monkeypatch) -> None:
    """A regular expression that could backtrack would keep about 100 bytes for each escape."""
    monkeypatch.setattr(dump_statements, "MAX_STATEMENT_BYTES", limit := 1 << 20)
    reader = StatementReader(itertools.chain([start], itertools.repeat(b"\\0" * 5000)))
    tracemalloc.start()
    try:
        assert list(reader) == []
        assert limit < len(reader.rest) < tracemalloc.get_traced_memory()[1] < 5 * limit
    finally:
        tracemalloc.stop()
